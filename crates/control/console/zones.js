/** The zones of a scope, and the detail of one zone. */

import { send } from "./api.js";
import { visible } from "./code.js";
import { el } from "./dom.js";
import { confirm, field, input, reasonField, required } from "./forms.js";
import { number, t } from "./language.js";
import { POLL_MS, live } from "./live.js";
import { confirmedAction, loadPlayers, playerLink, searchForm } from "./support.js";
import { action, badge, card, facts, hint, link, mono, padded, row, table, text } from "./widgets.js";

/** @import { Key } from "./language.js" */
/** @import { Page } from "./page.js" */
/** @import { Broadcast, Zone, ZoneDetail, ZoneType } from "./types.js" */
/** @typedef {{ module: number, zone: string }} Target */

/** @param {Zone} zone */
const tickTime = ({ tick_us }) => (tick_us === null ? "–" : t("zone.milliseconds", (tick_us / 1_000).toFixed(1)));

/** @param {Key} verb @param {Target} target */
const titled = (verb, { zone }) => ({ title: t("actionTitle", t(verb), visible(zone)), verb: t(verb) });

/** @param {Page} page @param {number} module @param {string} player may be empty @param {() => unknown} after */
function sendButton(page, module, player, after) {
  return page.action("zone.send", t("zone.send"), () => {
    const account = input({ value: player });
    const zone = input();
    const reason = reasonField(false);
    const write = page.writer("zone.send");
    const submit = () => write({ module, account: required(account), zone: zone.value }, reason.read(), t("zone.sent"));
    confirm(
      { title: t("zone.send"), verb: t("zone.send"), submit, after },
      field(t("account"), account),
      field(t("zone.target"), zone, t("zone.targetHelp")),
      reason.element,
    );
  });
}

/** @param {Page} page @param {Target} target @param {() => unknown} after */
function moveButton(page, target, after) {
  return page.action("zone.move", t("zone.move"), () => {
    const host = input();
    const reason = reasonField(false);
    const write = page.writer("zone.move");
    const submit = () => write({ ...target, to: host.value.trim() }, reason.read(), t("zone.moved"));
    confirm(
      { ...titled("zone.move", target), submit, after },
      el("p", {}, t("zone.moveHelp")),
      field(t("optional", t("host")), host),
      reason.element,
    );
  });
}

/** @param {Page} page @param {Target} target @param {() => unknown} after */
function closeButton(page, target, after) {
  return page.action("zone.close", t("zone.close"), () => {
    const reason = reasonField(true, t("playerReasonHelp"));
    const write = page.writer("zone.close");
    const submit = () => write({ ...target, reason: reason.read() }, reason.read(), t("saved"));
    confirm({ ...titled("zone.close", target), submit, after }, el("p", {}, t("zone.closeHelp")), reason.element);
  });
}

/** @param {Page} page @param {() => unknown} refresh */
async function list(page, refresh) {
  const body = { arguments: { prefix: page.parameter("search") } };
  // A provider lists only the zone types that it has, but all zones of those.
  /** @type {Broadcast<ZoneType[]>} */
  const listed = await send("POST", page.path("functions", "zone.list", "broadcast"), body, { readOnly: true });
  const types = new Map(listed.replies.flatMap((it) => it.result).map((it) => [it.module, it]));
  const cards = [...types.values()].flatMap(({ type, module, zones: shown, more }) => [
    card(
      type,
      sendButton(page, module, "", refresh),
      table(shown, (it) => it.name, t("zone.none"), [
        [t("name"), (it) => link(page.href("zones", { module: String(module), zone: it.name }), text(it.name))],
        [t("state"), (it) => badge(it.state)],
        [t("view.players"), (it) => number(it.players)],
        [t("host"), (it) => mono(it.node)],
        [t("zone.tickTime"), tickTime],
        [t("build"), (it) => mono(it.build)],
      ]),
    ),
    more && hint(t("zone.more")),
  ]);
  return [...cards, ...listed.failures.map((it) => hint(mono(it.agent), " ", text(it.message)))];
}

/** @param {Page} page @param {Target} target @param {() => unknown} refresh */
async function detail(page, target, refresh) {
  /** @type {ZoneDetail} */
  const zone = await page.read("zone.show", target);
  await loadPlayers(page, zone.accounts);

  const call = { args: target, target: zone.name };
  const buttons = row(
    action(t("refresh"), refresh),
    zone.state === "running" && moveButton(page, target, refresh),
    zone.closed === null
      ? closeButton(page, target, refresh)
      : confirmedAction(page, { ...call, id: "zone.open", verb: "zone.open" }, refresh),
    confirmedAction(page, { ...call, id: "zone.reset", verb: "zone.reset", help: "zone.resetHelp", danger: true }, refresh),
    link(page.href("zones"), t("zone.all")),
  );
  const summary = facts([
    [t("state"), badge(zone.state)],
    [t("reason"), zone.closed && text(zone.closed)],
    [t("host"), mono(zone.node)],
    [t("zone.tickTime"), tickTime(zone)],
    [t("build"), mono(zone.build)],
    [t("zone.snapshotBytes"), number(zone.snapshot_bytes ?? 0)],
    [t("zone.undelivered"), number(zone.undelivered)],
    [t("zone.refusedEvents"), number(zone.refused_events)],
    [t("zone.failure"), zone.failure ?? "–"],
    [t("zone.waiting"), number(zone.waiting)],
    [t("match"), zone.state === "running" && link(page.href("matches", { id: String(zone.id) }), mono(zone.id))],
  ]);
  const players = table(zone.accounts, (it) => it, t("nothing"), [
    [t("account"), (account) => playerLink(page, { account })],
    ["", (account) => sendButton(page, target.module, account, refresh)],
  ]);
  const setAside = zone.set_aside.map((hex) => el("span", { class: "entity" }, mono(hex)));
  return [
    card(text(zone.name), buttons, padded(summary)),
    card(t("view.players"), null, players),
    setAside.length > 0 && card(t("zone.setAside"), null, padded(...setAside)),
  ];
}

/** @param {Page} page */
export function zones(page) {
  const target = { module: Number(page.parameter("module")), zone: page.parameter("zone") };
  // `zone.show` is audited, so it is not polled.
  if (target.zone) return [live(page.signal, (refresh) => detail(page, target, refresh))];
  return [searchForm(page, "zones", t("guildSearch")), live(page.signal, (refresh) => list(page, refresh), POLL_MS)];
}
