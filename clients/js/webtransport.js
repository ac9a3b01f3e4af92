// @ts-check
/**
 * WebTransport for the client of linkstead.js, with a fallback to WebSocket. A lost packet then delays neither the
 * states nor the inputs of a match. docs/reference/wire.md describes the datagrams.
 *
 *     connect({ url: "wss://game.example:7711", WebSocket: webTransport({ url: "https://game.example:7710" }) });
 */

/** How long WebTransport is tried alone. Its handshake takes four round trips. */
const HEAD_START_MS = 1000;
/** How long WebTransport has no head start after a probe has found a connection silent. */
const SUSPICION_MS = 10_000;
/** After this many failed dials in a row, WebTransport is dialled ahead of the WebSocket only once per interval. */
const FAILURES_MAX = 3;
const FAILURE_INTERVAL_MS = 60_000;
/** How long a close waits for the gateway to receive the last frames. */
const LINGER_MS = 1000;
const HEADER_BYTES = 12;
const RECEIPT_BYTES = 9;
/** A reliable frame up to this size is passed on whole, so that its lost end does not hold up unreliable frames. */
const COLLECTED_BYTES_MAX = 16 * 1024;
const UNRELIABLE_MAX = 16;
const UNRELIABLE_BYTES_MAX = 512 * 1024;
/** Datagrams that wait while the page is busy. Browsers keep only one by default. */
const DATAGRAMS_MAX = 64;
const DELAY_MIN_MS = 25;
const DELAY_MAX_MS = 2000;
const REPEAT_BYTES_MAX = 900;
/** Older unacknowledged bytes are left to the stream. */
const KEPT_BYTES_MAX = 8 * 1024;
const [CONNECTING, OPEN, CLOSING, CLOSED] = [0, 1, 2, 3];

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */
/** @typedef {{ module: number, protocol: number }} TypeId */

/** @param {Uint8Array} bytes */
const viewOf = (bytes) => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);

/** Returns the size of the frame that `bytes` begin with. @param {Uint8Array} bytes */
const frameSize = (bytes) => (bytes.length < HEADER_BYTES ? Infinity : HEADER_BYTES + viewOf(bytes).getUint32(8, true));

/** @param {Uint8Array[]} parts @returns {Bytes} */
function concat(...parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => (all.set(part, at), at + part.length), 0);
  return all;
}

/**
 * Passes each chunk of a stream to `handle`. Safari cannot iterate over a stream.
 * @template T @param {ReadableStream<T>} stream @param {(chunk: T) => void} handle
 */
async function readEach(stream, handle) {
  const reader = stream.getReader();
  for (let read = await reader.read(); !read.done; read = await reader.read()) handle(read.value);
}

/** Repeats the client's newest bytes in datagrams, until the gateway has them. */
class Repeater {
  /** Nothing is repeated while this is empty. @type {TypeId[]} */
  #unreliable = [];
  /** The number of those that the gateway has. */
  #confirmed = 0;
  /** The position of the kept bytes in the stream. */
  #offset = 0;
  #kept = new Uint8Array(0);
  #delayMs = DELAY_MIN_MS;
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #timer;
  #send;

  /** @param {(datagram: Bytes) => void} send */
  constructor(send) {
    this.#send = send;
  }

  /** @param {TypeId} type */
  mark({ module, protocol }) {
    const isKnown = this.#unreliable.some((it) => it.module === module && it.protocol === protocol);
    if (isKnown || this.#unreliable.length === UNRELIABLE_MAX) return;
    this.#unreliable.push({ module, protocol });
    this.#delayMs = DELAY_MIN_MS / 2;
    this.#repeat();
  }

  /** @param {Uint8Array} bytes */
  written(bytes) {
    if (this.#unreliable.length === 0) return void (this.#offset += bytes.length);
    this.#kept = concat(this.#kept, bytes);
    this.#forget(this.#kept.length - KEPT_BYTES_MAX);
    if (this.#timer === undefined || this.#delayMs > DELAY_MIN_MS) this.#schedule(DELAY_MIN_MS);
  }

  /** @param {Uint8Array} receipt */
  acknowledged(receipt) {
    this.#confirmed = Math.max(this.#confirmed, receipt[8]);
    this.#forget(Number(viewOf(receipt).getBigUint64(0, true)) - this.#offset);
    if (this.#kept.length === 0 && this.#confirmed >= this.#unreliable.length) this.stop();
  }

  stop() {
    clearTimeout(this.#timer);
    this.#timer = undefined;
  }

  #repeat() {
    const types = this.#confirmed < this.#unreliable.length ? this.#unreliable : [];
    const head = new Uint8Array(9 + 8 * types.length);
    const view = viewOf(head);
    view.setBigUint64(0, BigInt(this.#offset), true);
    view.setUint8(8, types.length);
    types.forEach(({ module, protocol }, index) => {
      view.setInt32(9 + 8 * index, module, true);
      view.setInt32(13 + 8 * index, protocol, true);
    });
    this.#send(concat(head, this.#kept.subarray(0, REPEAT_BYTES_MAX)));
    this.#schedule(Math.min(2 * this.#delayMs, DELAY_MAX_MS));
  }

  /** @param {number} delayMs */
  #schedule(delayMs) {
    clearTimeout(this.#timer);
    this.#delayMs = delayMs;
    this.#timer = setTimeout(() => this.#repeat(), delayMs);
  }

  /** @param {number} count */
  #forget(count) {
    const forgotten = Math.min(Math.max(count, 0), this.#kept.length);
    this.#kept = this.#kept.subarray(forgotten);
    this.#offset += forgotten;
  }
}

/** Puts unreliable frames between those of the reliable stream. */
class Interleaver {
  /** The start of a small frame. */
  #held = new Uint8Array(0);
  /** The bytes that the current large frame still lacks. */
  #remaining = 0;
  #deliver;

  /** @param {(bytes: Uint8Array) => void} deliver */
  constructor(deliver) {
    this.#deliver = deliver;
  }

  /** @param {Uint8Array} chunk */
  reliable(chunk) {
    const bytes = concat(this.#held, chunk);
    let end = this.#remaining;
    while (end + HEADER_BYTES <= bytes.length) {
      const size = frameSize(bytes.subarray(end));
      if (size <= COLLECTED_BYTES_MAX && end + size > bytes.length) break;
      end += size;
    }
    this.#remaining = Math.max(end - bytes.length, 0);
    this.#held = bytes.slice(end);
    if (end > 0) this.#deliver(bytes.subarray(0, end));
  }

  /** Within a large reliable frame, `frame` counts as lost. @param {Uint8Array} frame */
  unreliable(frame) {
    if (frameSize(frame) !== frame.length) throw new Error("a datagram is not one frame");
    if (this.#remaining === 0) this.#deliver(frame);
  }
}

/** The events of a socket, as far as the client uses them. */
class Events {
  /** @type {(() => void) | null} */
  onopen = null;
  /** @type {((event: { data: unknown }) => void) | null} */
  onmessage = null;
  /** @type {((event: { code: number, reason: string }) => void) | null} */
  onclose = null;
}

/** A WebTransport session with the interface of a WebSocket. */
class Session extends Events {
  readyState = CONNECTING;
  bufferedAmount = 0;
  #transport;
  /** @type {WritableStreamDefaultWriter<Bytes> | undefined} */
  #writer;
  /** @type {WritableStreamDefaultWriter<Bytes> | undefined} */
  #datagrams;
  // The stream has the same bytes, and reports a lost connection.
  #repeater = new Repeater((datagram) => void this.#datagrams?.write(datagram).catch(() => {}));
  #frames = new Interleaver((bytes) => this.readyState === OPEN && this.onmessage?.({ data: bytes.slice().buffer }));

  /** @param {WebTransport} transport */
  constructor(transport) {
    super();
    this.#transport = transport;
    // The streams fail with the same error.
    transport.closed.catch(() => {});
    this.#run().then(() => this.#end(1000, ""), (error) => this.#end(1006, String(error)));
  }

  /** @param {Bytes} bytes */
  send(bytes) {
    if (this.readyState !== OPEN) return;
    this.bufferedAmount += bytes.length;
    this.#repeater.written(bytes);
    // After a failed write, the gateway's last frames may still be readable.
    this.#writer?.write(bytes).then(() => (this.bufferedAmount -= bytes.length), () => {});
  }

  /** @param {TypeId} type */
  markUnreliable(type) {
    if (this.readyState === OPEN) this.#repeater.mark(type);
  }

  close() {
    if (this.readyState === CONNECTING) this.#end(1006, "");
    if (this.readyState !== OPEN) return;
    this.readyState = CLOSING;
    this.#writer?.close().catch(() => {});
    setTimeout(() => this.#end(1000, ""), LINGER_MS);
  }

  /** Resolves at the end of the gateway's stream. */
  async #run() {
    const transport = this.#transport;
    await transport.ready;
    const { value: stream } = await transport.incomingBidirectionalStreams.getReader().read();
    if (this.readyState !== CONNECTING) return;
    const datagrams = /** @type {WebTransportDatagramDuplexStream & { createWritable?: () => WritableStream }} */ (transport.datagrams);
    Object.assign(datagrams, { incomingHighWaterMark: DATAGRAMS_MAX, incomingMaxBufferedDatagrams: DATAGRAMS_MAX });
    this.#datagrams = (datagrams.createWritable?.() ?? datagrams.writable).getWriter();
    this.#writer = stream.writable.getWriter();
    this.readyState = OPEN;
    this.onopen?.();
    const failed = (/** @type {unknown} */ error) => this.#end(1006, String(error));
    readEach(datagrams.readable, (datagram) => {
      if (datagram.length === RECEIPT_BYTES) this.#repeater.acknowledged(datagram);
      else this.#frames.unreliable(datagram);
    }).catch(failed);
    readEach(transport.incomingUnidirectionalStreams, (large) => void this.#readFrame(large).catch(failed)).catch(failed);
    await readEach(stream.readable, (chunk) => this.#frames.reliable(chunk));
  }

  /** @param {ReadableStream<Uint8Array>} stream */
  async #readFrame(stream) {
    /** @type {Uint8Array[]} */
    const chunks = [];
    let size = 0;
    const collect = (/** @type {Uint8Array} */ chunk) => {
      size += chunk.length;
      if (size <= UNRELIABLE_BYTES_MAX) chunks.push(chunk);
    };
    // The gateway resets the stream of a frame that takes too long.
    if (await readEach(stream, collect).then(() => true, () => false)) this.#frames.unreliable(concat(...chunks));
  }

  /** @param {number} code @param {string} reason */
  #end(code, reason) {
    if (this.readyState === CLOSED) return;
    this.readyState = CLOSED;
    this.#repeater.stop();
    this.#transport.close();
    this.onclose?.({ code, reason });
  }
}

/** The results of the dials and probes so far, which decide how long the next dial waits for WebTransport. */
class History {
  #works = false;
  #silentAt = -Infinity;
  /** The dials in a row in which both transports failed, and the time of the latest with WebTransport. */
  #failures = 0;
  #failedAt = -Infinity;

  /** UDP may be blocked, so neither a probe's test nor the reconnect should wait for it. */
  get isSilent() {
    return performance.now() - this.#silentAt < SUSPICION_MS;
  }

  /** Chromium delays a handshake twice as long for each one that has failed within five minutes. */
  get isDown() {
    return this.#failures >= FAILURES_MAX && performance.now() - this.#failedAt < FAILURE_INTERVAL_MS;
  }

  /** A gateway that has just restarted may have missed the first handshake. */
  get deservesRetry() {
    return this.#works || this.#failures > 0;
  }

  suspect() {
    this.#works = false;
    this.#silentAt = performance.now();
  }

  /** Notes that the gateway has responded over UDP. */
  reached() {
    this.#failures = 0;
    this.#works = true;
    this.#silentAt = -Infinity;
  }

  fellBack() {
    this.#failures = 0;
    // A WebSocket that wins without a head start shows nothing about UDP.
    if (!this.isSilent) this.#works = false;
  }

  failed() {
    if (!this.isDown) this.#failedAt = performance.now();
    this.#failures++;
  }
}

/** Safari and all browsers on iOS stop delivering streams after about 7,000 (WebKit bug 319818). */
function isWebKit() {
  const agent = globalThis.navigator?.userAgent ?? "";
  return agent.includes("AppleWebKit/") && !/Chrom(e|ium)\//.test(agent);
}

/**
 * @typedef {object} Options
 * @property {string | ((webSocketUrl: string) => string)} url the `https://` address of the gateway's UDP port, or a
 *   function that returns it for each of the client's gateways
 * @property {string} [certificateHash] the SHA-256 hash, in hexadecimal, of a certificate that no CA has signed. It
 *   must have a P-256 key and be valid for at most 14 days
 * @property {(transport: "webtransport" | "websocket") => void} [onOpen] called for each new connection
 * @property {boolean} [allowWebKit] also use WebTransport in Safari and on iOS, where long sessions stall
 */

/**
 * Returns the value for the client's option `WebSocket`. Each connection tries WebTransport. If the browser lacks it,
 * or it fails or takes a second, the client also dials its WebSocket address, and uses the first to succeed.
 * @param {Options} options
 * @returns {typeof WebSocket}
 * @throws {TypeError} for a malformed option
 */
export function webTransport({ url, certificateHash, onOpen, allowWebKit = false }) {
  if (typeof url !== "function" && !/^https:\/\/./i.test(url)) throw new TypeError(`${url} does not begin with https://`);
  const settings = certificateHash ? { serverCertificateHashes: [{ algorithm: "sha-256", value: parseHash(certificateHash) }] } : {};
  const history = new History();

  class Socket extends Events {
    /** The sockets that are still dialling, or the one that has opened. @type {(Session | WebSocket)[]} */
    #sockets = [];
    /** @type {Session | WebSocket | undefined} */
    #open;
    /** The next step of the dial. @type {ReturnType<typeof setTimeout> | undefined} */
    #timer;
    #hasFallback = false;
    #isClosing = false;
    #isSupported = typeof globalThis.WebTransport === "function" && (allowWebKit || !isWebKit());
    #isSilent = history.isSilent;

    /** @param {string} webSocketUrl */
    constructor(webSocketUrl) {
      super();
      this.url = webSocketUrl;
      const isTried = this.#isSupported && !history.isDown;
      if (isTried) this.#dialSession(() => this.#fallBack());
      this.#after(isTried && !this.#isSilent ? HEAD_START_MS : 0, () => this.#fallBack());
    }

    get readyState() {
      return this.#open?.readyState ?? CONNECTING;
    }

    get bufferedAmount() {
      return this.#open?.bufferedAmount ?? 0;
    }

    /** @param {Bytes} bytes */
    send(bytes) {
      this.#open?.send(bytes);
    }

    /** Lets the gateway send the one-way frames of this protocol as datagrams. @param {TypeId} type */
    markUnreliable(type) {
      if (this.#open instanceof Session) this.#open.markUnreliable(type);
    }

    /** Notes that a probe has found this connection silent. */
    markSilent() {
      history.suspect();
    }

    close() {
      this.#isClosing = true;
      this.#keepOnly(this.#open);
      this.#open?.close();
    }

    /** Replaces the next step. @param {number} delayMs @param {() => void} step */
    #after(delayMs, step) {
      clearTimeout(this.#timer);
      this.#timer = setTimeout(step, delayMs);
    }

    /** @param {() => void} failed */
    #dialSession(failed) {
      const session = new Session(new WebTransport(typeof url === "function" ? url(this.url) : url, settings));
      this.#sockets.push(session);
      session.onopen = () => this.#use(session);
      session.onclose = failed;
    }

    #fallBack() {
      if (this.#hasFallback) return;
      this.#hasFallback = true;
      clearTimeout(this.#timer);
      try {
        const socket = Object.assign(new WebSocket(this.url), { binaryType: "arraybuffer" });
        this.#sockets.push(socket);
        socket.onopen = () => this.#fallbackOpened(socket);
        socket.onclose = (event) => this.#fallbackFailed(event);
      } catch (error) {
        this.#closed({ code: 1006, reason: String(error) });
      }
    }

    /** @param {WebSocket} socket */
    #fallbackOpened(socket) {
      const isRetried = this.#isSupported && history.deservesRetry;
      if (isRetried) this.#dialSession(() => this.#use(socket));
      if (isRetried && !this.#isSilent) this.#after(HEAD_START_MS, () => this.#use(socket));
      else this.#use(socket);
    }

    /** Ends the attempt, because a dead gateway is only silent over UDP. @param {{ code: number, reason: string }} event */
    #fallbackFailed(event) {
      const fail = () => (history.failed(), this.#closed(event));
      const sessions = this.#sockets.filter((it) => it instanceof Session && it.readyState === CONNECTING);
      // Without a head start, WebTransport gets its time now.
      if (this.#isSilent && sessions.length > 0) this.#after(HEAD_START_MS, fail);
      else fail();
    }

    /** @param {Session | WebSocket} socket */
    #use(socket) {
      this.#open = socket;
      if (socket instanceof Session) history.reached();
      else history.fellBack();
      this.#keepOnly(socket);
      socket.onmessage = (/** @type {{ data: unknown }} */ event) => this.onmessage?.(event);
      socket.onclose = (/** @type {{ code: number, reason: string }} */ event) => {
        // A reset shows that UDP works, and that a restart has caused any silence.
        if (socket instanceof Session && !this.#isClosing) history.reached();
        this.#closed(event);
      };
      this.onopen?.();
      onOpen?.(socket instanceof Session ? "webtransport" : "websocket");
    }

    /** @param {{ code: number, reason: string }} event */
    #closed(event) {
      this.#keepOnly(undefined);
      this.onclose?.(event);
    }

    /** Stops dialling, and closes the other sockets. @param {Session | WebSocket | undefined} kept */
    #keepOnly(kept) {
      clearTimeout(this.#timer);
      for (const socket of this.#sockets.filter((it) => it !== kept)) {
        socket.onopen = socket.onmessage = socket.onclose = null;
        if (kept && this.#isSilent && socket instanceof Session) finishHandshake(socket, history);
        else socket.close();
      }
      this.#sockets = kept ? [kept] : [];
    }
  }
  return /** @type {typeof WebSocket} */ (/** @type {unknown} */ (Socket));
}

/**
 * Gives a session that has lost a race without a head start the time to show whether UDP works, and closes it.
 * @param {Session} session @param {History} history
 */
function finishHandshake(session, history) {
  session.onopen = () => (history.reached(), session.close());
  setTimeout(() => session.close(), HEAD_START_MS);
}

/** Also accepts the colons that `openssl x509 -fingerprint` prints. @param {string} text */
function parseHash(text) {
  const digits = text.trim().replaceAll(":", "");
  if (!/^[\da-f]{64}$/i.test(digits)) throw new TypeError(`${text} is not a SHA-256 hash of 64 hexadecimal digits`);
  return Uint8Array.from({ length: 32 }, (_, at) => parseInt(digits.slice(2 * at, 2 * at + 2), 16));
}
