/** The game's description, as `game.json` has it, and its conversion to the client's protocol objects. */

/** @import * as client from "./linkstead.js" */

/**
 * @typedef {object} Field
 * @property {number} tag
 * @property {string} name
 * @property {string} comment
 * @property {client.Field["kind"]} kind
 * @property {string} type the full name of a message or enum; empty for other kinds
 * @property {[Field, Field] | null} entry the key and value of a map
 * @property {boolean} repeated
 * @property {boolean} packed
 * @property {boolean} optional
 * @property {string | null} oneof
 */

/**
 * @typedef {object} Protocol
 * @property {number} module
 * @property {number} id
 * @property {string} name `Module.handler`
 * @property {"request" | "notify" | "push" | "view"} kind
 * @property {string} message the full name of its message, or the Rust name if the descriptors lack it
 * @property {string} reply the same for the reply; empty if there is none
 * @property {number} once the tag of the request id; 0 if requests are not deduplicated
 * @property {boolean} described whether the descriptors have its messages
 * @property {string} problem why existing descriptors lack them
 */

/** The full names of a match type's messages. @typedef {Record<"input" | "reply" | "entity" | "summary", string>} MatchMessages */

/**
 * @typedef {object} Module
 * @property {number} id
 * @property {string} name
 * @property {Protocol[]} protocols
 * @property {{ code: number, name: string, text: string }[]} errors
 * @property {MatchMessages} [match] set for a match type
 */

/**
 * @typedef {object} Game
 * @property {string} name
 * @property {string[]} gateways
 * @property {boolean} guests whether players log in as guests
 * @property {boolean} watched whether it runs under `dev --watch`
 * @property {string} hint why the game has no usable descriptors; empty if it has them
 * @property {Module[]} modules
 * @property {Record<string, { comment: string, fields: Field[] }>} messages
 * @property {Record<string, [string, number][]>} enums
 */

/** `Said` of `chat.Said`. @param {string} name */
export const shortName = (name) => name.slice(name.lastIndexOf(".") + 1);

/** Returns a field's type as a `.proto` file spells it. @param {Field} field @returns {string} */
export function typeName(field) {
  if (field.entry) return `map<${field.entry.map(typeName).join(", ")}>`;
  return `${field.repeated ? "repeated " : ""}${shortName(field.type) || field.kind}`;
}

/** @param {Game} game @param {string} name @returns {Field[]} */
export const fieldsOf = (game, name) => (Object.hasOwn(game.messages, name) ? game.messages[name].fields : []);

/** Returns the shape that the client encodes and decodes. @param {Game} game @param {string} name */
export function messageType(game, name) {
  /** @type {(field: Field) => client.Field} */
  const convert = (field) => ({
    ...field,
    oneof: field.oneof ?? undefined,
    entry: field.entry ? [convert(field.entry[0]), convert(field.entry[1])] : undefined,
    type: () => messageType(game, field.type),
  });
  return /** @type {client.MessageType} */ ({ name: shortName(name), fields: fieldsOf(game, name).map(convert) });
}

/** @param {Protocol} protocol */
export const typeId = ({ module, id, name }) => ({ module, protocol: id, name });
