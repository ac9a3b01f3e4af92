/** The Players view of a game with the kit: the search, and the page of one player. */

import { visible } from "./code.js";
import { el } from "./dom.js";
import { checkbox, confirm, field, input, reasonField, required } from "./forms.js";
import { holdings, purchases, trades } from "./holdings.js";
import { dateTime, t } from "./language.js";
import { boardEntries } from "./leaderboards.js";
import { live, pager } from "./live.js";
import { compose, letters } from "./mail.js";
import { banActions, banFacts, lookup, lookupCards } from "./players.js";
import { progression } from "./progression.js";
import { confirmedAction, download, loadPlayers, muteAction, playerLink, searchForm, searchOf } from "./support.js";
import { action, badge, card, facts, hint, link, mono, muted, padded, row, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Access, Profile, ProfileSummary } from "./types.js" */

/** @param {ProfileSummary} player */
const presence = (player) => badge(player.is_being_erased ? "erasing" : player.is_online ? "online" : "offline");

/** @param {Page} page */
async function results(page) {
  /** @type {{ players: ProfileSummary[], next: string }} */
  const { players, next } = await page.read("support.player.search", searchOf(page));
  await loadPlayers(page, players.map((it) => it.account));
  const list = table(players, (it) => it.account, t("noPlayers"), [
    [t("name"), (it) => row(playerLink(page, it), it.former_name && muted(t("formerly"), " ", text(it.former_name)))],
    [t("accountId"), (it) => mono(it.account)],
    [t("state"), presence],
    [t("lastSeen"), (it) => it.seen_ms > 0 && time(it.seen_ms)],
    [t("created"), (it) => it.created_ms > 0 && time(it.created_ms)],
  ]);
  // An account that has not logged in since the game adopted the kit has no profile.
  const account = players.length === 0 && page.parameter("search");
  return [
    card(null, null, list),
    account && row(link(page.href("players", { account }), t("openAsAccount"))),
    pager(page, "players", next),
  ];
}

/** @param {Page} page @param {Profile} player @param {() => unknown} after */
function rename(page, { account, name, is_name_locked }, after) {
  const control = input({ value: name });
  const lock = checkbox(Boolean(is_name_locked));
  const reason = reasonField(false);
  const write = page.writer("support.player.rename");
  const submit = () => write({ account, name: required(control), lock: lock.checked || undefined }, reason.read(), t("saved"));
  confirm(
    { title: t("actionTitle", t("rename"), visible(name)), verb: t("rename"), submit, after },
    field(t("name"), control),
    page.offers("support.player.unlock_name") && field(t("lockName"), lock, t("lockNameHelp")),
    reason.element,
  );
}

/** @param {Page} page @param {string} account */
async function exportData(page, account) {
  const pieces = [];
  let page_token = "";
  do {
    /** @type {{ json: string, next: string }} */
    const piece = await page.read("support.player.export", { account, page_token });
    pieces.push(piece.json);
    page_token = piece.next;
  } while (page_token);
  download(`player-${account}.json`, pieces);
}

/** @param {Page} page @param {Profile} player @param {() => unknown} refresh */
function erasureActions(page, { account, name, erasure_ms }, refresh) {
  const call = { args: { account }, target: name };
  /** @type {Parameters<typeof confirmedAction>[1][]} */
  const calls = erasure_ms
    ? [
        { ...call, id: "support.erasure.cancel", verb: "cancelErasure" },
        { ...call, id: "support.erasure.now", verb: "eraseNow", help: "finalHelp", danger: true },
      ]
    : [{ ...call, id: "support.erasure.request", verb: "erase", help: "eraseHelp", danger: true }];
  return calls.map((it) => confirmedAction(page, it, refresh));
}

/** @param {Page} page @param {Profile} player @param {() => unknown} refresh */
function profileCard(page, player, refresh) {
  const { account, name, ban, mute, guild, matches } = player;
  const badges = [presence(player), mute && badge("muted"), ban && badge("banned"), player.is_name_locked && badge("name_locked")];
  const title = el("span", { class: "row" }, text(name), ...badges);
  const buttons = row(
    action(t("refresh"), refresh),
    page.action("support.player.rename", t("rename"), () => rename(page, player, refresh)),
    player.is_name_locked &&
      confirmedAction(page, { id: "support.player.unlock_name", args: { account }, verb: "unlockName", target: name }, refresh),
    page.offers("support.mail.send") &&
      page.action("support.mail.send", t("sendMail"), () => compose(page, [account], refresh)),
    page.action("support.player.export", t("exportData"), () => exportData(page, account)),
    page.offers("support.player.mute") && muteAction(page, player, Boolean(mute), refresh),
    ...banActions(page, { account, ban, isKnown: true }, refresh),
    ...erasureActions(page, player, refresh),
  );
  const seats = matches.map(({ type, id }) => link(page.href("matches", { id: String(id) }), text(`${type} ${id}`)));
  const formerNames = (player.former_names ?? []).map((it) => row(text(it.name), muted(t("untilTime", dateTime(it.until_ms)))));
  const details = padded(
    player.erasure_ms > 0 && hint(t("erasurePending", dateTime(player.erasure_ms))),
    facts([
      [t("accountId"), mono(account)],
      [t("created"), time(player.created_ms)],
      [t("lastSeen"), player.seen_ms > 0 && time(player.seen_ms)],
      [t("session.app_version"), player.access && mono(player.access.logins.at(-1)?.client_version)],
      [t("guild"), guild && link(page.href("guilds", { id: String(guild.id) }), text(guild.name))],
      [t("currentMatch"), seats.length > 0 ? row(...seats) : "–"],
      [t("formerNames"), formerNames.length > 0 && el("div", {}, ...formerNames)],
      [t("gameData"), player.data && text(player.data)],
    ]),
    mute &&
      facts([
        [t("muteReason"), text(mute.reason)],
        [t("mutedUntil"), time(Number(mute.until_ms))],
      ]),
    ban && banFacts(ban),
    page.session.audit && row(link(page.href("audit", { account }), t("auditOfPlayer"))),
  );
  return card(title, buttons, details);
}

/** @param {Access} access */
function loginsCard({ identities, devices, logins }) {
  const linked = identities.map((it) =>
    row(mono(it.method), it.subject && text(it.subject), it.is_verified && badge("verified")),
  );
  const used = devices.map((it) => row(mono(it.method), it.label && text(it.label), time(it.used_ms)));
  const summary = facts([
    [t("identities"), linked.length > 0 ? el("div", {}, ...linked) : "–"],
    [t("devices"), used.length > 0 ? el("div", {}, ...used) : "–"],
  ]);
  const list = table(logins.toReversed(), (it) => it.at_ms, t("nothing"), [
    [t("time"), (it) => time(it.at_ms)],
    [t("loginMethod"), (it) => mono(it.method)],
    [t("session.client_addr"), (it) => mono(it.address)],
    [t("session.app_version"), (it) => mono(it.client_version)],
  ]);
  return card(t("logins"), null, padded(summary), list);
}

/** @param {Page} page @param {() => unknown} refresh */
async function details(page, refresh) {
  const account = page.parameter("account");
  const mayLookUp = !page.refusal("player.lookup");
  /** @type {Profile | null} */
  const player = await page.read("support.player.show", { account });
  if (!player) return [hint(t("noProfile")), ...(mayLookUp ? await lookup(page, refresh) : [])];
  if (player.is_being_erased) return [hint(t("beingErased")), row(action(t("refresh"), refresh))];
  return [
    profileCard(page, player, refresh),
    ...(await holdings(page, "players", `player:${account}`, refresh)),
    await trades(page, account),
    await purchases(page, account, refresh),
    await boardEntries(page, account),
    ...(await progression(page, account)),
    player.access && loginsCard(player.access),
    ...(page.refusal("support.mail.list") ? [] : await letters(page, account, refresh)),
    ...(mayLookUp ? await lookupCards(page, refresh) : []),
  ];
}

/** @param {Page} page */
export const profiles = (page) => [
  searchForm(page, "players", t("playerSearch")),
  live(page.signal, (refresh) => (page.parameter("account") ? details(page, refresh) : results(page))),
];
