/** The kit's guilds: the search, and the page of one guild with its members. */

import { visible } from "./code.js";
import { el } from "./dom.js";
import { confirm, field, input, reasonField, required } from "./forms.js";
import { t } from "./language.js";
import { live, pager } from "./live.js";
import { confirmedAction, idOf, loadPlayers, paragraph, playerLink, searchForm, searchOf } from "./support.js";
import { badge, card, facts, link, mono, padded, row, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Guild, GuildMember } from "./types.js" */

/** @param {Guild} guild */
const accessOf = ({ access }) => badge(["open", "by_application", "by_invitation"][access] ?? String(access));
/** @param {Guild} guild */
const sizeOf = (guild) => `${guild.member_count} / ${guild.members_max}`;

/** @param {Page} page */
async function results(page) {
  /** @type {{ guilds: Guild[], next: string }} */
  const found = await page.read("support.guild.search", searchOf(page));
  const list = table(found.guilds, (it) => it.id, t("noGuilds"), [
    [t("name"), (it) => link(page.href("guilds", { id: String(it.id) }), text(it.name))],
    [t("members"), sizeOf],
    [t("admission"), accessOf],
    [t("created"), (it) => time(it.created_ms)],
  ]);
  return [card(null, null, list), pager(page, "guilds", found.next)];
}

/** @param {Page} page @param {Guild} guild @param {() => unknown} after */
function edit(page, guild, after) {
  const name = input({ value: guild.name });
  const description = el("textarea", { rows: "3" }, guild.description);
  const reason = reasonField(false);
  const write = page.writer("support.guild.edit");
  const submit = () =>
    write({ id: guild.id, name: required(name), description: description.value }, reason.read(), t("saved"));
  confirm(
    { title: t("editName", visible(guild.name)), verb: t("save"), submit, after },
    field(t("name"), name),
    field(t("description"), description),
    reason.element,
  );
}

/** @param {Page} page @param {Guild} guild @param {GuildMember} member @param {() => unknown} refresh */
function memberActions(page, { id }, { account, name }, refresh) {
  const call = { args: { id, account }, target: name };
  return row(
    confirmedAction(page, { ...call, id: "support.guild.set_leader", verb: "makeLeader" }, refresh),
    confirmedAction(page, { ...call, id: "support.guild.remove_member", verb: "remove", danger: true }, refresh),
  );
}

/** @param {Page} page @param {() => unknown} refresh */
async function details(page, refresh) {
  const args = { id: idOf(page) };
  const page_token = page.parameter("after");
  /** @type {{ guild: Guild, members: GuildMember[], next: string }} */
  const { guild, members, next } = await page.read("support.guild.show", { ...args, page_token });
  await loadPlayers(page, [guild.leader, ...members.map((it) => it.account)]);
  const buttons = row(
    page.action("support.guild.edit", t("edit"), () => edit(page, guild, refresh)),
    confirmedAction(
      page,
      { id: "support.guild.disband", args, verb: "disband", target: guild.name, help: "finalHelp", danger: true },
      refresh,
    ),
  );
  const leader = members.find((it) => it.account === guild.leader) ?? { account: guild.leader, name: "" };
  const summary = facts([
    [t("guildId"), mono(guild.id)],
    [t("guildLeader"), playerLink(page, leader)],
    [t("members"), sizeOf(guild)],
    [t("admission"), accessOf(guild)],
    [t("created"), time(guild.created_ms)],
    [t("gameData"), guild.data && text(guild.data)],
  ]);
  const list = table(members, (it) => it.account, t("nothing"), [
    [t("name"), (it) => playerLink(page, it)],
    [t("rank"), (it) => (it === leader ? el("strong", {}, t("guildLeader")) : text(guild.ranks[it.rank]?.name))],
    [t("joined"), (it) => time(it.since_ms)],
    ["", (it) => it !== leader && memberActions(page, guild, it, refresh)],
  ]);
  return [
    card(text(guild.name), buttons, padded(guild.description && paragraph(guild.description), summary)),
    card(t("members"), null, list),
    pager(page, "guilds", next),
  ];
}

/** @param {Page} page */
export const guilds = (page) => [
  searchForm(page, "guilds", t("guildSearch")),
  live(page.signal, (refresh) => (page.parameter("id") ? details(page, refresh) : results(page))),
];
