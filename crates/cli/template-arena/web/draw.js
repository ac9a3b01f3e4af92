// Draws the field. It knows nothing of the server.
import { HEALTH, HEIGHT, ROCKS, SHIP_RADIUS, WIDTH } from "./movement.js";

/** @typedef {{ name: string, x: number, y: number, aim: number, health: number }} Ship */
/** @typedef {{ seat: number, x: number, y: number, aim: number, length: number, at: number }} Beam */

export const COLOURS = ["#5ee0ff", "#ff8a5c", "#b6f36b", "#e58bff"];
const BEAM_MS = 220;
const BLAST_MS = 600;

export class Field {
  #pen;
  /** @type {Beam[]} */
  #beams = [];
  /** @type {{ seat: number, x: number, y: number, at: number }[]} */
  #blasts = [];

  /** @param {HTMLCanvasElement} canvas */
  constructor(canvas) {
    const scale = Math.min(devicePixelRatio, 2);
    Object.assign(canvas, { width: WIDTH * scale, height: HEIGHT * scale });
    this.#pen = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    this.#pen.scale(scale, scale);
  }

  /** @param {Omit<Beam, "at">} beam */
  addBeam(beam) {
    this.#beams.push({ ...beam, at: performance.now() });
  }

  /** @param {number} seat @param {Ship} ship */
  addBlast(seat, { x, y }) {
    this.#blasts.push({ seat, x, y, at: performance.now() });
  }

  /** @param {Map<number, Ship>} ships by seat @param {number | null} ownSeat */
  draw(ships, ownSeat) {
    const now = performance.now();
    this.#pen.clearRect(0, 0, WIDTH, HEIGHT);
    for (const rock of ROCKS) this.#drawRock(rock);

    this.#beams = this.#beams.filter((beam) => now < beam.at + BEAM_MS);
    for (const beam of this.#beams) this.#drawBeam(beam, (now - beam.at) / BEAM_MS);
    for (const [seat, ship] of ships) if (ship.health > 0) this.#drawShip(seat, ship, seat === ownSeat);

    this.#blasts = this.#blasts.filter((blast) => now < blast.at + BLAST_MS);
    for (const blast of this.#blasts) this.#drawBlast(blast, (now - blast.at) / BLAST_MS);
  }

  /** @param {{ x: number, y: number, radius: number }} rock */
  #drawRock({ x, y, radius }) {
    const shade = this.#pen.createRadialGradient(x - radius / 3, y - radius / 3, radius / 6, x, y, radius);
    shade.addColorStop(0, "#5b6496");
    shade.addColorStop(1, "#252b52");
    this.#disc(x, y, radius, shade);
    this.#disc(x + radius / 3, y + radius / 5, radius / 5, "#0003");
    this.#disc(x - radius / 4, y + radius / 2, radius / 8, "#0003");
  }

  /** @param {Beam} beam @param {number} age from 0 to 1 */
  #drawBeam({ seat, x, y, aim, length }, age) {
    const pen = this.#pen;
    pen.save();
    pen.translate(x, y);
    pen.rotate(aim);
    Object.assign(pen, { globalAlpha: 1 - age, fillStyle: COLOURS[seat] });
    pen.fillRect(0, -3, length, 6);
    this.#disc(length, 0, 6 + 14 * age, "#fff");
    pen.fillRect(0, -1, length, 2);
    pen.restore();
  }

  /** @param {number} seat @param {Ship} ship @param {boolean} isOwn */
  #drawShip(seat, { name, x, y, aim, health }, isOwn) {
    const pen = this.#pen;
    pen.save();
    pen.translate(x, y);
    this.#disc(0, 0, SHIP_RADIUS + 4, `${COLOURS[seat]}${isOwn ? "44" : "1c"}`);
    for (let point = 0; point < HEALTH; point++) {
      pen.fillStyle = point < health ? COLOURS[seat] : "#fff3";
      pen.fillRect(12 * (point - HEALTH / 2) + 1, 27, 10, 4);
    }
    Object.assign(pen, { fillStyle: "#e4e7ee", font: "13px system-ui", textAlign: "center" });
    pen.fillText(isOwn ? "You" : name, 0, -29, 140);

    pen.rotate(aim);
    pen.fillStyle = COLOURS[seat];
    pen.fill(new Path2D("M22 0 L-14 -15 L-7 0 L-14 15 Z"));
    this.#disc(3, 0, 4, "#0c0f24");
    pen.restore();
  }

  /** @param {{ seat: number, x: number, y: number }} blast @param {number} age from 0 to 1 */
  #drawBlast({ seat, x, y }, age) {
    for (let spark = 0; spark < 14; spark++) {
      const distance = (40 + 20 * (spark % 3)) * Math.sqrt(age);
      this.#disc(x + distance * Math.cos(2.4 * spark), y + distance * Math.sin(2.4 * spark), 6 * (1 - age), spark % 2 ? "#fff" : COLOURS[seat]);
    }
  }

  /** @param {number} x @param {number} y @param {number} radius @param {string | CanvasGradient} fill */
  #disc(x, y, radius, fill) {
    this.#pen.fillStyle = fill;
    this.#pen.beginPath();
    this.#pen.arc(x, y, radius, 0, 2 * Math.PI);
    this.#pen.fill();
  }
}
