/** The kit's leaderboards: their list, and the page of one board with its seasons and entries. */

import { field, form, input, select, submitButton } from "./forms.js";
import { pages } from "./holdings.js";
import { dateTime, t } from "./language.js";
import { live, pager } from "./live.js";
import { confirmedAction, loadPlayers, playerLink, searchOf } from "./support.js";
import { badge, card, facts, link, padded, row, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @typedef {{ account: string, name: string, points?: number | bigint | null, is_removed_by_ban?: boolean }} Entry */
/** @typedef {{ entries: (Entry & { rank: number })[], rank_error: number, total: number, bracket: number, season: number, next: string }} Standings */
/** @typedef {{ board: string, season: number, points: number | bigint | null, is_removed: boolean, is_removed_by_ban?: boolean }} PlayerEntry */
/** @typedef {{ season: number, ends_ms: number, pays_ms: number, state: string, brackets: number, prizes: number }} Season */

/** Returns a numeric parameter. Other text is left for the provider to reject. @param {Page} page @param {string} name */
const numberOf = (page, name) => (/^\d*$/.test(page.parameter(name)) ? BigInt(page.parameter(name)) : page.parameter(name));

/** @param {Page} page */
async function boards(page) {
  /** @type {{ boards: { name: string, is_lowest_first: boolean }[] }} */
  const found = await page.read("support.board.list");
  const list = table(found.boards, (it) => it.name, t("nothing"), [
    [t("name"), (it) => link(page.href("leaderboards", { board: it.name }), text(it.name))],
    [t("boardOrder"), (it) => t(it.is_lowest_first ? "lowestFirst" : "highestFirst")],
  ]);
  return [card(null, null, list)];
}

/** @param {Page} page @param {Season[]} seasons */
function toolbar(page, seasons) {
  const search = input({ name: "search", value: page.parameter("search"), maxlength: "256" });
  /** @type {[string, string][]} */
  const starts = seasons.map((it) => [String(it.season), dateTime(it.season)]);
  const season = select([["", t("latestSeason")], ...starts], page.parameter("season"));
  const bracket = input({ type: "number", min: "1", value: page.parameter("bracket") });
  const board = page.parameter("board");
  const submit = () => page.go("leaderboards", { board, search: search.value, season: season.value, bracket: bracket.value });
  const fields = [
    field(t("entrySearch"), search),
    seasons.length > 0 && field(t("season"), season),
    seasons.some((it) => it.brackets > 0) && field(t("bracket"), bracket),
  ];
  return form(fields, [submitButton(t("search"))], submit, "toolbar");
}

/** @param {Standings} standings @param {Season} [season] */
const summary = (standings, season) =>
  facts([
    [t("rankedPlayers"), String(standings.total)],
    [t("state"), season && badge(season.state)],
    [t("seasonEnd"), season && time(season.ends_ms)],
    [t("payout"), season && time(season.pays_ms)],
    [t("prizes"), season && String(season.prizes)],
    [t("bracket"), season && standings.bracket > 0 && `${standings.bracket} / ${season.brackets}`],
  ]);

/** @param {Page} page @param {Season[]} seasons @param {() => unknown} refresh */
async function entries(page, seasons, refresh) {
  const board = page.parameter("board");
  const selection = { board, season: numberOf(page, "season"), bracket: numberOf(page, "bracket") };
  /** @type {{ standings: Standings, removed: Entry | null }} */
  const { standings, removed } = await page.read("support.board.show", { ...selection, ...searchOf(page) });
  await loadPlayers(page, [removed?.account, ...standings.entries.map((it) => it.account)]);
  const { season, rank_error, next } = standings;
  /** @param {Entry} entry @param {string} id @param {"remove" | "restoreEntry" | "resetEntry"} verb */
  function button({ account, name }, id, verb) {
    const help = /** @type {const} */ ({ remove: "removeEntryHelp", restoreEntry: undefined, resetEntry: "resetEntryHelp" })[verb];
    const args = { board, season, account };
    return confirmedAction(page, { id, args, verb, help, target: name, danger: Boolean(help) }, refresh);
  }
  /** @param {Entry} entry */
  const removedCard = (entry) =>
    card(
      t(entry.is_removed_by_ban ? "bannedEntry" : "removedEntry"),
      row(
        entry.is_removed_by_ban ? button(entry, "support.board.remove", "remove") : button(entry, "support.board.restore", "restoreEntry"),
        button(entry, "support.board.reset", "resetEntry"),
      ),
      padded(facts([[t("name"), playerLink(page, entry)], [t("points"), String(entry.points ?? "")]])),
    );
  const list = table(standings.entries, (it) => it.account, t("noScores"), [
    [t("boardRank"), (it) => (rank_error > 0 ? `${it.rank} ± ${rank_error}` : String(it.rank))],
    [t("name"), (it) => playerLink(page, it)],
    [t("points"), (it) => String(it.points)],
    ["", (it) => row(button(it, "support.board.remove", "remove"))],
  ]);
  return [
    card(text(board), null, padded(summary(standings, seasons.find((it) => it.season === season)))),
    removed ? removedCard(removed) : card(null, null, list),
    !page.parameter("search") && pager(page, "leaderboards", next),
  ];
}

/** Returns a player's entries on all boards. @param {Page} page @param {string} account */
export async function boardEntries(page, account) {
  if (page.refusal("support.board.entries")) return null;
  /** @type {{ entries: PlayerEntry[], next: string }} */
  const found = await page.read("support.board.entries", { account, page_token: page.parameter("entries") });
  /** @param {PlayerEntry} entry */
  const address = ({ board, season }) => page.href("leaderboards", { board, season: String(season || ""), search: account });
  const list = table(found.entries, (it) => `${it.season} ${it.board}`, t("noScores"), [
    [t("leaderboard"), (it) => link(address(it), text(it.board))],
    [t("season"), (it) => it.season > 0 && time(it.season)],
    [t("points"), (it) => row(String(it.points ?? "–"), it.is_removed && badge(it.is_removed_by_ban ? "banned" : "removed"))],
  ]);
  return card(t("view.leaderboards"), null, list, pages(page, "players", "entries", found.next));
}

/** @param {Page} page */
export async function leaderboards(page) {
  const board = page.parameter("board");
  if (!board) return [live(page.signal, () => boards(page))];
  /** @type {{ seasons: Season[] }} */
  const { seasons } = await page.read("support.board.seasons", { board });
  return [toolbar(page, seasons), live(page.signal, (refresh) => entries(page, seasons, refresh))];
}
