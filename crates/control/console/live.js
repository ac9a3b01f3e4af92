/** Regions that load their content, and update it in place so that focus and text selection survive. */

import { el } from "./dom.js";
import { t } from "./language.js";
import { action, failure, row } from "./widgets.js";

/** @import { Child } from "./dom.js" */

export const POLL_MS = 2_000;

/** @param {Node} node */
const keyOf = (node) => (node instanceof Element ? node.getAttribute("data-key") : null);

/**
 * Makes the children of `parent` equal to `children`. It suits content without inputs.
 * @param {Element} parent
 * @param {Child[]} children
 */
export function update(parent, ...children) {
  const wanted = children.flatMap((child) => (!child ? [] : typeof child === "string" ? new Text(child) : child));
  const keys = new Set(wanted.map(keyOf));
  for (const old of [...parent.children]) if (keyOf(old) !== null && !keys.has(keyOf(old))) old.remove();
  for (const [at, next] of wanted.entries()) {
    const old = parent.childNodes[at];
    if (!old || keyOf(old) !== keyOf(next) || old.nodeName !== next.nodeName) parent.insertBefore(next, old ?? null);
    else if (old instanceof Element && next instanceof Element) updateElement(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  }
  while (parent.childNodes.length > wanted.length) parent.lastChild?.remove();
}

/** @param {Element} old @param {Element} next */
function updateElement(old, next) {
  // The operator controls `open`.
  for (const name of old.getAttributeNames())
    if (name !== "open" && !next.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  if (old instanceof HTMLElement && next instanceof HTMLElement) old.onclick = next.onclick;
  update(old, ...next.childNodes);
}

/**
 * Runs `step` now and after each pause, except while the tab is hidden.
 * @param {AbortSignal} signal
 * @param {number} pauseMs
 * @param {() => unknown} step
 */
export async function repeat(signal, pauseMs, step) {
  for (let first = true; !signal.aborted; first = false) {
    if (first || !document.hidden) await step();
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

export const loading = () => el("p", { class: "empty loading", role: "status" }, t("loading"));

/**
 * Returns a region with the result of `render`. After an error, it shows the error above the last content.
 * @param {AbortSignal} signal
 * @param {(refresh: () => Promise<void>) => Promise<Child[]>} render
 * @param {number} [pauseMs] the polling interval; without it, the region loads once
 */
export function live(signal, render, pauseMs) {
  const [problem, content] = [el("div", { class: "stack" }), el("div", { class: "stack" }, loading())];
  let [started, shown] = [0, 0];
  async function refresh() {
    const turn = ++started;
    try {
      const children = await render(refresh);
      if (turn < shown) return;
      shown = turn;
      update(problem);
      update(content, ...children);
    } catch (error) {
      if (turn < shown) return;
      if (shown === 0) update(content);
      update(problem, failure(error), !pauseMs && row(action(t("tryAgain"), refresh)));
    }
  }
  void (pauseMs ? repeat(signal, pauseMs, refresh) : refresh());
  return el("div", { class: "stack" }, problem, content);
}

/**
 * Returns the links to the first and the next page of a list, or nothing if it has one page.
 * @param {import("./page.js").Page} page
 * @param {string} view
 * @param {string | null} next
 */
export function pager(page, view, next) {
  /** @param {string} after @param {string} label */
  const to = (after, label) =>
    el("a", { class: "button", href: page.href(view, { ...Object.fromEntries(page.parameters), after }) }, label);
  const first = page.parameter("after") && to("", t("firstPage"));
  return (first || next) && row(first, next && to(next, t("nextPage")));
}
