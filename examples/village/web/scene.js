/** Draws a zone, with one element per sprite. Players' text is only ever inserted as text. */

/** @import { Sprite } from "./village.js" */

/** A tile's number is `STRIDE * row + column`. */
export const STRIDE = 64;
const LINES_MAX = 4;
/** The pictures of the map's symbols: those below all sprites, and those among them. @type {Record<string, string>[]} */
const [FLAT, UPRIGHT] = [
  { ",": "flowers", ":": "path", w: "path", "~": "water", _: "floor", "#": "beam", "=": "wall", o: "window", p: "plot", S: "gate", F: "gate", G: "gate" },
  { t: "tree", "*": "bush", w: "well", l: "lamp", c: "cottage", H: "cottage" },
];
/** @type {Record<string, string>} */
export const DOORS = { S: "Square", F: "Field", H: "Home", G: "Garden" };

/** @param {string} selector @param {ParentNode} [parent] */
export const find = (selector, parent = document) => /** @type {HTMLElement} */ (parent.querySelector(selector));

const world = find("#world");

export class Scene {
  /** @type {string[]} */
  #rows;
  /** By entity id. @type {Map<number, { element: HTMLElement, sprite: Sprite }>} */
  #shown = new Map();

  /** @param {string} map */
  constructor(map) {
    this.#rows = map.split("\n");
    world.replaceChildren();
    world.style.width = `${this.#rows[0].length}em`;
    world.style.height = `${this.#rows.length}em`;

    for (let tile = 0; tile < STRIDE * this.#rows.length; tile++) {
      const symbol = this.at(tile);
      const sprite = { tile, name: DOORS[symbol] ?? "", text: "" };
      if (FLAT[symbol]) paint(create(), { ...sprite, kind: FLAT[symbol] }, !sprite.name);
      if (UPRIGHT[symbol]) paint(create(), { ...sprite, kind: UPRIGHT[symbol] });
    }
  }

  /** Returns the map's symbol. @param {number} tile */
  at(tile) {
    return this.#rows[Math.floor(tile / STRIDE)]?.[tile % STRIDE] ?? " ";
  }

  /** A roof or a sign counts as its door. @param {MouseEvent} event */
  tileUnder({ target, clientX, clientY }) {
    const door = /** @type {Element} */ (target).closest(".cottage, .gate");
    if (door instanceof HTMLElement) return Number(door.dataset.tile);

    const { left, top, height } = world.getBoundingClientRect();
    const size = height / this.#rows.length;
    return STRIDE * Math.floor((clientY - top) / size) + Math.floor((clientX - left) / size);
  }

  /** @param {ReadonlyMap<number, Sprite>} sprites @param {number} seat @param {number} ownTile the predicted one */
  draw(sprites, seat, ownTile) {
    for (const [id, { element }] of this.#shown) {
      if (sprites.has(id)) continue;
      element.remove();
      this.#shown.delete(id);
    }

    for (const [id, received] of sprites) {
      const sprite = id === seat ? { ...received, tile: ownTile } : received;
      const before = this.#shown.get(id);
      if (sprite.kind === "map" || JSON.stringify(sprite) === JSON.stringify(before?.sprite)) continue;

      const element = before?.element ?? create();
      paint(element, sprite);
      element.classList.toggle("own", id === seat);
      if (sprite.text && sprite.text !== before?.sprite.text) logLine(sprite);
      this.#shown.set(id, { element, sprite });
    }

    world.style.translate = `${camera(ownTile % STRIDE, "50vw")} ${camera(Math.floor(ownTile / STRIDE), "40vh")}`;
  }
}

/** Follows the player up to the map's edge, and centres a map that fits. @param {number} tiles @param {string} reach */
function camera(tiles, reach) {
  return `clamp(min(-50%, ${reach} - 100%), ${-tiles - 0.5}em, max(-50%, -${reach}))`;
}

function create() {
  const { content } = /** @type {HTMLTemplateElement} */ (find("#sprite"));
  return world.appendChild(find("div", document.importNode(content, true)));
}

/** @param {HTMLElement} element @param {Sprite} sprite */
function paint(element, { kind, tile, name, text }, isFlat = false) {
  const row = Math.floor(tile / STRIDE);
  if (!element.classList.contains(kind)) find("use", element).setAttribute("href", `sprites.svg#${kind}`);
  element.className = kind;
  element.dataset.tile = String(tile);
  element.style.translate = `${tile % STRIDE}em ${row}em`;
  element.style.zIndex = String(isFlat ? 0 : 2 * row + Number(kind === "villager"));
  find("bdi", element).textContent = name;
  find("q", element).textContent = text;

  const hue = [...name].reduce((sum, letter) => (sum * 37 + letter.charCodeAt(0)) % 360, 0);
  if (kind === "villager") element.style.color = `hsl(${hue} 55% 50%)`;
}

/** @param {Sprite} sprite */
function logLine({ name, text }) {
  const line = document.createElement("li");
  line.append(Object.assign(document.createElement("bdi"), { textContent: name }), `: ${text}`);
  find("#lines").append(line);
  if (find("#lines").children.length > LINES_MAX) find("#lines li").remove();
}
