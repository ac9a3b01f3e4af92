/** Displays untrusted text and structured values. */

import { el } from "./dom.js";

/** Characters shown of one message or record. */
export const TEXT_MAX = 8_000;

/** Escapes the characters that would hide or reorder the text around them. @param {string} text */
export function visible(text) {
  const escape = (/** @type {string} */ found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return text.replace(/[\u007f-\u009f\u200b\u2028\u2029\p{Bidi_Control}]/gu, escape);
}

const TOKEN = /("(?:[^"\\]|\\.)*"?|<[\da-f ]*>?|[\w.+-]+)(:?)/g;

/**
 * Returns a formatted message or a JSON text as a coloured block, cut to {@link TEXT_MAX}.
 * @param {string} whole
 * @param {string} [cut] the note after a text that was cut
 */
export function code(whole, cut = `cut at ${TEXT_MAX} characters`) {
  const text = visible(whole.slice(0, TEXT_MAX));
  const block = el("pre");
  let end = 0;
  for (const { 1: token, 2: colon, index } of text.matchAll(TOKEN)) {
    const kind = colon ? "key" : token.startsWith('"') ? "string" : "literal";
    block.append(text.slice(end, index), el("span", { class: kind }, token));
    end = index + token.length;
  }
  block.append(text.slice(end));
  if (whole.length > TEXT_MAX) block.append(el("em", { class: "muted" }, ` … ${cut}`));
  return block;
}

/** Returns a sentence with its `quoted` parts as code elements. @param {string} text */
export const prose = (text) => text.split(/`([^`]*)`/).map((part, at) => (at % 2 ? el("code", {}, part) : part));
