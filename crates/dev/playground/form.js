/**
 * Builds the form of a message from its fields. Nested messages are built when they are switched on, so recursive
 * types are finite.
 */

import { button, el, fill, messageOf } from "./dom.js";
import { fieldsOf, typeName } from "./game.js";
import { ENCODINGS, parseBytes, parseInteger, parseReal } from "./scalars.js";

/** @import { Field, Game } from "./game.js" */

/**
 * The controls for one value. A draft is the JSON form of what was typed, valid or not.
 * @template [T=unknown]
 * @typedef {object} Editor
 * @property {HTMLElement} node
 * @property {() => T} read returns the value, or throws a {@link FieldError}
 * @property {() => unknown} draft
 */

/** Invalid input, with the control that holds it. */
export class FieldError extends Error {
  /** @param {string} message @param {HTMLElement} control */
  constructor(message, control) {
    super(message);
    this.control = control;
  }
}

/** @param {unknown} draft @returns {unknown[]} */
const asList = (draft) => (Array.isArray(draft) ? draft : []);

/** The key of a field in a draft. A field whose type has changed starts empty. @param {Field} field */
const draftKey = (field) => `${field.tag} ${typeName(field)}`;

/** @param {Element} node */
const firstControl = (node) => /** @type {HTMLElement | null} */ (node.querySelector("input, select, textarea"));

/**
 * @param {Game} game
 * @param {Field[]} fields
 * @param {unknown} draft
 * @param {string} [path] where the message is in the request, such as `items[0].`
 * @returns {Editor<Record<string, unknown>>}
 */
export function messageEditor(game, fields, draft, path = "") {
  /** @type {Record<string, unknown>} */
  const drafts = Object(draft);
  const parts = fields.flatMap((field) => {
    if (!field.oneof) return [fieldEditor(game, field, drafts, path)];
    const members = fields.filter((other) => other.oneof === field.oneof);
    return members[0] === field ? [oneofEditor(game, members, drafts, path)] : [];
  });
  const empty = parts.length === 0 && el("p", { class: "muted" }, "No fields to fill in.");
  return {
    node: el("div", { class: "message" }, empty, ...parts.map((part) => part.node)),
    // Without a prototype, an absent field called `constructor` is undefined.
    read: () => Object.assign(Object.create(null), ...parts.map((part) => part.read())),
    draft: () => Object.assign({}, ...parts.map((part) => part.draft())),
  };
}

/** @param {string} name @param {string} type @param {HTMLElement} [toggle] */
function caption(name, type, toggle) {
  const text = [el("span", { class: "name" }, name), el("span", { class: "type" }, type)];
  return el("label", { class: "caption" }, toggle, ...text);
}

/** @param {Field} field */
const comment = (field) => field.comment && el("p", { class: "comment" }, field.comment);

/** Numbers the controls that a label refers to. */
let controls = 0;

/**
 * One field with its label. Its value and its draft are objects with at most one property.
 * @type {(game: Game, field: Field, drafts: Record<string, unknown>, path: string) => Editor}
 */
function fieldEditor(game, field, drafts, path) {
  const [key, at] = [draftKey(field), path + field.name];
  const many = field.repeated || field.entry !== null;
  const mayBeAbsent = !many && (field.optional || field.kind === "message");
  const toggle = mayBeAbsent ? el("input", { type: "checkbox", "aria-label": `Set ${at}` }) : undefined;
  const [label, body] = [caption(field.name, typeName(field), toggle), el("div")];
  /** @type {Editor | undefined} */
  let editor;
  const present = () => !toggle || toggle.checked;
  const show = () => {
    if (present()) editor ??= (many ? listEditor : valueEditor)(game, field, drafts[key], at);
    fill(body, present() && editor?.node);
  };
  if (toggle) toggle.checked = drafts[key] !== undefined;
  toggle?.addEventListener("change", show);
  show();
  const control = !toggle && !many && firstControl(body);
  if (control) label.htmlFor = control.id = `control-${++controls}`;
  return {
    node: el("div", { class: "field" }, label, comment(field), body),
    read: () => (present() ? { [field.name]: editor?.read() } : {}),
    draft: () => (present() ? { [key]: editor?.draft() } : {}),
  };
}

/** @type {(game: Game, members: Field[], drafts: Record<string, unknown>, path: string) => Editor} */
function oneofEditor(game, members, drafts, path) {
  const name = members[0].oneof ?? "";
  const options = members.map((field) => el("option", { value: field.name }, `${field.name}: ${typeName(field)}`));
  const select = el("select", { "aria-label": path + name }, el("option", { value: "" }, "not set"), ...options);
  select.value = members.find((field) => drafts[draftKey(field)] !== undefined)?.name ?? "";
  const body = el("div", { class: "chosen" });
  /** @type {{ field: Field, editor: Editor } | undefined} */
  let chosen;
  const show = () => {
    const field = members.find((member) => member.name === select.value);
    chosen = field && { field, editor: valueEditor(game, field, drafts[draftKey(field)], path + field.name) };
    fill(body, field && comment(field), chosen?.editor.node);
  };
  select.addEventListener("change", show);
  show();
  return {
    node: el("div", { class: "field" }, caption(name, "oneof"), select, body),
    read: () => (chosen ? { [chosen.field.name]: chosen.editor.read() } : {}),
    draft: () => (chosen ? { [draftKey(chosen.field)]: chosen.editor.draft() } : {}),
  };
}

/** A repeated field or a map. @type {(game: Game, field: Field, draft: unknown, path: string) => Editor} */
function listEditor(game, field, draft, path) {
  /** Each row has one editor, or two for a map. @type {Editor[][]} */
  let rows = [];
  const list = el("div", { class: "items" });
  const drafts = () => rows.map((row) => row.map((editor) => editor.draft()));
  /** Rebuilds all rows, since their labels contain their positions. @param {unknown[]} all */
  const show = (all) => {
    rows = all.map((row, index) =>
      (field.entry ?? [field]).map((part, column) => {
        const at = `${path}[${index}]${field.entry ? `.${part.name}` : ""}`;
        return valueEditor(game, part, asList(row)[column], at);
      }),
    );
    const nodes = rows.map((row, index) => {
      const remove = button("×", `Remove ${path}[${index}]`, () => change(drafts().toSpliced(index, 1), false));
      return el("div", { class: "item" }, el("div", { class: "parts" }, ...row.map((part) => part.node)), remove);
    });
    fill(list, ...nodes);
  };
  /** @param {unknown[]} all @param {boolean} added */
  const change = (all, added) => {
    show(all);
    ((added && list.lastElementChild && firstControl(list.lastElementChild)) || add).focus();
    list.dispatchEvent(new Event("change", { bubbles: true }));
  };
  const add = button("+ Add", `Add to ${path}`, () => change([...drafts(), []], true));
  show(asList(draft));
  const read = () => (field.entry ? readMap(rows, path) : rows.map(([editor]) => editor.read()));
  return { node: el("div", {}, list, add), read, draft: drafts };
}

/** @param {Editor[][]} rows @param {string} path */
function readMap(rows, path) {
  const map = new Map();
  for (const [key, value] of rows) {
    if (map.has(key.read())) {
      throw new FieldError(`${path} has the key ${key.read()} twice`, firstControl(key.node) ?? key.node);
    }
    map.set(key.read(), value.read());
  }
  return map;
}

/** A single value of a field's type. @type {(game: Game, field: Field, draft: unknown, path: string) => Editor} */
function valueEditor(game, field, draft, path) {
  const { kind } = field;
  if (kind === "message") return messageEditor(game, fieldsOf(game, field.type), draft, `${path}.`);
  if (kind === "bool") {
    const box = el("input", { type: "checkbox", class: "switch", "aria-label": path });
    box.checked = draft === true;
    return { node: el("div", { class: "value" }, box), read: () => box.checked, draft: () => box.checked };
  }
  if (kind === "enum") {
    const values = game.enums[field.type] ?? [];
    const options = values.map(([name, number]) => el("option", { value: String(number) }, name));
    const select = el("select", { "aria-label": path }, ...options);
    if (options.some((option) => option.value === draft)) select.value = String(draft);
    return { node: el("div", { class: "value" }, select), read: () => Number(select.value), draft: () => select.value };
  }
  if (kind === "string") return textEditor(el("textarea", { rows: "1" }), draft, path, (text) => text);
  if (kind === "bytes") return bytesEditor(draft, path);
  // Not type="number", which rounds 64-bit integers.
  const parse = kind === "float" || kind === "double" ? parseReal : parseInteger;
  return textEditor(el("input", { placeholder: "0" }), draft, path, (text) => parse(kind, text));
}

/** @param {unknown} draft @param {string} path @returns {Editor} */
function bytesEditor(draft, path) {
  const [text, chosen] = asList(draft);
  const options = ENCODINGS.map((name) => el("option", {}, name));
  const encoding = el("select", { class: "encoding", "aria-label": `Encoding of ${path}` }, ...options);
  if (ENCODINGS.includes(String(chosen))) encoding.value = String(chosen);
  const editor = textEditor(el("input"), text, path, (typed) => parseBytes(encoding.value, typed));
  editor.node.append(encoding);
  return { ...editor, draft: () => [editor.draft(), encoding.value] };
}

/**
 * @param {HTMLInputElement | HTMLTextAreaElement} control
 * @param {unknown} draft
 * @param {string} path
 * @param {(text: string) => unknown} parse
 * @returns {Editor}
 */
function textEditor(control, draft, path, parse) {
  Object.assign(control, { ariaLabel: path, spellcheck: false, autocomplete: "off" });
  control.value = typeof draft === "string" ? draft : "";
  const read = () => {
    try {
      return parse(control.value);
    } catch (error) {
      throw new FieldError(`${path} ${messageOf(error)}`, control);
    }
  };
  return { node: el("div", { class: "value" }, control), read, draft: () => control.value };
}
