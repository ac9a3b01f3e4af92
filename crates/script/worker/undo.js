// Undoes a rejected input at the cost of what it has touched. `apply` gets the state behind proxies, which record what
// they overwrite.
//
// An instance of a class gets no proxy, and so is not undone: it may have private fields, or its data in WebAssembly.

import { isArrayBuffer, isDate, isProxy } from "node:util/types";

import { proxyOfFrozen } from "./frozen.js";

/** @typedef {Record<PropertyKey, unknown>} Properties */

/** The key under which a proxy returns its object. */
const TARGET = Symbol("target");

/** @param {unknown} value @returns {value is object} */
function isObject(value) {
  return typeof value === "object" && value !== null;
}

/** Returns the object behind a proxy, or else the value. @template T @param {T} value @returns {T} */
export function unwrap(value) {
  return isObject(value) ? /** @type {T} */ (/** @type {Properties} */ (value)[TARGET] ?? value) : value;
}

/** The changes of one room's current input. */
export class Undo {
  #realm;
  /** What `apply` gets for each object that it has reached. An object that it has added stands for itself. @type {Map<object, object>} */
  #seen = new Map();
  /** The objects that `apply` has added to the state. They may contain proxies. @type {object[]} */
  #added = [];
  /** @type {(() => void)[]} */
  #steps = [];
  /** The objects that a step restores whole. @type {Set<object> | undefined} */
  #copied;
  /** The objects without a proxy that inputs have reached, if their async work is still to run. @type {object[]} */
  #exposed = [];
  #isRecording = false;

  /** @param {import("./sandbox.js").Realm} realm */
  constructor(realm) {
    this.#realm = realm;
  }

  /** Returns what `apply` gets as the state. `accept` or `reject` must follow. @param {unknown} state */
  begin(state) {
    this.#isRecording = true;
    return this.#wrap(state);
  }

  accept() {
    if (this.#added.length > 0) removeProxies(this.#added, this.#realm);
    this.#end();
  }

  reject() {
    for (const step of this.#steps.reverse()) step();
    this.#end();
  }

  /** Notes that the current input has started async work, which keeps what the input has reached. */
  expectAsyncWork() {
    for (const [target, wrapped] of this.#seen) if (target === wrapped) this.#exposed.push(target);
  }

  /** Records the changes of that work, which must be followed by `reject`. */
  beginAsyncWork() {
    this.#isRecording = true;
    for (const target of this.#exposed.splice(0)) this.#wrap(target);
  }

  #end() {
    this.#isRecording = false;
    this.#seen = new Map();
    this.#added = [];
    this.#steps = [];
    this.#copied = undefined;
  }

  /** A rule may keep a proxy beyond its input. That proxy then records nothing. @param {() => void} step */
  #record(step) {
    if (this.#isRecording) this.#steps.push(step);
  }

  /** @param {object} target */
  #isFirstCopy(target) {
    if (!this.#isRecording || this.#copied?.has(target)) return false;
    (this.#copied ??= new Set()).add(target);
    return true;
  }

  /** @param {unknown} value @returns {unknown} */
  #wrap(value) {
    if (!isObject(value) || !this.#isRecording) return value;

    const target = unwrap(value);
    let wrapped = this.#seen.get(target);
    if (!wrapped) this.#seen.set(target, (wrapped = this.#watch(target)));
    return wrapped;
  }

  /** @param {object} target */
  #watch(target) {
    const prototype = Object.getPrototypeOf(target);
    if (hasOnlyProperties(prototype, this.#realm)) {
      if (Object.isExtensible(target) || !Object.isFrozen(target)) return new Proxy(/** @type {Properties} */ (target), this.#objectTraps);
      return proxyOfFrozen(target, (key) => (key === TARGET ? target : this.#wrap(Reflect.get(target, key))));
    }
    if (prototype === this.#realm.Map.prototype || prototype === this.#realm.Set.prototype) {
      return new Proxy(/** @type {Map<unknown, unknown>} */ (target), this.#collectionTraps);
    }

    // Built-in functions refuse a proxy of these, so they are copied when `apply` reaches them.
    if (ArrayBuffer.isView(target)) this.#recordBytes(new Uint8Array(target.buffer, target.byteOffset, target.byteLength));
    else if (isArrayBuffer(target)) this.#recordBytes(new Uint8Array(target));
    else if (isDate(target)) this.#record(target.setTime.bind(target, target.getTime()));
    return target;
  }

  /** @param {Uint8Array} bytes */
  #recordBytes(bytes) {
    const copy = bytes.slice();
    // A buffer that was transferred meanwhile is empty.
    this.#record(() => bytes.length === copy.length && bytes.set(copy));
  }

  /** Returns what the state gets for a value. @param {unknown} value */
  #store(value) {
    const target = unwrap(value);
    if (this.#isRecording && isObject(target) && !this.#seen.has(target)) {
      this.#seen.set(target, target);
      this.#added.push(target);
    }
    return target;
  }

  /** @type {ProxyHandler<Properties>} */
  #objectTraps = {
    get: (target, key) => (key === TARGET ? target : this.#wrap(target[key])),
    set: (target, key, value) => {
      if (key === "__proto__") throw new this.#realm.TypeError("__proto__ is no key of an object; use a Map for players' texts");
      this.#recordProperty(target, key, value);
      target[key] = this.#store(value);
      return true;
    },
    // A sealed object or a fixed property could not be undone.
    preventExtensions: (target) => {
      if (this.#isRecording && !Object.isSealed(target)) throw new this.#realm.TypeError("apply cannot seal a part of the state; do that in init or tick");
      return Reflect.preventExtensions(target);
    },
    defineProperty: (target, key, descriptor) => {
      const { writable, configurable } = { ...Reflect.getOwnPropertyDescriptor(target, key), ...descriptor };
      if (this.#isRecording && !(writable && configurable) && !Object.isSealed(target)) {
        throw new this.#realm.TypeError(`a property that apply defines must be writable and configurable, and ${String(key)} is not`);
      }
      this.#recordProperty(target, key, descriptor.value);
      return Reflect.defineProperty(target, key, "value" in descriptor ? { ...descriptor, value: this.#store(descriptor.value) } : descriptor);
    },
    deleteProperty: (target, key) => {
      if (Array.isArray(target)) this.#recordProperty(target, key, undefined);
      else if (Object.hasOwn(target, key)) this.#recordAllProperties(target);
      return Reflect.deleteProperty(target, key);
    },
  };

  /** @param {Properties} target @param {PropertyKey} key @param {unknown} next the value that the property is about to get */
  #recordProperty(target, key, next) {
    if (Array.isArray(target)) {
      const { length } = target;
      if (key === "length") return this.#recordTail(target, Math.min(Number(next), length));
      if (!Object.hasOwn(target, key)) this.#record(() => Reflect.set(target, "length", length));
    }

    const former = target[key];
    if (Object.hasOwn(target, key)) this.#record(() => Reflect.set(target, key, former));
    else this.#record(() => Reflect.deleteProperty(target, key));
  }

  /** @param {unknown[]} target @param {number} start */
  #recordTail(target, start) {
    const { length } = target;
    const tail = target.slice(start);
    this.#record(() => {
      Reflect.set(target, "length", length);
      tail.forEach((item, at) => Reflect.set(target, start + at, item));
    });
  }

  /** A deleted property can only get its place back if the later ones are added again. @param {Properties} target */
  #recordAllProperties(target) {
    if (!this.#isFirstCopy(target)) return;

    const properties = Object.getOwnPropertyDescriptors(target);
    this.#record(() => {
      for (const key of Reflect.ownKeys(target)) Reflect.deleteProperty(target, key);
      for (const key of Reflect.ownKeys(properties)) Reflect.defineProperty(target, key, Reflect.get(properties, key));
    });
  }

  /** A `Set` has the traps of a `Map`, since its keys are its values. @type {ProxyHandler<Map<unknown, unknown>>} */
  #collectionTraps = {
    get: (target, key, proxy) => {
      if (key === TARGET) return target;

      const member = Reflect.get(target, key);
      if (typeof member !== "function" || key === "constructor") return member;
      return (/** @type {unknown[]} */ ...values) => this.#callMethod(target, proxy, key, values);
    },
  };

  /**
   * The built-in methods of a collection refuse a proxy.
   * @param {Map<unknown, unknown>} target
   * @param {Map<unknown, unknown>} proxy
   * @param {string | symbol} method
   * @param {unknown[]} values
   */
  #callMethod(target, proxy, method, values) {
    const key = unwrap(values[0]);
    const isSet = target instanceof this.#realm.Set;
    const wrap = (/** @type {unknown} */ value) => this.#wrap(value);
    const entries = () => target.entries().map((entry) => this.#realm.Array.of(wrap(entry[0]), wrap(entry[1])));

    switch (method) {
      case "has":
        return target.has(key);
      case "get":
        return wrap(target.get(key));
      case "set":
      case "add":
        this.#recordEntry(target, key);
        insert(target, this.#store(values[0]), this.#store(values[1]));
        return proxy;
      case "getOrInsert":
        return (target.has(key) ? proxy : proxy.set(values[0], values[1])).get(key);
      case "getOrInsertComputed":
        return (target.has(key) ? proxy : proxy.set(values[0], /** @type {Function} */ (values[1])(values[0]))).get(key);
      case "delete":
        if (target.has(key)) this.#recordAllEntries(target);
        return target.delete(key);
      case "clear":
        this.#recordAllEntries(target);
        return target.clear();
      case "keys":
        return target.keys().map(wrap);
      case "values":
        return target.values().map(wrap);
      case "entries":
        return entries();
      case Symbol.iterator:
        return isSet ? target.values().map(wrap) : entries();
      case "forEach":
        return target.forEach((item, name) => /** @type {Function} */ (values[0]).call(values[1], wrap(item), wrap(name), proxy));
      default:
        // The others, such as `union`, only read.
        return Reflect.get(target, method).apply(isSet ? new this.#realm.Set(proxy) : target, values);
    }
  }

  /** @param {Map<unknown, unknown>} target @param {unknown} key */
  #recordEntry(target, key) {
    if (!target.has(key)) return this.#record(() => target.delete(key));

    const former = target.get?.(key);
    this.#record(() => insert(target, key, former));
  }

  /** A deleted entry can only get its place back if the later ones are added again. @param {Map<unknown, unknown>} target */
  #recordAllEntries(target) {
    if (!this.#isFirstCopy(target)) return;

    const keys = [...target.keys()];
    const values = [...target.values()];
    this.#record(() => refill(target, keys, values));
  }
}

/** Returns whether a prototype is that of a plain object or an array. @param {unknown} prototype @param {import("./sandbox.js").Realm} realm */
function hasOnlyProperties(prototype, realm) {
  return prototype === realm.Object.prototype || prototype === realm.Array.prototype || prototype === null;
}

/** @param {Map<unknown, unknown> | Set<unknown>} collection @param {unknown} key @param {unknown} value */
function insert(collection, key, value) {
  if ("add" in collection) collection.add(key);
  else collection.set(key, value);
}

/** @param {Map<unknown, unknown> | Set<unknown>} collection @param {unknown[]} keys @param {unknown[]} values */
function refill(collection, keys, values) {
  collection.clear();
  keys.forEach((key, at) => insert(collection, key, values[at]));
}

/**
 * Replaces the proxies below some objects by what they stand for. It does not look behind a proxy.
 * @param {object[]} roots
 * @param {import("./sandbox.js").Realm} realm
 * @param {boolean} [entersInstances] also looks below an instance that is no root, which may lead to a whole physics world
 */
export function removeProxies(roots, realm, entersInstances = false) {
  const pending = new Set(roots);
  const visit = (/** @type {unknown} */ value) => {
    if (!isObject(value)) return value;
    if (isProxy(value)) return unwrap(value);

    const isCollection = value instanceof realm.Map || value instanceof realm.Set;
    if (entersInstances || isCollection || hasOnlyProperties(Object.getPrototypeOf(value), realm)) pending.add(value);
    return value;
  };

  for (const object of pending) {
    if (object instanceof realm.Map || object instanceof realm.Set) {
      refill(object, [...object.keys()].map(visit), [...object.values()].map(visit));
    } else if (!ArrayBuffer.isView(object)) {
      for (const [key, value] of Object.entries(object)) {
        if (isObject(value) && visit(value) !== value) Reflect.set(object, key, unwrap(value));
      }
    }
  }
}
