// @ts-check
/**
 * Logins to a game that keeps its own accounts, on top of linkstead.js. No dependency, no build step.
 *
 * ```js
 * import { connect } from "./linkstead.js";
 * import { guest, webStorage } from "./login.js";
 *
 * const client = connect({ url: "ws://127.0.0.1:7711", login: guest(webStorage("my-game")) });
 * await client.ready();
 * console.log(client.account);
 * ```
 *
 * The client saves the secrets that the server issues, and never a password. Its later logins use the refresh token.
 * If that is refused, a guest uses its device secret. Any other refusal closes the client with the game's error, and
 * leaves the storage unchanged.
 */

import { LinksteadError, decodeMessage, encodeMessage } from "./linkstead.js";

/** @import { Cause, Field, Login, MessageType } from "./linkstead.js" */

/**
 * A way to log in.
 * @typedef {object} Credential
 * @property {string} method "guest", "refresh", "password", or another method of the game's authenticator
 * @property {string} [name] a login name or an email address
 * @property {string} [secret] a password or a token; without it, "guest" and "refresh" use the saved one
 * @property {string} [code] a one-time code or a nonce
 * @property {string} [device] a label for the player's list of devices; by default the client's option `device`
 */

/**
 * Keeps one short, secret text between runs. A failure closes the client with the cause `no_token`.
 * @typedef {object} LoginStorage
 * @property {() => string | null | undefined | Promise<string | null | undefined>} load
 * @property {(text: string) => unknown} save may return a promise
 */

/**
 * The content of a storage. `isGuest` means that the token and the device secret belong to one account.
 * @typedef {{ deviceSecret: string, refreshToken: string, isGuest: boolean }} Saved
 */

/** @type {(name: string, kinds: Record<string, Field["kind"]>) => MessageType} */
const message = (name, kinds) => ({
  name: `linkstead.login.${name}`,
  fields: Object.entries(kinds).map(([field, kind], index) => ({ tag: index + 1, name: field, kind })),
});
/** @type {MessageType<Credential & { savedToken: string }>} */
const CREDENTIAL = message("Credential", {
  method: "string",
  name: "string",
  secret: "string",
  code: "string",
  device: "string",
  savedToken: "string",
});
/** @type {MessageType<{ deviceSecret: string, refreshToken: string, isNew: boolean }>} */
const ISSUED = message("Issued", { deviceSecret: "string", refreshToken: "string", isNew: "bool" });
/** @type {MessageType<Saved>} */
const SAVED = message("Saved", { deviceSecret: "string", refreshToken: "string", isGuest: "bool" });

/**
 * Continues the login in `storage`, or else creates a guest.
 * @param {LoginStorage} storage
 * @returns {Login}
 */
export function guest(storage) {
  if (!storage) {
    const text = "guest() needs a storage, or the player loses the account; pass webStorage(key), or memoryStorage() for a bot";
    throw new LinksteadError("bad_options", text);
  }
  return new Keyring(null, storage);
}

/**
 * Logs in with a credential, and afterwards with the refresh token.
 * @param {Credential} given
 * @param {LoginStorage} [storage]
 * @returns {Login}
 */
export function credential(given, storage) {
  return new Keyring({ ...given }, storage);
}

/**
 * Keeps the login under `key` in `localStorage`, or in another area. Every script of the page's origin can read it.
 * @param {string} key
 * @param {{ getItem(key: string): string | null, setItem(key: string, text: string): void }} [area]
 * @returns {LoginStorage}
 */
export function webStorage(key, area = globalThis.localStorage) {
  if (!area) {
    const text = "failed to open the storage: this runtime has no localStorage; pass an area, or use wxStorage of wechat.js";
    throw new LinksteadError("bad_options", text);
  }
  return { load: () => area.getItem(key), save: (text) => area.setItem(key, text) };
}

/**
 * Keeps the login only until the program ends, for a bot or a test.
 * @returns {LoginStorage}
 */
export function memoryStorage() {
  let saved = "";
  return { load: () => saved, save: (text) => (saved = text) };
}

/** Chooses the credential of each login, and keeps the secrets that the server issues. */
class Keyring {
  isNewAccount = false;
  /** The game's credential, until the server issues a refresh token. */
  #given;
  #device;
  #storage;
  #saved = parse("");
  #hasLoggedIn = false;

  /** @param {Credential | null} given @param {LoginStorage} [storage] */
  constructor(given, storage) {
    this.#given = given;
    this.#device = given?.device;
    this.#storage = storage;
  }

  /**
   * Another tab may have replaced the refresh token. Only the server knows whether the storage's token belongs to the
   * same account, so it receives both.
   * @param {string} device
   */
  async token(device) {
    const stored = await this.#load();
    // Another tab may save a guest while the first login is retried, and a second guest would overwrite it.
    if (!this.#hasLoggedIn) this.#saved = stored;
    this.#saved.deviceSecret ||= stored.deviceSecret;

    const next = this.#credential();
    const savedToken = stored.refreshToken === next.secret ? "" : stored.refreshToken;
    return encodeMessage(CREDENTIAL, { ...next, device: this.#device || device, savedToken });
  }

  /** A saved device secret is never replaced, since it may be the only way into its account. @param {Uint8Array} body */
  accept(body) {
    const issued = decodeMessage(ISSUED, body);
    const used = this.#credential();
    const saved = this.#saved;
    if (used.method === "guest") {
      const secret = used.secret || issued.deviceSecret;
      saved.deviceSecret ||= secret;
      saved.isGuest = secret !== "" && secret === saved.deviceSecret;
    } else saved.isGuest = this.#refreshesGuest();
    if (issued.refreshToken) this.#given = null;
    saved.refreshToken = issued.refreshToken;
    this.#hasLoggedIn = true;
    this.isNewAccount ||= issued.isNew;
    return this.#storage?.save(Array.from(encodeMessage(SAVED, saved), (byte) => byte.toString(16).padStart(2, "0")).join(""));
  }

  /** @param {Cause} cause */
  fallsBack(cause) {
    const fallsBack = cause.gameName === "REFRESH_REFUSED" && this.#refreshesGuest();
    if (fallsBack) this.#given = { method: "guest" };
    return fallsBack;
  }

  /** After the first login, the client's own secrets serve if the storage has become unreadable. */
  async #load() {
    try {
      return parse((await this.#storage?.load()) ?? "");
    } catch (error) {
      if (!this.#hasLoggedIn) throw error;
      return parse("");
    }
  }

  /** @returns {Credential} */
  #credential() {
    const { deviceSecret, refreshToken } = this.#saved;
    const next = this.#given ?? { method: refreshToken ? "refresh" : "guest" };
    if (next.method === "guest") return { ...next, secret: next.secret || deviceSecret };
    return next.method === "refresh" ? { ...next, secret: next.secret || refreshToken } : next;
  }

  #refreshesGuest() {
    const { method, secret } = this.#credential();
    return this.#saved.isGuest && method === "refresh" && secret === this.#saved.refreshToken;
  }
}

/** @param {string} text @returns {Saved} */
function parse(text) {
  const damaged = "the saved login is damaged; restore or delete it";
  if (typeof text !== "string" || !/^([0-9a-f]{2})*$/i.test(text.trim())) throw new Error(damaged);
  try {
    return decodeMessage(SAVED, Uint8Array.from(text.match(/\w\w/g) ?? [], (digits) => parseInt(digits, 16)));
  } catch (cause) {
    throw new Error(damaged, { cause });
  }
}
