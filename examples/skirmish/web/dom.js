/** DOM helpers. Every string becomes a text node, because players choose their names. */

const SCREENS = ["login", "lobby", "waiting", "match", "result", "playback"];
/** By seat. */
const COLOURS = ["#5eead4", "#fb923c", "#a78bfa", "#f472b6", "#60a5fa", "#a3e635", "#f87171", "#fde047", "#e2e8f0", "#c8a27a"];

/** @param {number} seat */
export const colourOf = (seat) => COLOURS[seat % COLOURS.length];

/** Returns an element of index.html. @param {string} id */
export function byId(id) {
  const element = document.getElementById(id);
  if (!element) throw new Error(`index.html has no element #${id}`);
  return element;
}

/** @param {string} id */
export const inputOf = (id) => /** @type {HTMLInputElement} */ (byId(id));

/** Leaves an unchanged text alone, so that a selection survives. @param {string} id @param {unknown} value */
export function setText(id, value) {
  const element = byId(id);
  if (element.textContent !== String(value)) element.textContent = String(value);
}

/** Shows a text, or hides the element if it is empty. @param {string} id @param {string} text */
export function showText(id, text) {
  setText(id, text);
  byId(id).hidden = !text;
}

/** @param {"login" | "lobby" | "waiting" | "match" | "result" | "playback"} screen */
export function show(screen) {
  if (byId(screen).hidden) scrollTo(0, 0);
  for (const id of SCREENS) byId(id).hidden = id !== screen;
  byId("recording").hidden = screen !== "login" && screen !== "lobby";
}

/** @typedef {{ name: string, seat?: number, absence?: string, isMine: boolean, values: (number | bigint)[] }} Row */

/** @param {string} id @param {Row[]} rows */
export function setRows(id, rows) {
  const build = (/** @type {Row} */ { name, seat, absence, isMine, values }) => {
    const row = document.createElement("tr");
    const first = row.insertCell();
    if (seat !== undefined) {
      const dot = first.appendChild(Object.assign(document.createElement("span"), { className: "dot" }));
      dot.style.background = colourOf(seat);
    }
    first.appendChild(document.createElement("bdi")).textContent = name;
    for (const value of values) row.insertCell().textContent = String(value);
    row.classList.toggle("mine", isMine);
    if (absence) row.dataset.absence = absence;
    return row;
  };
  byId(id).replaceChildren(...rows.map(build));
}

/** @param {number | bigint} count @param {string} noun */
export const counted = (count, noun) => `${count} ${noun}${Number(count) === 1 ? "" : "s"}`;

/** @param {number} seconds */
export const clockText = (seconds) => `${Math.floor(seconds / 60)}:${String(Math.floor(seconds % 60)).padStart(2, "0")}`;
