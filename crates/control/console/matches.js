/** The matches of a scope, their queues and hosts, and the detail of one match. */

import { Idempotent, send } from "./api.js";
import { el } from "./dom.js";
import { confirm, reasonField, show } from "./forms.js";
import { stringify } from "./json.js";
import { number, t } from "./language.js";
import { POLL_MS, live } from "./live.js";
import {
  action,
  badge,
  card,
  disclosure,
  empty,
  facts,
  failure,
  hint,
  json,
  link,
  mono,
  muted,
  padded,
  progress,
  row,
  table,
  text,
  time,
} from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Broadcast, MatchDetail, MatchHost, MatchQueue, MatchSeat, MatchType, MatchView } from "./types.js" */

/** The latest time of a `Date`. */
const TIME_MAX_MS = 8.64e15;

/**
 * A game may have a function of its own under the same id.
 * @param {Page} page
 * @param {string} id
 */
const hasBuiltin = (page, id) => page.offers(id, true);

/** @param {Page} page @param {number | bigint} id @param {() => unknown} after */
function handoverButton(page, id, after) {
  return page.action("match.handover", t("handover"), () => {
    const [reason, write] = [reasonField(false), page.writer("match.handover")];
    const submit = () => write({ id }, reason.read(), t("handedOver", id));
    confirm(
      { title: t("handoverTitle", id), verb: t("handover"), submit, after },
      el("p", {}, t("handoverHelp")),
      reason.element,
    );
  });
}

/** @param {Page} page @param {bigint} id @param {() => unknown} after */
function endButton(page, id, after) {
  function open() {
    const reason = reasonField(true);
    const write = page.writer("match.end");
    const submit = () => write({ id }, reason.read(), t("matchEnded", id));
    confirm(
      { title: t("endMatchTitle", id), verb: t("endMatch"), danger: true, submit, after },
      el("p", {}, t("endMatchHelp")),
      reason.element,
    );
  }
  return hasBuiltin(page, "match.end") && page.action("match.end", t("endMatch"), open, "danger");
}

/** @param {MatchView} view */
const entityCount = (view) => muted(t("entitiesAt", view.entities.length, view.total, view.tick));

/** @param {MatchView} view */
const entityTable = (view) =>
  table(view.entities, (it) => it.id, t("nothing"), [
    [t("entity"), (it) => mono(it.id)],
    [t("entityFields"), (it) => el("span", { class: "entity" }, mono(stringify(it.value)))],
  ]);

/** @param {Page} page @param {bigint} id @param {number} seat */
function seatButton(page, id, seat) {
  return page.action("match.seat_view", t("showView"), () => {
    const reason = reasonField(false);
    const title = t("seatView", seat);
    /** @type {MatchView} */
    let view;
    async function submit() {
      const body = { arguments: { id, seat }, reason: reason.read() };
      view = Object(await new Idempotent().post(page.path("functions", "match.seat_view", "invoke"), body)).result;
    }
    const after = () => show(title, entityCount(view), entityTable(view));
    confirm({ title, verb: t("showView"), submit, after }, el("p", {}, t("seatViewHelp")), reason.element);
  });
}

/** @param {Page} page @param {bigint} id @param {boolean} isUnloaded */
async function spectatorCard(page, id, isUnloaded) {
  const title = t("spectatorView");
  /** @returns {Promise<MatchView>} */
  const read = () => page.read("match.entities", { id });
  // A read loads the match, and a refused one is audited, so both wait for a click.
  if (isUnloaded || page.refusal("match.entities")) {
    const open = () => read().then((view) => show(title, entityCount(view), entityTable(view)));
    return card(title, page.action("match.entities", t("showView"), open));
  }
  return read().then(
    (view) => card(title, entityCount(view), entityTable(view)),
    (error) => card(title, null, padded(failure(error))),
  );
}

/** @param {string} type @param {MatchQueue[]} queues */
function queueCard(type, queues) {
  /** @param {number | null} ms */
  const wait = (ms) => (ms === null ? "–" : t("waitSeconds", number(ms / 1_000)));
  const rows = table(queues, (it) => it.name, t("nothing"), [
    [t("queue"), (it) => mono(it.name)],
    [t("waitingPlayers"), (it) => number(it.players)],
    [t("waitingParties"), (it) => number(it.parties)],
    [t("medianWait"), (it) => wait(it.median_wait_ms)],
    [t("longestWait"), (it) => wait(it.longest_wait_ms)],
    [t("inLobbies"), (it) => number(it.lobby_players)],
  ]);
  return queues.length > 0 && card(t("queuesOf", type), null, rows);
}

/** @param {MatchType["matches"]} shown @param {number} total the number of loaded matches */
function matchCount(shown, total) {
  const unloaded = shown.filter((it) => it.state === "unloaded").length;
  return muted(t("shownOf", shown.length - unloaded, total), unloaded > 0 && t("andUnloaded", unloaded));
}

/** @param {MatchHost} host */
const hostState = (host) =>
  badge(!host.available ? "closed" : host.slow ? "slow" : host.matches >= host.capacity ? "full" : "open");

/** @param {Page} page @param {() => unknown} refresh */
async function list(page, refresh) {
  // A provider lists only the match types that it has, but all matches of those.
  /** @type {Broadcast<MatchType[]>} */
  const { replies, failures } = await send(
    "POST",
    page.path("functions", "match.list", "broadcast"),
    {},
    { readOnly: true },
  );
  const types = [...new Map(replies.flatMap((it) => it.result).map((it) => [it.type, it])).values()];
  const cards = types.flatMap(({ type, total, hosts, queues, matches: shown }) => [
    queueCard(type, queues ?? []),
    card(
      type,
      matchCount(shown, total),
      table(shown, (it) => it.id, t("noMatches"), [
        [t("match"), (it) => link(page.href("matches", { id: String(it.id) }), mono(it.zone ?? it.id))],
        [t("state"), (it) => badge(it.state)],
        [t("host"), (it) => mono(it.node)],
        [t("tick"), (it) => mono(it.tick)],
        [t("build"), buildOf],
        ["", (it) => it.state === "running" && handoverButton(page, it.id, refresh)],
      ]),
    ),
    card(
      t("hostsOf", type),
      null,
      table(hosts, (it) => it.node, t("nothing"), [
        [t("host"), (it) => mono(it.node)],
        [t("state"), hostState],
        [t("build"), buildOf],
        [
          t("capacity"),
          (it) =>
            row(progress(t("capacity"), it.matches, it.capacity), `${number(it.matches)} / ${number(it.capacity)}`),
        ],
      ]),
    ),
  ]);
  const none = types.length + failures.length === 0 && card(null, null, empty(t("noMatchTypes")));
  return [...cards, none, ...failures.map((it) => hint(mono(it.agent), " ", text(it.message)))];
}

/** @param {MatchDetail} shown */
const seatsOf = ({ allocation, result }) => allocation?.seats ?? result?.players ?? [];

/** @param {MatchDetail} shown */
const hasViews = ({ head }) => head?.state === "running" || head?.state === "unloaded";

/** @param {MatchDetail} shown */
function matchFacts(shown) {
  const { allocation, head, result } = shown;
  const winners = (result?.winners ?? []).map((seat) => text(seatsOf(shown)[seat]?.account || `${t("seat")} ${seat}`));
  const wakeMs = Number(head?.wake_ms ?? Infinity);
  return facts([
    [t("state"), badge(head?.state ?? allocation?.state ?? "ended")],
    [t("winner"), winners.length > 0 && row(...winners)],
    [t("abortCause"), result?.aborted && text(result.aborted)],
    [t("host"), head && mono(head.node)],
    [t("tick"), head && mono(head.tick)],
    [t("build"), head && buildOf(head)],
    [t("migratedFrom"), head?.migration && mono(head.migration.from)],
    [t("queue"), allocation?.queue && mono(allocation.queue)],
    [t("nextDeadline"), wakeMs <= TIME_MAX_MS && time(wakeMs)],
  ]);
}

/** @param {Page} page @param {bigint} id @param {MatchDetail} shown */
function seatTable(page, id, shown) {
  const seats = seatsOf(shown);
  /** @param {MatchSeat} seat */
  const player = ({ account, bot }) =>
    row(
      bot ? badge("bot") : account ? link(page.href("players", { account }), text(account)) : "–",
      !shown.result && shown.allocation?.turn.includes(account) && badge("to_move"),
    );
  /** @type {[string, (seat: number) => import("./dom.js").Child][]} */
  const columns = [
    [t("seat"), String],
    [t("account"), (seat) => player(seats[seat])],
  ];
  if (seats.some((it) => it.team !== seats[0].team)) columns.push([t("team"), (seat) => mono(seats[seat].team)]);
  if (hasViews(shown) && hasBuiltin(page, "match.seat_view")) columns.push(["", (seat) => seatButton(page, id, seat)]);
  return table([...seats.keys()], (seat) => seat, t("nothing"), columns);
}

/** @param {Page} page @param {bigint} id @param {() => unknown} refresh */
async function detail(page, id, refresh) {
  const shown = /** @type {MatchDetail} */ (await page.read("match.show", { id }));
  const { type, head, result } = shown;
  const buttons = row(
    action(t("refreshMatch"), refresh),
    head?.state === "running" && handoverButton(page, id, refresh),
    head && !head.zone && !result && endButton(page, id, refresh),
    link(page.href("matches"), t("allMatches")),
  );
  return [
    card(`${type} ${id}`, buttons, padded(matchFacts(shown), disclosure(t("details"), json(shown)))),
    card(t("view.players"), null, seatTable(page, id, shown)),
    Boolean(result?.summary) && card(t("matchSummary"), null, padded(json(result?.summary))),
    hasViews(shown) && hasBuiltin(page, "match.entities") && (await spectatorCard(page, id, head?.state === "unloaded")),
  ];
}

/** @param {Page} page */
export function matches(page) {
  const id = page.parameter("id");
  // `match.show` is audited, so it is not polled.
  if (/^\d+$/.test(id)) return [live(page.signal, (refresh) => detail(page, BigInt(id), refresh))];
  return [live(page.signal, (refresh) => list(page, refresh), POLL_MS)];
}

/** All scripts have the same build, whose name would tell their team nothing. @param {{ build: string }} owner */
function buildOf({ build }) {
  return mono(/^script-(room-)?\d+$/.test(build) ? "TypeScript" : build);
}
