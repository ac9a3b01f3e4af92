// Turns a state into a list of its objects, and back. V8 writes and reads nested objects by recursion, so a long chain of
// links, as in a graph for pathfinding, would overflow its stack.
//
// In the list, an array with one index stands for the object at that index. The first object is an array with the state.

import { unwrap } from "./undo.js";
import { kindOf } from "./values.js";

/** @typedef {Record<string, unknown> | unknown[] | Map<unknown, unknown> | Set<unknown>} Container */

/** @param {unknown} state @returns {Container[]} */
export function flatten(state) {
  /** @type {Map<unknown, number>} */
  const indexes = new Map([[[state], 0]]);
  const link = (/** @type {unknown} */ member) => {
    if (!["Object", "Array", "Map", "Set"].includes(kindOf(member))) return member;
    return [indexes.getOrInsert(unwrap(member), indexes.size)];
  };

  // The loop also visits the objects that `link` adds.
  const list = [];
  for (const container of indexes.keys()) list.push(replaceMembers(copyOf(/** @type {Container} */ (container)), link));
  return list;
}

/** Links the objects of the list in place, and returns the state. @param {Container[]} list */
export function unflatten(list) {
  for (const container of list) replaceMembers(container, (member) => (Array.isArray(member) ? list[member[0]] : member));
  return /** @type {unknown[]} */ (list[0])[0];
}

/** @param {Container} container @returns {Container} */
function copyOf(container) {
  if (Array.isArray(container)) return container.slice();
  if (kindOf(container) === "Map") return new Map(/** @type {Map<unknown, unknown>} */ (container));
  return kindOf(container) === "Set" ? new Set(/** @type {Set<unknown>} */ (container)) : { ...container };
}

/** @param {Container} container @param {(member: unknown) => unknown} replace */
function replaceMembers(container, replace) {
  const kind = kindOf(container);
  if (kind === "Object" || kind === "Array") {
    for (const [key, member] of Object.entries(container)) Reflect.set(container, key, replace(member));
    return container;
  }

  const collection = /** @type {Map<unknown, unknown> | Set<unknown>} */ (container);
  const entries = [...collection.entries()];
  collection.clear();
  for (const [key, member] of entries) {
    if ("add" in collection) collection.add(replace(key));
    else collection.set(replace(key), replace(member));
  }
  return container;
}
