/** The elements of the page, and the display of errors. Players' text is only ever inserted as text. */

/** @import { Subscription } from "./view.js" */

const NOTICE_MS = 4000;
let noticeTimer = 0;

/** @param {string} selector */
export const find = (selector) => /** @type {HTMLElement} */ (document.querySelector(selector));

/** Replaces the content of an element. @param {string} selector @param {(Node | string)[]} children */
export const show = (selector, ...children) => find(selector).replaceChildren(...children);

/** @param {string} tag with optional classes, as in `li.row` @param {(Node | string)[]} children */
export function create(tag, ...children) {
  const [name, ...classes] = tag.split(".");
  const element = document.createElement(name);
  element.classList.add(...classes);
  element.append(...children);
  return element;
}

/** Returns a list item. @param {string} title @param {string} detail @param {(Node | string)[]} controls */
export const row = (title, detail, ...controls) =>
  create("li.row", create("div", create("strong", title), create("small", detail)), ...controls);

/** @param {string} label @param {() => unknown} action */
export const button = (label, action) => onClick(create("button", label), action);

/** @param {HTMLElement} element @param {() => unknown} action */
export function onClick(element, action) {
  element.addEventListener("click", () => attempt(action));
  return element;
}

/** Passes a form's text to `action`, and clears it after a success. @param {string} selector @param {(text: string) => unknown} action */
export function onSubmit(selector, action) {
  const input = /** @type {HTMLInputElement} */ (find(`${selector} input`));
  find(selector).addEventListener("submit", (event) => {
    event.preventDefault();
    const text = input.value;
    void attempt(async () => {
      await action(text);
      if (input.value === text) input.value = "";
    });
  });
}

/** Shows each value of a view, and why it has ended. @template V @param {Subscription<V>} view @param {(value: V) => void} render */
export function follow(view, render) {
  view.on("change", render);
  view.on("ended", (error) => error.kind !== "closed" && notify(error.message));
}

/** Runs an action, and shows its failure. @param {() => unknown} action */
export async function attempt(action) {
  try {
    await action();
  } catch (error) {
    notify(error instanceof Error ? error.message : String(error));
  }
}

/** @param {string} text */
export function notify(text) {
  show("#notice", text);
  clearTimeout(noticeTimer);
  noticeTimer = window.setTimeout(() => show("#notice"), NOTICE_MS);
}
