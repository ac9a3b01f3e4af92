// A hook changes the very objects that its caller has edited. The kit may then undo the hook's part of the transaction,
// as after a refusal, so those objects must be undone too.

/** In the order of their making. `isKept` is false once its part of the transaction is undone. @type {{ isKept: () => boolean, undo: () => void }[]} */
const undos = [];

/**
 * Notes the present state of a caller's edit.
 * @template {{ value: object }} Edit
 * @param {Map<string, Edit>} edits the caller's
 * @param {string} id
 * @param {() => boolean} isKept
 */
function borrow(edits, id, isKept) {
  const edit = /** @type {Edit} */ (edits.get(id));
  /** @type {(() => void)[]} */
  const restores = [() => void edits.set(id, edit)];

  const found = new Set([edit.value]);
  // The loop also visits the objects that it finds.
  for (const object of found) {
    if (!Object.isFrozen(object)) restores.push(restorerOf(object));
    if (object instanceof Uint8Array) continue;
    for (const member of object instanceof Map ? object.values() : Object.values(object)) {
      if (typeof member === "object" && member) found.add(member);
    }
  }
  undos.push({ isKept, undo: () => restores.forEach((restore) => restore()) });
}

/** It works in place, since the caller may hold the object. @param {any} object @returns {() => void} */
function restorerOf(object) {
  if (object instanceof Uint8Array) {
    const bytes = object.slice();
    return () => object.set(bytes);
  }
  if (object instanceof Map) {
    const entries = [...object];
    return () => {
      object.clear();
      for (const [key, value] of entries) object.set(key, value);
    };
  }

  const copy = Array.isArray(object) ? object.slice() : { ...object };
  return () => {
    for (const key of Object.keys(object)) if (!Object.hasOwn(copy, key)) delete object[key];
    if (Array.isArray(object)) object.length = copy.length;
    Object.assign(object, copy);
  };
}

/** Undoes the changes of the hooks whose part of the transaction is undone. Returns the number of the remaining notes. */
function undoRolledBack() {
  while (undos.length > 0 && !undos[undos.length - 1].isKept()) undos.pop()?.undo();
  return undos.length;
}

/** @param {number} count a result of `undoRolledBack` */
function undoTo(count) {
  while (undos.length > count) undos.pop()?.undo();
}

/** Nothing can undo a hook by itself once its outermost caller has the result. */
function keepAll() {
  undos.length = 0;
}

module.exports = { borrow, undoRolledBack, undoTo, keepAll };
