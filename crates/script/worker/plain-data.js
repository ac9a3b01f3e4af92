// Finds the place in a state that a snapshot would lose, or at which two states differ.

import { isDeepStrictEqual } from "node:util";

import { kindOf } from "./values.js";

/** The classes besides typed arrays that a snapshot restores. */
const KEPT = new Set(["Object", "Array", "Map", "Set", "Date", "RegExp", "ArrayBuffer"]);

/** Describes the first value that a snapshot would not restore, such as "state.world is an instance of World". @param {unknown} state */
export function findLoss(state) {
  const paths = new Map([[state, "state"]]);
  for (const [value, path] of paths) {
    const loss = lossOf(value);
    if (loss) return `${path} is ${loss}`;

    for (const [step, member] of membersOf(value)) {
      const mayBeLost = (typeof member === "object" && member !== null) || typeof member === "function" || typeof member === "symbol";
      if (mayBeLost && !paths.has(member)) paths.set(member, path + step);
    }
  }
  return undefined;
}

/** Returns the objects of a state that have no prototype, such as a result of `Object.groupBy`. @param {unknown} state */
export function findBare(state) {
  const bare = [];
  const found = new Set([state]);
  const add = (/** @type {unknown} */ member) => typeof member === "object" && found.add(member);

  // The loop also visits the objects that it finds.
  for (const value of found) {
    if (typeof value !== "object" || value === null || ArrayBuffer.isView(value)) continue;

    if (Object.getPrototypeOf(value) === null) bare.push(value);
    const isCollection = ["Map", "Set"].includes(kindOf(value));
    for (const member of isCollection ? /** @type {Iterable<unknown>} */ (value) : Object.values(value)) add(member);
  }
  return bare;
}

/** Returns the path of a difference between two restored states. @param {unknown} one @param {unknown} other */
export function findDifference(one, other) {
  if (isDeepStrictEqual(one, other)) return undefined;

  let path = "state";
  for (const visited = new Set([one]); ; visited.add(one)) {
    const others = new Map(membersOf(other));
    const differing = membersOf(one).find(([step, member]) => !visited.has(member) && !isDeepStrictEqual(member, others.get(step)));
    if (!differing) return path;

    path += differing[0];
    one = differing[1];
    other = others.get(differing[0]);
  }
}

/** @param {unknown} value */
function lossOf(value) {
  if (typeof value === "function" || typeof value === "symbol") return `a ${typeof value}`;
  if (typeof value !== "object" || value === null) return undefined;

  const kind = kindOf(value);
  const name = Object.getPrototypeOf(value)?.constructor?.name ?? kind;
  if (name !== kind || !(KEPT.has(kind) || ArrayBuffer.isView(value))) return `an instance of ${name || "a class"}`;

  const getter = kind === "Object" && Object.keys(value).find((key) => Object.getOwnPropertyDescriptor(value, key)?.get);
  return getter ? `an object with the getter ${getter}` : undefined;
}

/** Lists what a value contains, each with its step in a path. @param {unknown} value @returns {[string, unknown][]} */
function membersOf(value) {
  switch (kindOf(value)) {
    case "Object":
      return Object.entries(/** @type {object} */ (value)).map(([key, member]) => [`.${key}`, member]);
    case "Array":
    case "Set":
      return Array.from(/** @type {Iterable<unknown>} */ (value), (member, at) => [`[${at}]`, member]);
    case "Map":
      return [.../** @type {Map<unknown, unknown>} */ (value)].flatMap(([key, member], at) => {
        return [[`.keys()[${at}]`, key], [typeof key === "object" ? `.values()[${at}]` : `.get(${String(key)})`, member]];
      });
    default:
      return [];
  }
}
