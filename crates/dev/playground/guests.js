/** The players of a game with guests. A player's name is only the page's label, and the server assigns its account. */

import { button, el, fill } from "./dom.js";
import { guest, webStorage } from "./login.js";

/** One player's saved login, and the line that shows its account. */
export class Guest {
  /** Empty until the first login. */
  account = "";
  #storage;
  #shown = el("code");

  /** @param {string} game @param {string} name */
  constructor(game, name) {
    this.#storage = webStorage(`${game} guest ${name}`);
    const copy = button("Copy", `Copy the account of ${name}`, () => void navigator.clipboard.writeText(this.account));
    this.node = el("p", { class: "account", title: `In a form, @${name} stands for this account.` }, this.#shown, copy);
  }

  login() {
    return guest(this.#storage);
  }

  /** @param {string} account */
  loggedIn(account) {
    this.account = account;
    fill(this.#shown, account);
  }

  /** Makes the next login create a new guest. Returns false if it would have done so anyway. */
  forget() {
    const wasSaved = Boolean(this.#storage.load());
    this.#storage.save("");
    return wasSaved;
  }
}

/**
 * Returns a copy of a message in which each string that is a key of `accounts` is replaced with its value.
 * @param {Record<string, unknown>} message @param {Map<string, string>} accounts
 * @returns {Record<string, unknown>}
 */
export function withAccounts(message, accounts) {
  /** @type {(value: unknown) => unknown} */
  const replace = (value) => {
    if (typeof value === "string") return accounts.get(value) || value;
    if (Array.isArray(value)) return value.map(replace);
    if (value instanceof Map) return new Map([...value].map(([key, item]) => [replace(key), replace(item)]));
    const isMessage = typeof value === "object" && value !== null && !(value instanceof Uint8Array);
    return isMessage ? withAccounts({ ...value }, accounts) : value;
  };
  const fields = Object.entries(message).map(([name, value]) => [name, replace(value)]);
  // Without a prototype, so that an unset field named `constructor` stays unset.
  return Object.assign(Object.create(null), Object.fromEntries(fields));
}
