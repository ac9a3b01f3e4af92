/** A player's log. It is bounded, and is drawn at most once per frame, so a flood of pushes cannot freeze the page. */

import { el } from "./dom.js";

/** Entries per player. The oldest are dropped. */
const ENTRIES_MAX = 200;
/** The log follows new entries unless the user has scrolled up by more than this. */
const FOLLOW_PIXELS = 40;

export class Log {
  /** Entries that are not drawn yet. @type {(() => HTMLElement)[]} */
  #pending = [];
  #scheduled = false;
  #following = true;
  #drawn;

  /** @param {string} label @param {() => void} drawn called after each update */
  constructor(label, drawn) {
    this.#drawn = drawn;
    this.node = el("div", { class: "log", role: "log", "aria-label": label, tabindex: "0" });
    let top = 0;
    this.node.addEventListener("scroll", () => {
      const { scrollHeight, scrollTop, clientHeight } = this.node;
      // An entry that grows also moves the end away, so only scrolling up stops the following.
      if (scrollHeight - scrollTop - clientHeight < FOLLOW_PIXELS) this.#following = true;
      else if (scrollTop < top) this.#following = false;
      top = scrollTop;
    });
    new ResizeObserver(() => this.update()).observe(this.node);
  }

  /** @param {() => HTMLElement} build not called if the entry is dropped before it is drawn */
  add(build) {
    if (this.#pending.push(build) > ENTRIES_MAX) this.#pending.shift();
    this.update();
  }

  /** Scrolls to the end, even if the user has scrolled up. */
  follow() {
    this.#following = true;
    this.update();
  }

  clear() {
    this.#pending = [];
    this.node.replaceChildren();
    this.update();
  }

  /** Schedules a redraw. */
  update() {
    if (this.#scheduled) return;
    this.#scheduled = true;
    requestAnimationFrame(() => {
      this.#scheduled = false;
      this.node.append(...this.#pending.splice(0).map((build) => build()));
      while (this.node.childElementCount > ENTRIES_MAX) this.node.firstElementChild?.remove();
      this.#drawn();
      if (this.#following) this.node.scrollTop = this.node.scrollHeight;
    });
  }
}

/**
 * @param {"request" | "notify" | "push" | "event"} kind
 * @param {string} title
 * @param {Date} at
 * @param {import("./dom.js").Child[]} body
 */
export function entry(kind, title, at, ...body) {
  const clock = `${at.toTimeString().slice(0, 8)}.${String(at.getMilliseconds()).padStart(3, "0")}`;
  const badge = (kind === "push" || kind === "notify") && el("span", { class: `badge ${kind}` }, kind);
  const head = el("div", { class: "head" }, badge, el("span", { class: "title" }, title), el("time", {}, clock));
  return el("div", { class: `entry ${kind}` }, head, ...body);
}
