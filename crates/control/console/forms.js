/** Form controls, and dialogs that submit a form. */

import { el, fill } from "./dom.js";
import { t } from "./language.js";
import { action, failure, hint, row, stack, toast } from "./widgets.js";

/** @import { Child } from "./dom.js" */

let ids = 0;

/** An invalid value. The form focuses its control. */
export class FieldError extends Error {
  /** @param {HTMLElement} control @param {string} message */
  constructor(control, message) {
    super(message);
    this.control = control;
  }
}

/** @param {Record<string, string>} [attributes] */
export const input = (attributes = {}) =>
  el("input", { autocomplete: "off", autocapitalize: "none", spellcheck: "false", ...attributes });

/** @param {string} value */
export const codeArea = (value) => el("textarea", { class: "code", rows: "8", spellcheck: "false" }, value);

/**
 * @param {[string, string][]} options values and labels
 * @param {string} [chosen]
 * @param {Record<string, string>} [attributes]
 */
export function select(options, chosen, attributes = {}) {
  const element = el("select", attributes, ...options.map(([value, label]) => el("option", { value }, label)));
  if (options.some(([value]) => value === chosen)) element.value = chosen ?? "";
  return element;
}

/** @param {boolean} checked */
export const checkbox = (checked) => el("input", { type: "checkbox", ...(checked && { checked: "" }) });

/** Returns a control with its label. @param {string} label @param {HTMLElement} control @param {string} [help] */
export function field(label, control, help) {
  const id = (control.id = `field-${++ids}`);
  const caption = el("label", { for: id }, label);
  if (help) control.setAttribute("aria-describedby", `${id}-help`);
  const parts = control.getAttribute("type") === "checkbox" ? [row(control, caption)] : [caption, control];
  return el("div", { class: "field" }, ...parts, help && el("p", { class: "comment", id: `${id}-help` }, help));
}

/** Returns the text of a control that must not be blank. @param {HTMLInputElement} control */
export function required(control) {
  if (control.value.trim()) return control.value;
  throw new FieldError(control, t("required", control.labels?.[0]?.textContent ?? ""));
}

/** Returns the field for the reason of an action, and a function that reads it. */
export function reasonField(isRequired = true, help = t("reasonHelp")) {
  const control = input({ "aria-required": String(isRequired), maxlength: "200" });
  const element = field(t(isRequired ? "reason" : "reasonOptional"), control, help);
  return { element, read: () => (isRequired ? required(control) : control.value).trim() };
}

/**
 * Returns a warning with a checkbox, and a function that throws unless the operator has ticked it.
 * @param {string} warning
 * @param {string} label
 */
export function acknowledgement(warning, label) {
  const control = checkbox(false);
  function check() {
    if (!control.checked) throw new FieldError(control, t("tickToConfirm", label));
  }
  return { element: stack(hint(warning), field(label, control)), check };
}

/**
 * Returns a list to which the operator adds rows.
 * @template V, T
 * @param {string} label
 * @param {V[]} initial
 * @param {(value: V | undefined) => { element: HTMLElement, read: () => T }} create
 */
export function rowsEditor(label, initial, create) {
  const rows = /** @type {Set<ReturnType<typeof create>>} */ (new Set());
  const list = el("div", { class: "stack" });
  /** @param {V} [value] */
  function append(value) {
    const editor = create(value);
    const remove = action(
      t("remove"),
      () => {
        rows.delete(editor);
        item.remove();
        add.focus();
      },
      { kind: "quiet" },
    );
    const item = el("div", { class: "item" }, editor.element, remove);
    rows.add(editor);
    list.append(item);
    return item;
  }
  const add = action(t("addTo", label), () => focusFirst(append()), { kind: "quiet add" });
  for (const value of initial) append(value);
  return {
    element: el("fieldset", {}, el("legend", {}, label), list, row(add)),
    read: () => [...rows].map((it) => it.read()),
  };
}

/** @param {Element} parent */
function focusFirst(parent) {
  /** @type {HTMLElement | null} */ (parent.querySelector("input, select, textarea, button"))?.focus();
}

/**
 * Returns a form that runs one submission at a time, and shows its error.
 * @param {Child[]} children
 * @param {Child[]} buttons
 * @param {() => unknown} submit
 */
export function form(children, buttons, submit, kind = "stack") {
  const problem = el("div", { class: "stack outcome" });
  const element = el("form", { class: kind, novalidate: "" }, ...children, problem, row(...buttons));
  element.addEventListener("submit", async (event) => {
    event.preventDefault();
    if (element.ariaBusy === "true") return;
    element.ariaBusy = "true";
    fill(problem);
    for (const marked of element.querySelectorAll("[aria-invalid]")) marked.removeAttribute("aria-invalid");
    try {
      await submit();
    } catch (error) {
      // The operator may have closed the dialog or left the view meanwhile.
      if (!element.isConnected) return toast(failure(error));
      fill(problem, failure(error));
      if (error instanceof FieldError) {
        error.control.ariaInvalid = "true";
        error.control.focus();
      }
    } finally {
      element.ariaBusy = "false";
    }
  });
  return element;
}

/** @param {string} label @param {string} [kind] */
export const submitButton = (label, kind = "primary") => el("button", { class: kind }, label);

/**
 * Opens a modal dialog. Escape closes it, and the focus returns.
 * @param {string} title
 * @param {(close: () => void) => Child[]} content
 */
export function modal(title, content) {
  const id = `dialog-${++ids}`;
  const element = el("dialog", { "aria-labelledby": id }, el("h2", { id }, title), ...content(() => element.close()));
  element.addEventListener("close", () => element.remove());
  document.body.append(element);
  element.showModal();
}

/** Opens a dialog that only shows something. @param {string} title @param {Child[]} children */
export const show = (title, ...children) =>
  modal(title, (close) => [el("div", { class: "stack" }, ...children, row(action(t("close"), close)))]);

/**
 * Opens a dialog that closes once `submit` has succeeded, and then runs `after`.
 * @param {{ title: string, verb: string, danger?: boolean, submit: () => unknown, after?: () => unknown }} options
 * @param {Child[]} children
 */
export function confirm({ title, verb, danger, submit, after }, ...children) {
  modal(title, (close) => [
    form(
      children,
      [action(t("cancel"), close), submitButton(verb, danger ? "primary danger" : "primary")],
      async () => {
        await submit();
        close();
        after?.();
      },
    ),
  ]);
}
