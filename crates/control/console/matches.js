/** The matches of a scope, their hosts, and the detail of one match. */

import { send } from "./api.js";
import { el } from "./dom.js";
import { confirm, reasonField } from "./forms.js";
import { number, t } from "./language.js";
import { POLL_MS, live } from "./live.js";
import {
  badge,
  card,
  disclosure,
  empty,
  facts,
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
} from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Broadcast, MatchDetail, MatchHost, MatchType } from "./types.js" */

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
  const cards = types.flatMap(({ type, total, hosts, matches: shown }) => [
    card(
      type,
      muted(t("shownOf", shown.length, total)),
      table(shown, (it) => it.id, t("noMatches"), [
        [t("match"), (it) => link(page.href("matches", { id: String(it.id) }), mono(it.id))],
        [t("state"), (it) => badge(it.state)],
        [t("host"), (it) => mono(it.node)],
        [t("tick"), (it) => mono(it.tick)],
        [t("build"), (it) => mono(it.build)],
        ["", (it) => it.state === "running" && handoverButton(page, it.id, refresh)],
      ]),
    ),
    card(
      t("hostsOf", type),
      null,
      table(hosts, (it) => it.node, t("nothing"), [
        [t("host"), (it) => mono(it.node)],
        [t("state"), hostState],
        [t("build"), (it) => mono(it.build)],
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

/** @param {Page} page @param {bigint} id @param {() => unknown} refresh */
async function detail(page, id, refresh) {
  const shown = /** @type {MatchDetail} */ (await page.read("match.show", { id }));
  const { type, allocation, head, result } = shown;
  const summary = facts([
    [t("state"), badge(head?.state ?? allocation?.state ?? "ended")],
    [t("host"), head && mono(head.node)],
    [t("tick"), head && mono(head.tick)],
    [t("build"), head && mono(head.build)],
  ]);
  const buttons = row(
    head?.state === "running" && handoverButton(page, id, refresh),
    link(page.href("matches"), t("allMatches")),
  );
  return [
    card(`${type} ${id}`, buttons, padded(summary, disclosure(t("details"), json(shown)))),
    card(
      t("view.players"),
      null,
      table([...(allocation?.seats ?? result?.players ?? []).entries()], ([seat]) => seat, t("nothing"), [
        [t("seat"), ([seat]) => String(seat)],
        [t("account"), ([, { account }]) => link(page.href("players", { account }), text(account))],
      ]),
    ),
  ];
}

/** @param {Page} page */
export function matches(page) {
  const id = page.parameter("id");
  // `match.show` is audited, so it is not polled.
  if (/^\d+$/.test(id)) return [live(page.signal, (refresh) => detail(page, BigInt(id), refresh))];
  return [live(page.signal, (refresh) => list(page, refresh), POLL_MS)];
}
