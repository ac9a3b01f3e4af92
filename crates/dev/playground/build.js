/** Shows the state of the latest build of `dev --watch`. */

import { TEXT_MAX, visible } from "./code.js";
import { byId, el, fill } from "./dom.js";

/** @typedef {{ state: "building" | "current" } | { state: "failed", summary: string, output: string }} Status */

/** @type {string | null} */
let shown = null;

/** @param {string | null} json the content of `build.json` */
export function showBuild(json) {
  // A redraw would lose the reader's selection and scroll position.
  if (json === shown) return;
  shown = json;

  /** @type {Status | null} */
  const status = JSON.parse(json ?? "null");
  const error = byId("build-error", HTMLElement);
  byId("building", HTMLElement).hidden = status?.state !== "building";
  error.hidden = status?.state !== "failed";
  if (status?.state !== "failed") return;

  const rest = status.output.length > TEXT_MAX ? "\n… the terminal has the rest" : "";
  const output = visible(status.output.slice(0, TEXT_MAX).trimEnd()) + rest;
  fill(error, el("p", { class: "problem" }, `${visible(status.summary)}.`), output && el("pre", { tabindex: "0" }, output));
}
