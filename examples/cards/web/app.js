/** The guest login, the collection and the mail. Every list is a live view, so it also recovers from a crash. */

import { Cards, Mail, Profiles, errors } from "./cards.js";
import { showDeck, showDuels } from "./duels.js";
import { connect } from "./linkstead.js";
import { guest, webStorage } from "./login.js";
import { button, create, find, follow, instantiate, notify, onClick, onSubmit, row, show } from "./page.js";
import { showProgress } from "./progress.js";
import { showShop } from "./shop.js";
import { showFriends, showGuild } from "./social.js";
import { followCards } from "./tables.js";
import { subscribe } from "./view.js";

/** @import { Card, KitLetter } from "./cards.js" */
/** @import { Cause } from "./linkstead.js" */

/** Each number has a guest of its own, so that one browser can be several players. */
const player = Number(new URLSearchParams(location.search).get("player")) || 1;
const storage = webStorage(`cards login ${player}`);
const url = await (await fetch("gateways.json")).json();
const client = connect({ url, errors, login: guest(storage), resume: true, retryFirstLogin: true });
/** The texts from the spreadsheet, by card. @type {Map<string, string>} */
let texts = new Map();

showConnection();
showCollection();
showDuels(client);
showProgress(client);
showShop(client);
showFriends(client);
showGuild(client);
follow(subscribe(client, Mail.inbox), ({ letters }) => show("#letters", ...letters.map(letterRow)));
follow(subscribe(client, Profiles.mine), ({ name }) => show("#name", name));
onSubmit("#rename", (name) => client.request(Profiles.rename, { name }));

function showConnection() {
  find("#another").setAttribute("href", `?player=${player + 1}`);
  client.on("state", ({ state }) => {
    show("#state", state === "open" ? "online" : state);
    show("#account", client.account);
    find("#state").classList.toggle("online", state === "open");
    find("main").inert = state !== "open";
  });
  client.on("closed", (cause) => {
    show("#cause", explain(cause));
    find("#closed").hidden = false;
    find("#restart").hidden = cause.gameName !== "WRONG_CREDENTIAL" && cause.kind !== "no_token";
  });
  onClick(find("#reconnect"), () => location.reload());
  onClick(find("#restart"), () => {
    storage.save("");
    location.reload();
  });
}

/** @param {Cause} cause */
function explain({ ban, gameName, name, text }) {
  if (ban) return `This account is banned: ${ban.reason}`;
  if (gameName === "WRONG_CREDENTIAL") return "The server no longer has this guest.";
  return name === "SESSION_REPLACED" ? "You are playing in another tab." : `Disconnected: ${text}`;
}

function showCollection() {
  /** The cards of the latest pack. @type {string[]} */
  let drawn = [];
  const collection = subscribe(client, Cards.collection);
  const showCards = () => show("#cards", ...(collection.value?.cards ?? []).map((card) => cardFace(card, drawn)));
  follow(collection, ({ coins, cards, packPrice, guildPrice }) => {
    show("#coins", `${coins} coins`);
    show("#owned", `${cards.filter(({ count }) => count > 0).length} of ${cards.length}`);
    show("#open", `Open a pack · ${packPrice} coins`);
    show("#found button", `Found · ${guildPrice} coins`);
    showDeck(cards);
    showCards();
  });
  followCards(client, (rows) => {
    texts = new Map(rows.map(({ name, text }) => [name, text]));
    showCards();
  });
  onClick(find("#open"), async () => {
    drawn = (await client.requestOnce(Cards.open_pack, { price: collection.value?.packPrice })).names;
    show("#odds");
    notify(`You drew ${drawn.join(", ")}.`);
    showCards();
  });
}

/** @param {Card} card @param {string[]} drawn */
function cardFace({ name, rarity, count, strength }, drawn) {
  const face = find("li", instantiate("#card"));
  face.className += ` ${name}`;
  face.title = texts.get(name) ?? "";
  face.classList.toggle("missing", count === 0);
  face.classList.toggle("drawn", drawn.includes(name));
  find("small", face).append("★".repeat(rarity));
  find("use", face).setAttribute("href", `#${name}`);
  find("strong", face).append(`${name} ${strength}`);
  find("span", face).append(`× ${count}`);
  return face;
}

/** @param {KitLetter} letter */
function letterRow({ id, subject, body, attachments, isClaimed }) {
  const reward = attachments.map(({ kind, amount }) => `${amount} ${kind}`).join(", ");
  if (!reward) return row(subject, body);
  const claim = () => client.request(Mail.claim, { id });
  return row(subject, body, isClaimed ? create("span", `Claimed ${reward}`) : button(`Claim ${reward}`, claim));
}
