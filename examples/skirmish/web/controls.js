/** Keyboard, mouse and touch, reduced to a direction, a target and a trigger. */

import { byId } from "./dom.js";

/** @import { Point } from "./scene.js" */

/** By position on the keyboard, so that they work with every layout. @type {Record<string, [number, number]>} */
const KEYS = {
  ...{ KeyW: [0, -1], KeyA: [-1, 0], KeyS: [0, 1], KeyD: [1, 0] },
  ...{ ArrowUp: [0, -1], ArrowLeft: [-1, 0], ArrowDown: [0, 1], ArrowRight: [1, 0] },
};
/** The knob's range, and the distance from which it counts, in pixels. */
const [STICK_RANGE, STICK_THRESHOLD] = [40, 14];
const RELEASES = /** @type {const} */ (["pointerup", "pointercancel"]);

export class Controls {
  /** @type {Set<string>} */
  #keys = new Set();
  #stick = { x: 0, y: 0 };
  /** The direction of the second stick, while it is tilted. @type {Point | null} */
  aim = null;
  /** The last direction other than standing still. */
  heading = { x: 1, y: 0 };
  /** The pointer, as fractions of the canvas; null until it has been there. @type {Point | null} */
  target = null;
  #isPressed = false;

  /** @param {AbortSignal} signal removes the listeners @param {() => void} changed */
  constructor(signal, changed) {
    /** @type {<K extends keyof HTMLElementEventMap>(on: EventTarget, name: K, handle: (event: HTMLElementEventMap[K]) => void) => void} */
    const listen = (on, name, handle) =>
      on.addEventListener(name, (event) => (handle(/** @type {never} */ (event)), changed()), { signal });
    listen(window, "keydown", (event) => {
      const isForInput = event.target instanceof HTMLInputElement && !event.code.startsWith("Key");
      const isForButton = event.target instanceof HTMLButtonElement && event.code === "Space";
      const isOurs = (Object.hasOwn(KEYS, event.code) || event.code === "Space") && !isForInput && !isForButton;
      if (!isOurs || event.ctrlKey || event.metaKey || event.altKey) return;
      event.preventDefault();
      this.#keys.add(event.code);
    });
    listen(window, "keyup", (event) => this.#keys.delete(event.code));
    // A window without the focus gets no keyup.
    listen(window, "blur", () => this.#keys.clear());

    const canvas = byId("canvas");
    listen(canvas, "pointermove", (event) => this.#point(canvas, event));
    listen(canvas, "pointerdown", (event) => {
      this.#point(canvas, event);
      this.#isPressed = event.button === 0;
      canvas.setPointerCapture(event.pointerId);
    });
    for (const name of RELEASES) listen(canvas, name, () => (this.#isPressed = false));

    /** @param {HTMLElement} stick @param {(offset: Point) => void} tilted */
    const follow = (stick, tilted) => {
      listen(stick, "pointerdown", (event) => {
        stick.setPointerCapture(event.pointerId);
        tilted(tilt(stick, event));
      });
      listen(stick, "pointermove", (event) => stick.hasPointerCapture(event.pointerId) && tilted(tilt(stick, event)));
      for (const name of RELEASES) listen(stick, name, () => tilted(tilt(stick, null)));
      tilt(stick, null);
    };
    const step = (/** @type {number} */ part) => (Math.abs(part) > STICK_THRESHOLD ? Math.sign(part) : 0);
    follow(byId("stick"), ({ x, y }) => (this.#stick = { x: step(x), y: step(y) }));
    follow(byId("trigger"), (offset) => {
      this.aim = Math.hypot(offset.x, offset.y) > STICK_THRESHOLD ? offset : null;
      this.target = null;
    });
  }

  get isFiring() {
    return this.#isPressed || this.aim !== null || this.#keys.has("Space");
  }

  /** Returns the `Direction` of skirmish.proto. */
  direction() {
    let { x, y } = this.#stick;
    for (const [dx, dy] of [...this.#keys].map((key) => KEYS[key] ?? [0, 0])) [x, y] = [x + dx, y + dy];
    if (x || y) this.heading = { x: Math.sign(x), y: Math.sign(y) };
    return 5 + Math.sign(x) + 3 * Math.sign(y);
  }

  /** @param {HTMLElement} canvas @param {PointerEvent} event */
  #point(canvas, { clientX, clientY }) {
    const { left, top, width, height } = canvas.getBoundingClientRect();
    this.target = { x: (clientX - left) / width, y: (clientY - top) / height };
  }
}

/** Moves a stick's knob, and returns its offset. @param {HTMLElement} stick @param {PointerEvent | null} event null releases it */
function tilt(stick, event) {
  const { left, top, width, height } = stick.getBoundingClientRect();
  const [x, y] = event ? [event.clientX - left - width / 2, event.clientY - top - height / 2] : [0, 0];
  const scale = Math.min(1, STICK_RANGE / Math.hypot(x, y));
  byId(`${stick.id}-knob`).style.translate = `${x * scale}px ${y * scale}px`;
  return { x: x * scale, y: y * scale };
}
