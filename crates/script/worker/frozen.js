// A proxy of a frozen object must return that object's own members, so the undo would not see the changes below it. This
// one has an empty target instead, and forwards each operation.

/**
 * @param {object} frozen
 * @param {(key: string | symbol) => unknown} read returns what a rule gets for a member
 */
export function proxyOfFrozen(frozen, read) {
  const isArray = Array.isArray(frozen);
  return new Proxy(isArray ? [] : {}, {
    get: (_, key) => read(key),
    has: (_, key) => Reflect.has(frozen, key),
    ownKeys: () => Reflect.ownKeys(frozen),
    getPrototypeOf: () => Reflect.getPrototypeOf(frozen),
    getOwnPropertyDescriptor(_, key) {
      const descriptor = Reflect.getOwnPropertyDescriptor(frozen, key);
      // The language demands the attributes that the target has, or could get.
      if (isArray && key === "length") return { ...descriptor, writable: true };
      return descriptor && { value: read(key), enumerable: descriptor.enumerable, configurable: true };
    },
    set: () => false,
    defineProperty: () => false,
    deleteProperty: (_, key) => !Object.hasOwn(frozen, key),
  });
}
