/** The console's static building blocks. Strings become text nodes, and no file parses markup. */

import { ApiError } from "./api.js";
import { code, visible } from "./code.js";
import { byId, el, messageOf } from "./dom.js";
import { stringify } from "./json.js";
import { dateTime, t, term } from "./language.js";

/** @import { Child } from "./dom.js" */

const TOAST_MS = 6_000;

/** The colour of each state. Other states are grey. */
const TONES = {
  good: ["ok", "done", "succeeded", "live", "ready", "online", "leader", "open", "normal", "active", "read"],
  warn: [
    "pending",
    "write",
    "draining",
    "drained",
    "near_limit",
    "cancelling",
    "slow",
    "full",
    "unknown",
    "invited",
    "not_ready",
    "muted",
    "reported",
    "erasing",
    "refunded",
  ],
  bad: [
    "failed",
    "denied",
    "danger",
    "timed_out",
    "unreachable",
    "overloaded",
    "banned",
    "drift",
    "duplicates",
    "dead_letter",
    "disconnected",
    "orphaned",
  ],
  info: ["current", "overridden", "running", "queued", "task", "in_progress", "in_segment", "met"],
};

/** @param {string} tag @param {Record<string, string | number>} attributes @param {(Node | string)[]} children */
export function svg(tag, attributes, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, String(value));
  element.append(...children);
  return element;
}

/** @param {string} path */
export const icon = (path) =>
  svg("svg", { class: "icon", viewBox: "0 0 24 24", "aria-hidden": "true" }, svg("path", { d: path }));

/** @param {string} state */
export function badge(state) {
  const tone = Object.entries(TONES).find(([, states]) => states.includes(state))?.[0] ?? "plain";
  return el("span", { class: `badge ${tone}` }, term(state));
}

/**
 * Returns untrusted text, isolated so that it cannot reorder its neighbours.
 * @param {string | null | undefined} value
 */
export const text = (value) => el("bdi", {}, value ? visible(value) : "–");
/** @param {string | number | bigint | null | undefined} value */
export const mono = (value) => el("code", {}, visible(String(value ?? "")) || "–");
/** @param {Child[]} children */
export const muted = (...children) => el("span", { class: "muted" }, ...children);
/** @param {Child[]} children */
export const row = (...children) => el("div", { class: "row" }, ...children);
/** @param {Child[]} children */
export const stack = (...children) => el("div", { class: "stack" }, ...children);
/** @param {Child[]} children */
export const hint = (...children) => el("p", { class: "hint" }, ...children);
/** @param {Child[]} children */
export const empty = (...children) => el("p", { class: "empty" }, ...children);
/** @param {string} href @param {Child[]} children */
export const link = (href, ...children) => el("a", { href }, ...children);
/** @param {number} ms */
export const time = (ms) => el("time", { title: new Date(ms).toJSON() }, dateTime(ms));
/** @param {unknown} value */
export const json = (value) => code(stringify(value, true), t("truncated"));
/** @param {Child} summary @param {Child[]} children */
export const disclosure = (summary, ...children) => el("details", {}, el("summary", {}, summary), ...children);

/** @param {unknown} error */
export function failure(error) {
  const detail = error instanceof ApiError && error.detail && el("span", { lang: "en" }, visible(error.detail));
  return el("p", { class: "failure", role: "alert" }, el("strong", {}, messageOf(error)), detail && " ", detail);
}

/** Shows a short message, which screen readers announce. @param {Child} message */
export function toast(message) {
  const element = el("div", { class: "toast" }, message);
  byId("toasts", HTMLElement).replaceChildren(element);
  setTimeout(() => element.remove(), TOAST_MS);
}

/**
 * Returns a button. With a `refusal` it stays focusable, and gives that reason instead of acting.
 * @param {string} label
 * @param {() => unknown} click
 * @param {{ kind?: string, refusal?: string }} [options]
 */
export function action(label, click, { kind = "", refusal = "" } = {}) {
  const element = el(
    "button",
    { type: "button", class: kind, ...(refusal && { "aria-disabled": "true", title: refusal }) },
    label,
  );
  // A property, because a live region copies it to the button that it already shows.
  element.onclick = async (event) => {
    if (event.detail > 1 && !kind.includes("quiet")) return;
    try {
      await (refusal ? toast(refusal) : click());
    } catch (error) {
      toast(failure(error));
    }
  };
  return element;
}

/** @param {Child} title @param {Child} actions @param {Child[]} children */
export const card = (title, actions, ...children) =>
  el("section", { class: "card" }, title && el("header", {}, el("h2", {}, title), actions), ...children);

/** @param {Child[]} children */
export const padded = (...children) => el("div", { class: "stack padded" }, ...children);

/** Returns labelled values. Those without a value are left out. @param {[string, Child][]} pairs */
export function facts(pairs) {
  const items = pairs.map(([name, value]) => value && el("div", {}, el("dt", {}, name), el("dd", {}, value)));
  return el("dl", { class: "facts" }, ...items);
}

/** @param {string} label @param {number | bigint} done @param {number | bigint} total 0 if unknown */
export const progress = (label, done, total) =>
  el("progress", { "aria-label": label, ...(total > 0 && { value: String(done), max: String(total) }) });

/**
 * Returns a table, whose rows become labelled blocks on a phone.
 * @template T
 * @param {T[]} items
 * @param {(item: T) => string | number | bigint} key identifies a row across updates
 * @param {string} none the text for an empty list
 * @param {[string, (item: T) => Child][]} columns an empty title marks the column of the buttons
 */
export function table(items, key, none, columns) {
  if (items.length === 0) return empty(none);
  const head = columns.map(([title]) => el("th", { scope: "col" }, title || el("span", { class: "sr" }, t("actions"))));
  const rows = items.map((item) => {
    const cells = columns.map(([title, cell]) =>
      el("td", title ? { "data-label": title } : { class: "buttons" }, cell(item)),
    );
    return el("tr", { "data-key": String(key(item)) }, ...cells);
  });
  return el(
    "div",
    { class: "table" },
    el("table", {}, el("thead", {}, el("tr", {}, ...head)), el("tbody", {}, ...rows)),
  );
}

/** @param {[string, string, boolean][]} entries the address and label of each tab, and whether it is open */
export const tabs = (entries) =>
  el(
    "div",
    { class: "tabs" },
    ...entries.map(([href, label, open]) => el("a", { href, "aria-current": String(open) }, label)),
  );
