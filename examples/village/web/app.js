/** The login, the entry into the village, and the controls. The zone client follows each crossing by itself. */

import { connect } from "./linkstead.js";
import { guest, webStorage } from "./login.js";
import { enterZone } from "./match.js";
import { find } from "./scene.js";
import { subscribe } from "./view.js";
import { Gardens, Profiles, Wallet, World, errors, matches } from "./village.js";
import { DIRECTIONS, Walker } from "./walker.js";

const STEP_MS = 160;
/** @type {Record<string, string>} */
const HINTS = {
  square: "Tap where you want to go",
  field: "Tap a bush to gather",
  house: "Make yourself at home",
  garden: "Tap a plot to sow or gather",
};
/** By the code of the rejection. @type {Record<number, string>} */
const UNSOWN = { 5: "Something grows here already. You keep your seed.", 6: "You have no seed. Each berry has one." };

/** Each number has a guest of its own, so that one browser can be several players. */
const storage = webStorage(`village login ${new URLSearchParams(location.search).get("player") ?? 1}`);
const url = await (await fetch("gateways.json")).json();
const client = connect({ url, errors, login: guest(storage), resume: true, retryFirstLogin: true });
const tools = /** @type {HTMLFormElement} */ (find("#tools"));
/** @type {Walker} */
let walker;

client.on("closed", ({ text }) => showEnd(text));
play().catch((error) => showEnd(error.message));

async function play() {
  await client.ready();
  subscribe(client, Wallet.balances).on("change", ({ goods }) => {
    for (const asset of ["berries", "seeds", "pumpkins"]) show(`#${asset}`, `${goods.find((it) => it.asset === asset)?.amount ?? 0}`);
  });
  subscribe(client, Gardens.ripe).on("change", ({ gardens }) => find("#ripe").replaceChildren(...gardens.map(gardenButton)));
  while (/^Player\d+$/.test((await client.request(Profiles.mine, {})).name)) {
    show("#notice", "");
    await ask("#welcome", (name) => client.request(Profiles.rename, { name }));
  }

  const world = await enterZone(client, matches.Village, "square", { resume: true });
  arrive(world.visit);
  world.on("visit", arrive);
  addControls();
  void offerCrash(world);
  throw await world.ended();
}

/** @param {import("./walker.js").Visit} visit */
function arrive(visit) {
  walker = new Walker(visit);
  walker.onUnsown = (code) => flash(UNSOWN[code] ?? "The seed was not sown. Try again.");
  show("#notice", visit.reason);
  visit.on("recovering", (isRecovering) => show("#notice", isRecovering ? "Reconnecting…" : ""));

  const [kind, owner] = visit.zone.split(/[:#]/);
  tools.reset();
  tools.hidden = kind !== "house" || owner !== client.account;
  show("#hint", HINTS[kind]);
  const isOwned = kind === "house" || kind === "garden";
  show("#zone", isOwned ? `A ${kind}` : `The ${visit.zone}`);
  if (!isOwned) return;

  const profile = subscribe(client, Profiles.get, { account: owner });
  profile.on("change", ({ name }) => show("#zone", `${name}’s ${kind}`));
  void Promise.allSettled([visit.ended()]).then(() => profile.close());
}

function addControls() {
  let heldKey = "";
  addEventListener("keydown", ({ key, target }) => {
    if (!DIRECTIONS[key] || target instanceof HTMLInputElement) return;
    heldKey = key;
    walker.head(DIRECTIONS[key]);
  });
  addEventListener("keyup", ({ key }) => key === heldKey && (heldKey = ""));
  addEventListener("blur", () => (heldKey = ""));
  setInterval(() => {
    if (heldKey) walker.head(DIRECTIONS[heldKey]);
    walker.walk();
  }, STEP_MS);

  find("#world").onclick = (event) => {
    if (!walker.scene) return;
    const tile = walker.scene.tileUnder(event);
    const kind = String(new FormData(tools).get("tool"));
    if (kind !== "walk" && walker.scene.at(tile) === "_") void walker.send({ place: { tile, kind } });
    else walker.visit(tile);
  };
  find("#chat").onsubmit = async (event) => {
    event.preventDefault();
    const chat = field("#chat").value;
    field("#chat").value = "";
    if (!(await walker.send({ chat }))) field("#chat").value ||= chat;
  };
  find("#open-visit").onclick = () => ask("#visit", (name) => client.request(World.visit, { name }));
}

/** @param {import("./village.js").RipeGarden} garden */
function gardenButton({ name, ripe }) {
  const button = Object.assign(document.createElement("button"), { className: "quiet" });
  button.append(Object.assign(document.createElement("bdi"), { textContent: name }), `’s garden: ${ripe} ripe`);
  button.onclick = () =>
    client.request(World.visit, { name, toGarden: true }).then(
      () => /** @type {HTMLDialogElement} */ (find("#visit")).close(),
      (error) => show("#visit output", error.message),
    );
  return button;
}

/** Only `dev --crashable` has these routes. @param {{ visit: import("./walker.js").Visit }} world */
async function offerCrash(world) {
  find("#crash").hidden = !(await fetch("dev/hosts")).ok;
  find("#crash").onclick = async () => {
    try {
      const response = await fetch(`dev/hosts/${world.visit.matchId}`, { method: "DELETE" });
      flash(response.ok ? `${await response.text()} has crashed. Play on!` : `No crash: ${await response.text()}.`);
    } catch {
      flash("No crash: the page's provider is still restarting.");
    }
  };
}

/** Shows a line for a few seconds. @param {string} text */
function flash(text) {
  const line = Object.assign(document.createElement("li"), { textContent: text });
  find("#flashes").replaceChildren(line);
  setTimeout(() => line.remove(), 5000);
}

/** Shows a dialog until `action` accepts its text, or the player closes it. @param {string} id @param {(text: string) => Promise<unknown>} action */
function ask(id, action) {
  const dialog = open(id, "");
  find("form:last-of-type", dialog).onsubmit = (event) => {
    event.preventDefault();
    action(field(id).value).then(() => dialog.close(), (error) => show(`${id} output`, error.message));
  };
  return new Promise((resolve) => (dialog.onclose = resolve));
}

/** @param {string} cause */
function showEnd(cause) {
  open("#closed", cause).onclose = () => location.reload();
}

/** @param {string} id @param {string} text */
function open(id, text) {
  const dialog = /** @type {HTMLDialogElement} */ (find(id));
  show(`${id} output`, text);
  dialog.showModal();
  return dialog;
}

/** @param {string} id */
function field(id) {
  return /** @type {HTMLInputElement} */ (find(`${id} input`));
}

/** @param {string} selector @param {string} text */
function show(selector, text) {
  find(selector).textContent = text;
}
