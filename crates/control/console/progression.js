/** The cards of a player's page for the kit's quests, segments and experiments. */

import { el } from "./dom.js";
import { pages } from "./holdings.js";
import { number, t } from "./language.js";
import { badge, card, facts, failure, mono, muted, padded, progress, row, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @typedef {number | bigint | string} Integer */
/** @typedef {{ id: string, group: string, progress: Integer, goal: Integer, is_claimed: boolean, is_locked: boolean, ends_ms: Integer }} Quest */
/** @typedef {{ text: string, value: string, holds: boolean }} Condition */
/**
 * @typedef {object} Explanation
 * @property {{ name: string, value: string }[]} facts
 * @property {{ id: string, is_member: boolean, conditions: Condition[] }[]} segments
 * @property {{ id: string, version: string, variant: string | null, why: string }[]} experiments
 * @property {{ key: string, value: string, why: string }[]} settings
 */

/** @param {Quest} quest */
function stateOf(quest) {
  if (quest.is_claimed) return "claimed";
  if (quest.is_locked) return "quest_locked";
  return BigInt(quest.progress) >= BigInt(quest.goal) ? "unclaimed" : "in_progress";
}

/** @param {Quest} quest */
function progressOf(quest) {
  const done = BigInt(quest.progress);
  const goal = BigInt(quest.goal);
  return row(progress(t("progress"), done, goal), `${number(done)} / ${number(goal)}`);
}

/** @param {Page} page @param {string} account */
async function questCards(page, account) {
  /** @type {{ quests: Quest[], next: string }} */
  const { quests, next } = await page.read("quests.list", { account, page_token: page.parameter("quests") });
  const list = table(quests, (it) => it.id, t("nothing"), [
    [t("name"), (it) => text(it.id)],
    [t("quests.group"), (it) => text(it.group)],
    [t("progress"), progressOf],
    [t("state"), (it) => badge(stateOf(it))],
    [t("quests.ends"), (it) => (Number(it.ends_ms) > 0 ? time(Number(it.ends_ms)) : "–")],
  ]);
  return [card(t("quests.title"), null, list, pages(page, "players", "quests", next))];
}

/** @param {Condition} it */
const condition = (it) => row(badge(it.holds ? "met" : "not_met"), mono(it.text), muted(t("segments.actual"), " ", text(it.value)));

/** @param {Page} page @param {string} account */
async function segmentCards(page, account) {
  /** @type {Explanation} */
  const explained = await page.read("segments.explain", { account });
  const settings = table(explained.settings, (it) => it.key, t("nothing"), [
    [t("key"), (it) => mono(it.key)],
    [t("value"), (it) => mono(it.value)],
    [t("reason"), (it) => text(it.why)],
  ]);
  const experiments = table(explained.experiments, (it) => it.id, t("nothing"), [
    [t("name"), (it) => text(it.id)],
    [t("version"), (it) => mono(it.version)],
    [t("analytics.variant"), (it) => text(it.variant)],
    [t("reason"), (it) => text(it.why)],
  ]);
  const segments = table(explained.segments, (it) => it.id, t("nothing"), [
    [t("name"), (it) => text(it.id)],
    [t("state"), (it) => badge(it.is_member ? "in_segment" : "not_in_segment")],
    [t("segments.conditions"), (it) => el("div", {}, ...it.conditions.map(condition))],
  ]);
  return [
    card(t("segments.settings"), null, settings),
    card(t("segments.experiments"), null, experiments),
    card(t("segments.title"), null, padded(facts(explained.facts.map((it) => [it.name, text(it.value)]))), segments),
  ];
}

/**
 * A failure leaves the rest of the page usable, since a game's own function may have one of these IDs.
 * @param {Page} page @param {string} account
 */
export async function progression(page, account) {
  const offered = Object.entries({ "quests.list": questCards, "segments.explain": segmentCards }).filter(([id]) =>
    page.functions.some((it) => it.id === id && it.allowed && it.risk === "read"),
  );
  const cards = offered.map(([id, load]) => load(page, account).catch((error) => card(id, null, padded(failure(error)))));
  return (await Promise.all(cards)).flat();
}
