/** The record browser, and the card of one record with its editor and history. */

import { code } from "./code.js";
import { el } from "./dom.js";
import { checkbox, confirm, field, form, input, reasonField, required, select, show, submitButton } from "./forms.js";
import { tableJobs } from "./jobs.js";
import { keyText, stringify } from "./json.js";
import { t } from "./language.js";
import { live, pager } from "./live.js";
import { jsonEditor } from "./schema.js";
import {
  action,
  card,
  empty,
  hint,
  json,
  link,
  mono,
  muted,
  padded,
  row,
  stack,
  table,
  text,
  time,
} from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Change, Stored, Table } from "./types.js" */
/** @typedef {{ table: string, key: string }} Address */

const PAGE_RECORDS = 25;
/** The changes that the history dialog shows, counted from the newest. */
const CHANGES_MAX = 200;

/** @param {Page} page @param {Address} address */
const valueOf = async (page, address) => /** @type {Stored} */ (await page.read("record.get", address)).value;

/** @param {Page} page @param {Address} address @param {() => unknown} after */
async function edit(page, address, after) {
  let original = await valueOf(page, address);
  const [value, reason, write] = [
    jsonEditor(t("asJson", t("value")), original ?? {}, t("editHelp")),
    reasonField(),
    page.writer("record.set"),
  ];
  const conflict = stack();
  async function submit() {
    const args = { ...address, value: stringify(value.read()), reason: reason.read() };
    // The player may have played on while the dialog was open, and the write replaces the whole record.
    const [before, current] = [original, await valueOf(page, address)];
    original = current;
    if (stringify(current) !== stringify(before)) {
      conflict.replaceChildren(el("strong", {}, t("currentValue")), json(current));
      throw new Error(t("recordChanged"));
    }
    await write(args, args.reason, t("recordSaved"));
  }
  confirm(
    { title: t("editTitle", address.table, address.key), verb: t("save"), submit, after },
    value.element,
    conflict,
    reason.element,
  );
}

/** @param {Page} page @param {Address} address @param {() => unknown} after */
function remove(page, address, after) {
  const [reason, write] = [reasonField(), page.writer("record.delete")];
  const submit = () => write({ ...address, reason: reason.read() }, reason.read(), t("recordDeleted"));
  const title = t("deleteTitle", `${address.table} ${address.key}`);
  confirm(
    { title, verb: t("delete"), danger: true, submit, after },
    el("p", {}, t("deleteRecordHelp")),
    reason.element,
  );
}

/** @param {Page} page @param {Address} address */
function history(page, address) {
  /** @type {Change[]} */
  let changes = [];
  /** @type {string | undefined} */
  let after;
  const region = live(page.signal, async (more) => {
    /** @type {{ changes: Change[], complete: boolean, next: string | null }} */
    const reply = await page.read("record.history", { ...address, after });
    const all = new Map([...changes, ...reply.changes].map((it) => [it.position, it]));
    changes = [...all.values()].sort((a, b) => (a.position < b.position ? 1 : -1)).slice(0, CHANGES_MAX);
    after = reply.next ?? after;
    return [
      !reply.complete && hint(t("historyPartial")),
      reply.next && row(muted(t("historyUnfinished")), action(t("searchOn"), more)),
      table(changes, (it) => it.position, t("noChanges"), [
        [t("time"), (it) => time(Date.parse(it.time))],
        [
          t("changedBy"),
          (it) =>
            el(
              "div",
              {},
              text(it.operator ?? it.account),
              el("p", { class: "comment" }, text(it.reason ?? it.handler)),
            ),
        ],
        [t("value"), (it) => (it.value === null ? muted(t(it.omitted ? "omitted" : "deleted")) : json(it.value))],
      ]),
      changes.length === CHANGES_MAX && muted(t("newestOnly", CHANGES_MAX)),
    ];
  });
  region.classList.add("wide");
  show(t("historyTitle", address.table, address.key), region);
}

/** @param {Page} page @param {Address} address @param {unknown} value @param {() => unknown} refresh */
export function recordCard(page, address, value, refresh, writable = true) {
  const buttons = row(
    page.action("record.history", t("history"), () => history(page, address)),
    writable && page.action("record.set", t(value === null ? "create" : "edit"), () => edit(page, address, refresh)),
    writable &&
      value !== null &&
      page.action("record.delete", t("delete"), () => remove(page, address, refresh), "danger"),
  );
  const title = el("span", {}, address.table, " ", muted(mono(address.key)));
  return card(title, buttons, value === null ? empty(t("noRecord")) : padded(json(value)));
}

/** @param {Page} page @param {Table} chosen */
async function scan(page, { name, durability }) {
  if (durability === "memory") return [hint(t("memoryTable"))];
  const [prefix, after] = ["prefix", "after"].map((it) => page.parameter(it) || undefined);
  /** @type {{ records: Stored[], next: string | null }} */
  const { records: rows, next } = await page.read("record.scan", { table: name, prefix, after, count: PAGE_RECORDS });
  return [
    card(
      null,
      null,
      table(rows, (it) => keyText(it.key), t("noRecords"), [
        [t("key"), (it) => link(page.href("records", { table: name, key: keyText(it.key) }), mono(keyText(it.key)))],
        [
          t("value"),
          (it) =>
            el(
              "div",
              { class: "preview" },
              it.omitted ? muted(t("omitted")) : code(stringify(it.value), t("truncated")),
            ),
        ],
      ]),
    ),
    pager(page, "records", next),
  ];
}

/** @param {Page} page @param {Table | undefined} chosen */
function internalToggle(page, chosen) {
  const control = Object.assign(checkbox(page.parameter("internal") !== ""), { name: "internal" });
  const table = chosen?.internal ? "" : chosen?.name;
  control.addEventListener("change", () => page.go("records", { internal: control.checked, table }));
  return field(t("showInternal"), control);
}

/** @param {Page} page */
export async function records(page) {
  const all = /** @type {Table[]} */ (await page.read("record.tables"));
  const internal = page.parameter("internal");
  const tables = all
    .filter((it) => internal || !it.internal || it.name === page.parameter("table"))
    .toSorted((a, b) => Number(a.internal) - Number(b.internal));
  const chosen = page.parameter("table") ? tables.find((it) => it.name === page.parameter("table")) : tables[0];
  const toggle = internalToggle(page, chosen);
  const jobs = () => !page.refusal("provider.status") && tableJobs(page, tables);
  if (tables.length === 0) return [all.length > 0 && toggle, card(null, null, empty(t("noTables"))), jobs()];
  const names = select(
    tables.map((it) => [it.name, it.name]),
    chosen?.name,
    { name: "table" },
  );
  names.addEventListener("change", () => page.go("records", { internal, table: names.value }));
  const key = input({
    name: "key",
    value: page.parameter("key") || page.parameter("prefix"),
    placeholder: chosen?.key ?? "",
  });
  const list = action(t("listByPrefix"), () => page.go("records", { internal, table: names.value, prefix: key.value }));
  const open = () => page.go("records", { internal, table: names.value, key: required(key) });
  const query = form(
    [field(t("table"), names), field(t("keyOrPrefix"), key)],
    [submitButton(t("open")), list, toggle],
    open,
    "toolbar",
  );
  if (!chosen) return [query, hint(t("unknownTable", page.parameter("table")))];
  const address = { table: chosen.name, key: page.parameter("key") };
  const result = live(page.signal, async (refresh) =>
    address.key
      ? [recordCard(page, address, await valueOf(page, address), refresh, !chosen.internal)]
      : scan(page, chosen),
  );
  return [query, chosen.internal && hint(t("internalTable")), result, !address.key && jobs()];
}
