/** Adds latency to this page's connections, in both directions. It neither loses nor reorders frames. */

/** @import { Socket } from "./linkstead.js" */

/** Runs actions late, and in order even if the delay shrinks. It holds the actions of one delay. */
class DelayLine {
  /** @type {{ dueAt: number, action: () => void }[]} */
  #queue = [];
  #delayMs;

  /** @param {() => number} delayMs */
  constructor(delayMs) {
    this.#delayMs = delayMs;
  }

  /** @param {() => void} action */
  add(action) {
    // A hidden page gets a timer only once a second, or less.
    const delayMs = document.hidden ? 0 : this.#delayMs();
    if (delayMs === 0 && this.#queue.length === 0) return action();
    if (this.#queue.push({ dueAt: performance.now() + delayMs, action }) === 1) this.#runDue();
  }

  #runDue() {
    const queue = this.#queue;
    while (queue.length > 0 && queue[0].dueAt <= performance.now()) queue.shift()?.action();
    if (queue.length > 0) setTimeout(() => this.#runDue(), Math.ceil(queue[0].dueAt - performance.now()));
  }
}

/**
 * Wraps a socket for the client's option `socket`.
 * @param {WebSocket & { markUnreliable?: Function, markSilent?: Function }} inner webtransport.js adds the two methods
 * @param {() => number} roundTripMs returns the time to add
 * @returns {Socket}
 */
export function delayed(inner, roundTripMs) {
  const outgoing = new DelayLine(() => roundTripMs() / 2);
  const incoming = new DelayLine(() => roundTripMs() / 2);

  /** @type {Socket & Pick<typeof inner, "markUnreliable" | "markSilent">} */
  const socket = {
    url: inner.url,
    get readyState() {
      return inner.readyState;
    },
    get bufferedAmount() {
      return inner.bufferedAmount;
    },
    send: (bytes) => outgoing.add(() => inner.readyState === WebSocket.OPEN && inner.send(bytes)),
    close: () => outgoing.add(() => inner.close()),
    markUnreliable: inner.markUnreliable?.bind(inner),
    markSilent: inner.markSilent?.bind(inner),
    onopen: null,
    onmessage: null,
    onclose: null,
  };

  inner.binaryType = "arraybuffer";
  inner.onopen = (event) => socket.onopen?.(event);
  inner.onmessage = (event) => incoming.add(() => socket.onmessage?.(event));
  inner.onclose = (event) => incoming.add(() => socket.onclose?.(event));
  return socket;
}
