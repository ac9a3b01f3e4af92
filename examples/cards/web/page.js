/** The elements of the page, and the display of errors. Players' text is only ever inserted as text. */

import { LinksteadError } from "./linkstead.js";

/** @import { Subscription } from "./view.js" */

const NOTICE_MS = 5000;
/** The framework's refusals, in the words of this game. @type {Record<string, string>} */
const REFUSALS = {
  NO_LOBBY: "This code is wrong or has expired.",
  PLAYER_BUSY: "You already wait for an opponent, or have five duels.",
  ENTRY_REFUSED: "Your opponent cannot start a duel now.",
};
let noticeTimer = 0;

/** @param {string} selector @param {ParentNode} [parent] */
export const find = (selector, parent = document) => /** @type {HTMLElement} */ (parent.querySelector(selector));

/** @param {string} tag with optional classes, as in `li.row` @param {(Node | string)[]} children */
export function create(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElement(name);
  element.classList.add(...classes);
  element.append(...children);
  return element;
}

/** Returns a copy of a template's content. @param {string} selector */
export const instantiate = (selector) => document.importNode(/** @type {HTMLTemplateElement} */ (find(selector)).content, true);

/** Replaces the content of an element. @param {string} selector @param {(Node | string)[]} children */
export const show = (selector, ...children) => find(selector).replaceChildren(...children);

/** Returns a list item. @param {string} title @param {string} detail @param {Node[]} controls */
export const row = (title, detail, ...controls) =>
  create("li.row", create("div", create("strong", title), create("small", detail)), ...controls);

/** @param {string} label @param {() => unknown} action */
export const button = (label, action) => onClick(create("button", label), action);

/** @param {HTMLElement} element @param {() => unknown} action */
export function onClick(element, action) {
  element.addEventListener("click", () => attempt(element, action));
  return element;
}

/** Passes a form's text to `action`, and clears it after a success. @param {string} selector @param {(text: string) => unknown} action */
export function onSubmit(selector, action) {
  const input = /** @type {HTMLInputElement} */ (find(`${selector} input`));
  find(selector).addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value;
    void attempt(find(`${selector} button`), async () => {
      await action(text);
      if (input.value === text) input.value = "";
    });
  });
}

/** Shows each value of a view, and why it has ended. @template V @param {Subscription<V>} subscription @param {(value: V) => void} render */
export function follow(subscription, render) {
  subscription.on("change", render);
  subscription.on("ended", (error) => error.kind !== "closed" && notify(describe(error)));
}

/** @param {string} text */
export function notify(text) {
  // An open dialog covers everything outside it.
  (find("dialog[open]") ?? document.body).append(find("#notice"));
  show("#notice", text);
  clearTimeout(noticeTimer);
  noticeTimer = window.setTimeout(() => show("#notice"), NOTICE_MS);
}

/** Disables a button while its action runs, and shows a failure. @param {HTMLElement} control @param {() => unknown} action */
async function attempt(control, action) {
  show("#notice");
  control.toggleAttribute("disabled", true);
  try {
    await action();
  } catch (error) {
    if (!(error instanceof LinksteadError)) throw error;
    notify(describe(error));
  } finally {
    control.toggleAttribute("disabled", false);
  }
}

/** @param {LinksteadError} error */
function describe(error) {
  if (error.gameName in REFUSALS) return REFUSALS[error.gameName];
  return error.retry === "never" ? error.message : "The server did not respond. Please try again.";
}
