/** The chosen language, and text, numbers and times in it. */

import { en } from "./en.js";
import { TERMS } from "./terms.js";
import { zh } from "./zh.js";

/** @typedef {keyof typeof en} Key */

/**
 * Returns a setting of this browser, and first stores `value` if given.
 * @param {string} name
 * @param {string} [value]
 */
export function preference(name, value) {
  try {
    if (value !== undefined) localStorage.setItem(`linkstead.${name}`, value);
    return localStorage.getItem(`linkstead.${name}`);
  } catch {
    // Storage is disabled, so the setting lasts until the next reload.
    return value ?? null;
  }
}

let isChinese = (preference("language") ?? navigator.language).startsWith("zh");

export const locale = () => (isChinese ? "zh-CN" : "en");

export function toggleLanguage() {
  isChinese = !isChinese;
  preference("language", locale());
}

/** Returns a text with `{0}`, `{1}`, … replaced. @param {Key} key @param {(string | number | bigint)[]} values */
export const t = (key, ...values) => (isChinese ? zh : en)[key].replace(/\{(\d)\}/g, (_, at) => String(values[at]));

/** @param {string} key @returns {key is Key} */
export const isKey = (key) => Object.hasOwn(en, key);

/** Translates a state or another term of the API. An unknown term is shown as it is. @param {string} name */
export const term = (name) => (Object.hasOwn(TERMS, name) ? TERMS[name][isChinese ? 1 : 0] : name);

/** Formats a count or a measurement. Identifiers are not formatted. @param {number | bigint} value */
export const number = (value) =>
  value.toLocaleString(locale(), { maximumFractionDigits: value < 10 ? 2 : value < 100 ? 1 : 0 });

/** @param {number} ms */
export const clock = (ms) => new Date(ms).toLocaleTimeString(locale(), { hourCycle: "h23" });

/** @param {number} ms */
export const dateTime = (ms) =>
  new Date(ms).toLocaleString(locale(), { dateStyle: "medium", timeStyle: "long", hourCycle: "h23" });
