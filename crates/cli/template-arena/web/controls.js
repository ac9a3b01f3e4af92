// Turns the keyboard, the mouse and fingers into a ship's controls.
import { WIDTH } from "./movement.js";

/** @import { Point } from "./movement.js" */

export class Controls {
  /** @type {Set<string>} */
  #held = new Set();
  #pointer = { x: 0, y: 0 };

  /** @param {HTMLCanvasElement} canvas */
  constructor(canvas) {
    /** @param {PointerEvent} event */
    const point = ({ offsetX, offsetY }) => {
      const scale = WIDTH / canvas.clientWidth;
      this.#pointer = { x: offsetX * scale, y: offsetY * scale };
    };
    canvas.addEventListener("pointermove", point);
    canvas.addEventListener("pointerdown", (event) => {
      point(event);
      this.#held.add(event.pointerType);
    });
    canvas.addEventListener("keydown", (event) => {
      if (/^(Arrow|Space)/.test(event.code)) event.preventDefault();
      this.#held.add(event.code);
    });

    for (const type of /** @type {const} */ (["pointerup", "pointercancel"])) addEventListener(type, (event) => this.#held.delete(event.pointerType));
    addEventListener("keyup", (event) => this.#held.delete(event.code));
    canvas.addEventListener("blur", () => this.#held.clear());
  }

  /** A finger pulls the ship towards it, and fires. @param {Point} ship */
  read(ship) {
    const aim = Math.atan2(this.#pointer.y - ship.y, this.#pointer.x - ship.x);
    if (this.#any("touch", "pen")) return { dx: Math.round(Math.cos(aim)), dy: Math.round(Math.sin(aim)), aim, fires: true };

    const dx = this.#any("KeyD", "ArrowRight") - this.#any("KeyA", "ArrowLeft");
    const dy = this.#any("KeyS", "ArrowDown") - this.#any("KeyW", "ArrowUp");
    return { dx, dy, aim, fires: this.#any("mouse", "Space") > 0 };
  }

  /** @param {string[]} names */
  #any(...names) {
    return Number(names.some((name) => this.#held.has(name)));
  }
}
