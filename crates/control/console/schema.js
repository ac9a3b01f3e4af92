/**
 * Builds a form from a JSON schema. A part that no control fits is edited as JSON. The provider validates the result.
 */

import { el, fill, messageOf } from "./dom.js";
import { FieldError, checkbox, codeArea, field, input, rowsEditor, select } from "./forms.js";
import { isObject, parse, stringify } from "./json.js";
import { t } from "./language.js";

/** @import { Schema } from "./types.js" */
/**
 * @typedef {{ element: HTMLElement, read: () => unknown }} Editor `read` throws a FieldError; undefined omits the
 * value
 */
/** @typedef {{ root: Schema, label: string, depth: number, optional?: boolean }} Position */

/** Limits the controls of a schema that requires itself. */
const DEPTH_MAX = 12;

/** Returns the editor of a function's arguments. @param {Schema | boolean} schema @param {unknown} [value] */
export const schemaEditor = (schema, value) =>
  editor(Object(schema), { root: Object(schema), label: "", depth: 0 }, value);

/** @param {string} label @param {unknown} value @param {string} [help] @returns {Editor} */
export function jsonEditor(label, value, help) {
  const control = codeArea(stringify(value, true));
  function read() {
    try {
      const parsed = parse(control.value);
      // Rejects 1e999, which would be sent as null.
      stringify(parsed);
      return parsed;
    } catch (error) {
      throw new FieldError(control, t("invalidJson", label, messageOf(error)));
    }
  }
  return { element: field(label, control, help), read };
}

/** Follows references, and separates null from the other alternatives. @param {Schema} given @param {Schema} root */
function resolve(given, root) {
  let [schema, nullable] = [/** @type {Schema} */ (Object(given)), false];
  for (let step = 0; step < DEPTH_MAX; step++) {
    const { $ref, allOf, anyOf, oneOf, ...rest } = schema;
    const choices = (anyOf ?? oneOf)?.filter((it) => it.type !== "null");
    nullable ||= choices?.length !== (anyOf ?? oneOf)?.length;
    if ($ref) schema = { ...target($ref, root), ...rest };
    else if (allOf?.length === 1) schema = { ...allOf[0], ...rest };
    else if (choices?.length === 1 && !rest.properties) schema = { ...choices[0], ...rest };
    else {
      schema = { ...rest, allOf, oneOf: choices };
      break;
    }
  }
  const types = [schema.type ?? []].flat();
  const real = types.filter((type) => type !== "null");
  nullable ||= real.length < types.length || Boolean(schema.enum?.includes(null));
  return { schema: { ...schema, type: real.length === 1 ? real[0] : undefined }, nullable };
}

/** @param {string} reference @param {Schema} root @returns {Schema} */
function target(reference, root) {
  if (!reference.startsWith("#")) return {};
  const names = reference
    .split("/")
    .slice(1)
    .map((name) => decodeURIComponent(name).replaceAll("~1", "/").replaceAll("~0", "~"));
  return names.reduce((parent, name) => Object(Object(parent)[name]), root);
}

/** Returns the values of an enumeration, or undefined. @param {Schema} schema @returns {unknown[] | undefined} */
function constants(schema) {
  if ("const" in schema) return [schema.const];
  const parts = schema.oneOf?.map((it) => constants(Object(it)));
  return parts?.every(Boolean) ? parts.flat() : schema.enum?.filter((it) => it !== null);
}

/** @param {Schema} given @param {Position} position @param {unknown} initial @returns {Editor} */
function editor(given, position, initial) {
  const { schema, nullable } = resolve(given, position.root);
  const value = (initial === undefined ? schema.default : initial) ?? undefined;
  const at = { ...position, depth: position.depth + 1, optional: position.optional || nullable };
  const isScalar = ["string", "integer", "number"].includes(String(schema.type));
  const values = constants(schema) ?? (schema.type === "boolean" && nullable ? [true, false] : undefined);
  let built;
  if (values) built = choice(schema, values, at, value);
  else if (isScalar) built = scalar(schema, at, value);
  else if (schema.type === "boolean") built = flag(schema, at, value);
  else if (at.optional && (nullable || value === undefined))
    built = switched(at, value, () => composite(schema, at, value));
  else built = composite(schema, at, value);
  // An omitted member would take its default, so an empty one is sent as null where that differs.
  const absent = nullable && (!position.optional || (schema.default ?? null) !== null) ? null : undefined;
  return { element: built.element, read: () => built.read() ?? (at.optional ? absent : null) };
}

/** @param {Position} at */
const caption = (at) => (at.optional ? t("optional", at.label) : at.label || t("arguments"));

/** @param {Schema} schema @param {unknown[]} values @param {Position} at @param {unknown} value @returns {Editor} */
function choice(schema, values, at, value) {
  /** @type {[string, string][]} */
  const options = values.map((it) => [stringify(it), typeof it === "string" ? it : stringify(it)]);
  const control = select(at.optional ? [["", "–"], ...options] : options, stringify(value));
  const element = field(caption(at), control, schema.description);
  element.hidden = values.length === 1 && !at.optional;
  return { element, read: () => (control.value ? parse(control.value) : undefined) };
}

/** @param {Schema} schema @param {Position} at @param {unknown} value @returns {Editor} */
function flag(schema, at, value) {
  const control = checkbox(value === true);
  return { element: field(at.label, control, schema.description), read: () => control.checked };
}

/** @param {Schema} schema @param {Position} at @param {unknown} value @returns {Editor} */
function scalar(schema, at, value) {
  const initial = value === undefined ? "" : String(value);
  // An input would drop the line breaks of a mail's text.
  const control =
    schema.type === "string"
      ? el("textarea", { rows: "1" }, initial)
      : input({ value: initial, placeholder: schema.format ?? "" });
  control.ariaRequired = String(!at.optional);
  function read() {
    if (control.value === "" && at.optional) return schema.type === "string" && schema.default ? "" : undefined;
    try {
      return schema.type === "string" ? readText(schema, control.value) : readNumber(schema, control.value.trim());
    } catch (error) {
      throw new FieldError(control, `${at.label}: ${messageOf(error)}`);
    }
  }
  return { element: field(caption(at), control, schema.description), read };
}

/** @param {Schema} schema @param {string} text */
function readText({ minLength = 0, maxLength = Infinity }, text) {
  const length = [...text].length;
  if (length < minLength) throw new Error(t("tooShort", minLength));
  if (length > maxLength) throw new Error(t("tooLong", maxLength));
  return text;
}

/** @param {Schema} schema @param {string} text */
function readNumber(schema, text) {
  const isInteger = schema.type === "integer";
  if (isInteger ? !/^[-+]?\d+$/.test(text) : !text || !Number.isFinite(Number(text))) {
    throw new Error(t(isInteger ? "notInteger" : "notNumber"));
  }
  const value = isInteger ? BigInt(text) : Number(text);
  const [, unsigned, bits] = /^(u?)int(\d{1,3})$/.exec(schema.format ?? "") ?? [];
  const limit = bits ? 1n << (BigInt(bits) - (unsigned ? 0n : 1n)) : undefined;
  const minimum = schema.minimum ?? (limit && (unsigned ? 0n : -limit));
  const maximum = schema.maximum ?? (limit && limit - 1n);
  if (minimum !== undefined && value < minimum) throw new Error(t("tooSmall", minimum));
  if (maximum !== undefined && value > maximum) throw new Error(t("tooLarge", maximum));
  return value;
}

/**
 * An optional part. It is built when switched on, so a type may contain itself.
 * @param {Position} at
 * @param {unknown} value
 * @param {() => Editor} build
 * @returns {Editor}
 */
function switched(at, value, build) {
  const [control, slot] = [checkbox(value !== undefined), el("div", { class: "stack" })];
  /** @type {Editor | undefined} */
  let inner;
  const draw = () => fill(slot, control.checked && (inner ??= build()).element);
  control.addEventListener("change", draw);
  draw();
  const element = el("div", { class: "stack" }, field(t("include", at.label || t("arguments")), control), slot);
  return { element, read: () => (control.checked ? inner?.read() : undefined) };
}

/** @param {Schema} schema @param {Position} position @param {unknown} value @returns {Editor} */
function composite(schema, position, value) {
  const at = { ...position, optional: false };
  const { items, prefixItems, additionalProperties: entries } = schema;
  if (at.depth <= DEPTH_MAX && !schema.allOf) {
    if (schema.oneOf) return variants(schema, at, value);
    if (prefixItems) {
      const parts = prefixItems.map((it, index) =>
        editor(it, { ...at, label: `${at.label} ${index + 1}` }, Object(value)[index]),
      );
      return { element: group(schema, at, parts), read: () => parts.map((it) => it.read()) };
    }
    if (items) {
      const item = { ...at, label: t("itemOf", at.label) };
      return described(
        schema,
        rowsEditor(caption(at), Array.isArray(value) ? value : [], (it) => editor(items, item, it)),
      );
    }
    if (isObject(entries) && !schema.properties) return dictionary(schema, entries, at, value);
    const isOpen = entries || "patternProperties" in schema || (at.label && !schema.properties && entries !== false);
    if (schema.type === "object" && !isOpen) return members(schema, at, value);
  }
  return jsonEditor(t("asJson", caption(at)), value ?? (schema.type === "array" ? [] : {}), schema.description);
}

/** @template {Editor} E @param {Schema} schema @param {E} built */
function described(schema, built) {
  if (schema.description) built.element.firstChild?.after(el("p", { class: "comment" }, schema.description));
  return built;
}

/** @param {Schema} schema @param {Position} at @param {Editor[]} parts */
function group(schema, at, parts) {
  const elements = parts.map((it) => it.element);
  if (!at.label) return el("div", { class: "stack" }, ...elements);
  return el(
    "fieldset",
    {},
    el("legend", {}, at.label),
    schema.description && el("p", { class: "comment" }, schema.description),
    ...elements,
  );
}

/** @param {Schema} schema @param {Position} at @param {unknown} value @returns {Editor} */
function members({ properties = {}, required = [], description }, at, value) {
  // The server sorts the properties by name, but `required` has the order of the source.
  const names = [...new Set([...required, ...Object.keys(properties)])];
  const initial = (/** @type {string} */ name) =>
    isObject(value) && Object.hasOwn(value, name) ? value[name] : undefined;
  const parts = names.map((name) =>
    editor(properties[name], { ...at, label: name, optional: !required.includes(name) }, initial(name)),
  );
  return {
    element: group({ description }, at, parts),
    read: () => Object.fromEntries(names.map((name, index) => [name, parts[index].read()])),
  };
}

/** @param {Schema} schema @param {Schema} entries @param {Position} at @param {unknown} value @returns {Editor} */
function dictionary(schema, entries, at, value) {
  const rows = rowsEditor(caption(at), Object.entries(isObject(value) ? value : {}), (entry) => {
    const [key, item] = [input({ value: entry?.[0] ?? "" }), editor(entries, { ...at, label: t("value") }, entry?.[1])];
    return {
      element: el("div", { class: "pair" }, field(t("key"), key), item.element),
      read: () => ({ key, value: item.read() }),
    };
  });
  function read() {
    const all = rows.read();
    const twice = all.find(({ key }, index) => all.findIndex((it) => it.key.value === key.value) < index);
    if (twice) throw new FieldError(twice.key, t("duplicateKey", twice.key.value));
    return Object.fromEntries(all.map((it) => [it.key.value, it.value]));
  }
  return { element: described(schema, rows).element, read };
}

/**
 * Returns the member that tells an alternative from the others, and its constant value if any.
 * @param {Schema} schema
 */
function tagOf({ properties = {}, required = [] }) {
  const name = required.find((it) => constants(Object(properties[it]))?.length === 1);
  return { name: name ?? required[0], constant: name && constants(properties[name])?.[0] };
}

/** @param {Schema} schema @param {unknown} value */
function fits(schema, value) {
  const { name, constant } = tagOf(schema);
  if (isObject(value))
    return schema.type === "object" && (constant ? value[name] === constant : !name || name in value);
  const type = Array.isArray(value)
    ? "array"
    : typeof value === "bigint" || Number.isInteger(value)
      ? "integer"
      : typeof value;
  return (
    constants(schema)?.includes(value) ?? (schema.type === type || (schema.type === "number" && type === "integer"))
  );
}

/**
 * An enum with data: a selector, and the editor of the chosen alternative.
 * @param {Schema} schema
 * @param {Position} at
 * @param {unknown} value
 * @returns {Editor}
 */
function variants({ oneOf = [], description, properties, required = [] }, at, value) {
  const all = oneOf
    .map((it) => resolve(it, at.root).schema)
    .flatMap((it) => constants(it)?.map((one) => /** @type {Schema} */ ({ const: one })) ?? it);
  const names = all.map((it) => String(it.const ?? it.title ?? tagOf(it).constant ?? tagOf(it).name ?? it.type));
  const first = Math.max(
    0,
    all.findIndex((it) => fits(it, value)),
  );
  const [control, slot] = [
    select(
      names.map((name, index) => [String(index), name]),
      String(first),
    ),
    el("div", { class: "stack" }),
  ];
  /** @type {Map<number, Editor>} */
  const built = new Map();
  function chosen() {
    const index = Number(control.value);
    const one = all[index] ?? {};
    // The members of a struct around a flattened enum belong to every alternative.
    const whole = properties
      ? { ...one, properties: { ...properties, ...one.properties }, required: [...required, ...(one.required ?? [])] }
      : one;
    const inner =
      built.get(index) ??
      editor(whole, { ...at, label: one.properties ? "" : t("value") }, index === first ? value : undefined);
    built.set(index, inner);
    return inner;
  }
  control.addEventListener("change", () => fill(slot, chosen().element));
  fill(slot, chosen().element);
  return {
    element: el("div", { class: "stack" }, field(caption(at), control, description), slot),
    read: () => chosen().read(),
  };
}
