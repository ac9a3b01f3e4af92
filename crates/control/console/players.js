/** Player lookup: the session, the ban and the records of one account. */

import { visible } from "./code.js";
import { el } from "./dom.js";
import { confirm, field, form, input, reasonField, required, select, submitButton } from "./forms.js";
import { stringify } from "./json.js";
import { dateTime, t } from "./language.js";
import { live } from "./live.js";
import { recordCard } from "./records.js";
import { action, badge, card, empty, facts, hint, link, mono, muted, padded, row, text } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Player } from "./types.js" */

const [HOUR, DAY] = [3_600, 86_400];
const SESSION_FIELDS = /** @type {const} */ ([
  "provider",
  "linkd",
  "client_addr",
  "app_version",
  "device",
  "role",
  "id",
  "channels",
]);

/** @param {Page} page @param {string} account @param {() => unknown} after */
function kick(page, account, after) {
  const [reason, write] = [reasonField(), page.writer("player.kick")];
  const submit = () => write({ account, reason: reason.read() }, reason.read(), t("kicked", visible(account)));
  confirm(
    { title: t("kickTitle", visible(account)), verb: t("kick"), danger: true, submit, after },
    el("p", {}, t("kickHelp")),
    reason.element,
  );
}

/** @param {Page} page @param {string} account @param {() => unknown} after */
function ban(page, account, after) {
  const [reason, write] = [reasonField(), page.writer("player.ban")];
  const days = [7, 30].map((count) => /** @type {[string, string]} */ ([String(count * DAY), t("days", count)]));
  const duration = select(
    [[String(HOUR), t("oneHour")], [String(DAY), t("oneDay")], ...days, ["", t("permanent")]],
    String(DAY),
  );
  const submit = () =>
    write(
      { account, reason: reason.read(), seconds: Number(duration.value) || undefined },
      reason.read(),
      t("banned", visible(account)),
    );
  const title = t("banTitle", visible(account));
  confirm(
    { title, verb: t("ban"), danger: true, submit, after },
    el("p", {}, t("banHelp")),
    reason.element,
    field(t("duration"), duration),
  );
}

/** @param {Page} page @param {string} account @param {() => unknown} after */
function unban(page, account, after) {
  const [reason, write] = [reasonField(false), page.writer("player.unban")];
  const submit = () => write({ account }, reason.read(), t("unbanned", visible(account)));
  confirm({ title: t("unbanTitle", visible(account)), verb: t("unban"), submit, after }, reason.element);
}

/** @param {Record<string, unknown>} session */
function sessionView(session) {
  /** @param {typeof SESSION_FIELDS[number]} name */
  const shown = (name) => {
    const value = session[name] ?? "";
    return value !== "" && mono(typeof value === "string" ? value : stringify(value));
  };
  return facts(SESSION_FIELDS.map((name) => [t(`session.${name}`), shown(name)]));
}

/** @param {Page} page @param {() => unknown} refresh */
async function profile(page, refresh) {
  const {
    account,
    session,
    ban: banned,
    records,
    unreached,
    truncated,
  } = /** @type {Player} */ (await page.read("player.lookup", { account: page.parameter("account") }));
  const buttons = row(
    action(t("refresh"), refresh),
    page.action("player.kick", t("kick"), () => kick(page, account, refresh), "danger"),
    banned
      ? page.action("player.unban", t("unban"), () => unban(page, account, refresh))
      : page.action("player.ban", t("ban"), () => ban(page, account, refresh), "danger"),
  );
  const title = el(
    "span",
    { class: "row" },
    text(account),
    badge(!session ? "offline" : session.connected === false ? "disconnected" : "online"),
    banned && badge("banned"),
  );
  const details = padded(
    session ? sessionView(session) : muted(t("noSession")),
    banned &&
      facts([
        [t("banReason"), text(banned.reason)],
        [t("bannedBy"), text(banned.by)],
        [t("bannedUntil"), banned.until_ms === null ? t("permanent") : dateTime(banned.until_ms)],
      ]),
    unreached.length > 0 && hint(t("unreached", unreached.join(", "))),
    truncated && hint(t("moreRecords")),
    page.session.audit && row(link(page.href("audit", { account }), t("auditOfPlayer"))),
  );
  const cards = records.map(({ table, key, value, omitted }) =>
    omitted
      ? card(table, link(page.href("records", { table, key }), t("open")), empty(t("omitted")))
      : recordCard(page, { table, key }, value, refresh),
  );
  return [
    card(title, buttons, details),
    ...cards,
    records.length === 0 && card(null, null, empty(t("noPlayerRecords"))),
  ];
}

/** @param {Page} page */
export function players(page) {
  const account = input({ name: "account", value: page.parameter("account") });
  const query = form(
    [field(t("account"), account)],
    [submitButton(t("lookUp"))],
    () => page.go("players", { account: account.value || required(account) }),
    "toolbar",
  );
  return [
    query,
    account.value ? live(page.signal, (refresh) => profile(page, refresh)) : card(null, null, empty(t("enterAccount"))),
  ];
}
