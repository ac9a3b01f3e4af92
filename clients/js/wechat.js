// @ts-check
/**
 * The socket, random source and storage of a WeChat mini game, for the client of linkstead.js. It changes no global.
 *
 * ```js
 * const login = guest(wxStorage(wx, "my-game"));
 * connect({ url: "wss://game.example", socket: wxSocket(wx), randomBytes: wxRandomBytes(wx), login });
 * ```
 */

/** @import { Socket } from "./linkstead.js" */
/** @import { LoginStorage } from "./login.js" */

/** @typedef {(failure: { errMsg: string }) => void} Failed */

/**
 * The result of `wx.connectSocket`.
 * @typedef {{
 *   send(options: { data: ArrayBuffer, success: () => void, fail: Failed }): void,
 *   close(options: { code: number, fail: Failed }): void,
 *   onOpen(listener: () => void): void,
 *   onMessage(listener: (message: { data: string | ArrayBuffer }) => void): void,
 *   onClose(listener: (end: { code: number, reason: string }) => void): void,
 *   onError(listener: Failed): void,
 * }} SocketTask
 */

/** @typedef {{ connectSocket(options: { url: string, tcpNoDelay: boolean, fail: Failed }): SocketTask }} SocketApi */

/**
 * @typedef {{ length: number, success: (result: { randomValues: ArrayBuffer }) => void, fail: Failed }} RandomRequest
 * @typedef {{ getRandomValues(request: RandomRequest): unknown }} RandomApi
 */

const [CONNECTING, OPEN, CLOSING, CLOSED] = [0, 1, 2, 3];
const [NORMAL_CLOSURE, ABNORMAL_CLOSURE] = [1000, 1006];

/**
 * Returns the value for the client's option `socket`.
 * @param {SocketApi} wx
 * @returns {(url: string) => Socket}
 */
export function wxSocket(wx) {
  return (url) => new TaskSocket(wx, url);
}

/**
 * Returns the value for the client's option `randomBytes`.
 * @param {Partial<RandomApi> & { getUserCryptoManager?(): RandomApi }} wx
 * @returns {(length: number) => Promise<Uint8Array>}
 */
export function wxRandomBytes(wx) {
  return (length) =>
    new Promise((resolve, reject) => {
      const source = wx.getRandomValues ? wx : wx.getUserCryptoManager?.();
      if (!source?.getRandomValues) {
        throw new Error("wx.getRandomValues is missing; require base library 2.15.0 or later, or turn resume off");
      }
      source.getRandomValues({
        length,
        success: ({ randomValues }) => resolve(new Uint8Array(randomValues)),
        fail: ({ errMsg }) => reject(new Error(errMsg)),
      });
    });
}

/**
 * Keeps the login of `guest` or `credential` under `key` in the mini game's storage.
 * @param {{ getStorageSync(key: string): string, setStorageSync(key: string, text: string): void }} wx
 * @param {string} key
 * @returns {LoginStorage}
 */
export function wxStorage(wx, key) {
  return { load: () => withErrors(() => wx.getStorageSync(key)), save: (text) => withErrors(() => wx.setStorageSync(key, text)) };
}

/** WeChat may throw a plain object, whose text would be lost in a message. @template T @param {() => T} work */
function withErrors(work) {
  try {
    return work();
  } catch (error) {
    const { errMsg } = Object(error);
    throw errMsg ? new Error(errMsg, { cause: error }) : error;
  }
}

/** A `SocketTask` with the interface of a WebSocket. */
class TaskSocket {
  readyState = CONNECTING;
  /** The bytes whose `send` has not completed. WeChat does not expose the size of its own buffer. */
  bufferedAmount = 0;
  /** @type {Socket["onopen"]} */
  onopen = null;
  /** @type {Socket["onmessage"]} */
  onmessage = null;
  /** @type {Socket["onclose"]} */
  onclose = null;
  /** Undefined if WeChat refused the call. @type {SocketTask | undefined} */
  #task;

  /** @param {SocketApi} wx @param {string} url */
  constructor(wx, url) {
    this.url = url;
    this.#task = wx.connectSocket({ url, tcpNoDelay: true, fail: ({ errMsg }) => this.#failed(errMsg) });
    this.#task?.onOpen(() => this.#opened());
    this.#task?.onMessage(({ data }) => this.readyState === OPEN && this.onmessage?.({ data: localData(data) }));
    this.#task?.onClose(({ code, reason }) => this.#closed(code, reason));
    this.#task?.onError(({ errMsg }) => this.#failed(errMsg));
  }

  /** @param {Uint8Array<ArrayBuffer>} bytes */
  send(bytes) {
    if (this.readyState !== OPEN) return;
    const { length } = bytes;
    this.bufferedAmount += length;
    this.#task?.send({
      // WeChat takes a whole ArrayBuffer, not a view.
      data: bytes.buffer.slice(bytes.byteOffset, bytes.byteOffset + length),
      success: () => (this.bufferedAmount -= length),
      // The stream would continue with a gap.
      fail: ({ errMsg }) => this.#failed(errMsg),
    });
  }

  close() {
    if (this.readyState >= CLOSING) return;
    this.readyState = CLOSING;
    this.#closeTask();
  }

  #opened() {
    // A close during the dial may have failed, and WeChat allows only a few open sockets.
    if (this.readyState !== CONNECTING) return this.#closeTask();
    this.readyState = OPEN;
    this.onopen?.({});
  }

  /** Ends the socket, because the API promises no close event after an error. @param {string} reason */
  #failed(reason) {
    if (this.readyState === CLOSED) return;
    this.#closed(ABNORMAL_CLOSURE, reason);
    this.#closeTask();
  }

  #closeTask() {
    this.#task?.close({ code: NORMAL_CLOSURE, fail: () => {} });
  }

  /** @param {number} code @param {string} reason */
  #closed(code, reason) {
    if (this.readyState === CLOSED) return;
    this.readyState = CLOSED;
    // A `fail` callback may run inside the client's call, before the client has set its handlers.
    void Promise.resolve().then(() => this.onclose?.({ code, reason }));
  }
}

/** Copies a buffer of another realm, which would fail the client's `instanceof`. @param {string | ArrayBuffer} data */
function localData(data) {
  if (typeof data === "string" || data instanceof ArrayBuffer) return data;
  const bytes = new Uint8Array(data);
  const copy = new ArrayBuffer(bytes.length);
  new Uint8Array(copy).set(bytes);
  return copy;
}
