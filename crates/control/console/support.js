/** The parts that the pages for the kit's players, guilds, reports, mail and erasures share. */

import { visible } from "./code.js";
import { el } from "./dom.js";
import { confirm, field, form, input, reasonField, submitButton } from "./forms.js";
import { t } from "./language.js";
import { durationSelect, reasonAndNote } from "./players.js";
import { badge, link, text } from "./widgets.js";

/** @import { Key } from "./language.js" */
/** @import { Page } from "./page.js" */
/** @import { Child } from "./dom.js" */
/** @import { Named } from "./types.js" */

/** The limit of `support.player.summaries`. */
const SUMMARIES_MAX = 100;
/** Right-to-left writing needs these marks. Unlike overrides and embeddings, they cannot reverse letters. */
const DIRECTION_MARK = /([\u061c\u200e\u200f])/;

/**
 * Loads the names and bans of the players that a view is about to show. Without the permission, it shows neither.
 * @param {Page} page
 * @param {(string | undefined)[]} listed account IDs
 */
export async function loadPlayers(page, listed) {
  if (page.refusal("support.player.summaries")) return;
  const all = [...new Set(listed.flatMap((account) => account || []))];
  for (let at = 0; at < all.length; at += SUMMARIES_MAX) {
    /** @type {{ players: (Named & { is_banned: boolean })[] }} */
    const { players } = await page.read("support.player.summaries", { accounts: all.slice(at, at + SUMMARIES_MAX) });
    for (const player of players) page.players.set(player.account, player);
  }
}

/** Adds a badge if {@link loadPlayers} has found a ban. @param {Page} page @param {string} account @param {Child} label */
export const withBan = (page, account, label) =>
  page.players.get(account)?.is_banned ? el("span", {}, label, " ", badge("banned")) : label;

/** @param {Page} page @param {{ account: string, name?: string }} player */
export function playerLink(page, { account, name }) {
  const label = text(name || page.players.get(account)?.name || account);
  return withBan(page, account, link(page.href("players", { account }), label));
}

/** Returns untrusted text with its line breaks and its direction marks. @param {string} value */
export function paragraph(value) {
  const parts = value.split(DIRECTION_MARK).map((part, at) => (at % 2 ? part : visible(part)));
  return el("div", { class: "paragraph" }, el("bdi", {}, parts.join("") || "–"));
}

/** @param {Page} page @param {string} view @param {string} label */
export function searchForm(page, view, label) {
  const control = input({ name: "search", value: page.parameter("search"), maxlength: "256" });
  const submit = () => page.go(view, { search: control.value });
  return form([field(label, control)], [submitButton(t("search"))], submit, "toolbar");
}

/** Returns the arguments of a search function. @param {Page} page */
export const searchOf = (page) => ({ search_text: page.parameter("search"), page_token: page.parameter("after") });

/**
 * Returns a button whose dialog takes a reason and calls a function. A dangerous action requires the reason.
 * @param {Page} page
 * @param {{ id: string, args: unknown, verb: Key, target: string, help?: Key, danger?: boolean }} call
 * @param {() => unknown} after
 */
export function confirmedAction(page, { id, args, verb, target, help, danger = false }, after) {
  function open() {
    const reason = reasonField(danger);
    const write = page.writer(id);
    const submit = () => write(args, reason.read(), t("saved"));
    confirm(
      { title: t("actionTitle", t(verb), visible(target)), verb: t(verb), danger, submit, after },
      help && el("p", {}, t(help)),
      reason.element,
    );
  }
  return page.action(id, t(verb), open, danger ? "danger" : "");
}

/** @param {Page} page @param {Named} player @param {boolean} isMuted @param {() => unknown} after */
export function muteAction(page, { account, name }, isMuted, after) {
  const call = { args: { account }, target: name };
  if (isMuted) return confirmedAction(page, { ...call, id: "support.player.unmute", verb: "unmute" }, after);
  function open() {
    const reason = reasonAndNote();
    const duration = durationSelect(false);
    const write = page.writer("support.player.mute");
    const submit = () =>
      write({ account, reason: reason.forPlayer(), seconds: Number(duration.value) }, reason.forAudit(), t("saved"));
    confirm(
      { title: t("actionTitle", t("mute"), visible(name)), verb: t("mute"), danger: true, submit, after },
      el("p", {}, t("muteHelp")),
      reason.element,
      field(t("duration"), duration),
    );
  }
  return page.action("support.player.mute", t("mute"), open, "danger");
}

/** Saves JSON text as a file. @param {string} name @param {string[]} pieces */
export function download(name, pieces) {
  const href = URL.createObjectURL(new Blob(pieces, { type: "application/json" }));
  el("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60_000);
}

/** Returns the view's parameter `id` as a number. Other text is left for the provider to reject. @param {Page} page */
export const idOf = (page) =>
  /^\d+$/.test(page.parameter("id")) ? BigInt(page.parameter("id")) : page.parameter("id");
