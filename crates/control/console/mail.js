/** The kit's mail: the dialog that sends a letter, a player's inbox, and the letters to everyone. */

import { el } from "./dom.js";
import { FieldError, acknowledgement, checkbox, confirm, field, input } from "./forms.js";
import { reasonField, required, rowsEditor } from "./forms.js";
import { t } from "./language.js";
import { live, pager } from "./live.js";
import { confirmedAction, paragraph } from "./support.js";
import { badge, card, muted, row, stack, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Letter } from "./types.js" */

const DAY_SECONDS = 86_400n;

/** @param {HTMLInputElement} control */
export function positiveInteger(control) {
  const digits = required(control).trim();
  if (/^\d{1,19}$/.test(digits) && BigInt(digits) > 0n) return BigInt(digits);
  throw new FieldError(control, t("notPositive", control.labels?.[0]?.textContent ?? ""));
}

function attachmentEditor() {
  const kind = input();
  const amount = input({ inputmode: "numeric" });
  const data = input();
  const fields = [field(t("kind"), kind), field(t("amount"), amount), field(t("gameData"), data)];
  return {
    element: el("div", { class: "pair" }, ...fields),
    read: () => ({ kind: required(kind), amount: positiveInteger(amount), data: data.value }),
  };
}

function letterEditor() {
  const subject = input();
  const body = el("textarea", { rows: "3" });
  const sender = input();
  const days = input({ inputmode: "numeric", placeholder: t("gameDefault") });
  const attachments = rowsEditor(t("attachments"), [], attachmentEditor);
  return {
    element: stack(
      field(t("subject"), subject),
      field(t("letterText"), body),
      el("div", { class: "pair" }, field(t("optional", t("sender")), sender), field(t("expiresInDays"), days)),
      attachments.element,
    ),
    read: () => ({
      subject: required(subject),
      body: body.value,
      sender: sender.value,
      seconds: days.value.trim() ? positiveInteger(days) * DAY_SECONDS : undefined,
      attachments: attachments.read(),
    }),
  };
}

/** @param {string[]} initial */
function listEditor(initial) {
  const control = el("textarea", { rows: "2", spellcheck: "false" }, initial.join("\n"));
  function read() {
    const accounts = control.value.split("\n").flatMap((line) => line.trim() || []);
    if (accounts.length === 0) throw new FieldError(control, t("required", t("recipients")));
    return { to_accounts: accounts };
  }
  return { element: field(t("recipients"), control, t("recipientsHelp")), read };
}

function everyoneEditor() {
  const later = checkbox(false);
  const warning = acknowledgement(t("everyoneWarning"), t("everyoneConfirm"));
  function read() {
    warning.check();
    return { include_later: later.checked };
  }
  return { element: stack(warning.element, field(t("includeLater"), later)), read };
}

/** @param {Page} page @param {string[] | "everyone"} to @param {() => unknown} after */
export function compose(page, to, after) {
  const recipients = to === "everyone" ? everyoneEditor() : listEditor(to);
  const letter = letterEditor();
  const reason = reasonField(false);
  const write = page.writer(to === "everyone" ? "support.mail.send_all" : "support.mail.send");
  const submit = () => write({ letter: letter.read(), ...recipients.read() }, reason.read(), t("mailSent"));
  confirm({ title: t("sendMail"), verb: t("send"), submit, after }, recipients.element, letter.element, reason.element);
}

/** @param {Letter} letter */
function stateOf({ is_claimed, is_read, attachments }) {
  const claim = attachments.length > 0 && badge(is_claimed ? "claimed" : "unclaimed");
  return row(badge(is_read ? "opened" : "unread"), claim);
}

/**
 * Returns a page of a player's inbox, or of the letters to everyone.
 * @param {Page} page
 * @param {string | undefined} account
 * @param {() => unknown} refresh
 */
export async function letters(page, account, refresh) {
  /** @type {{ letters: Letter[], next: string }} */
  const found = await page.read("support.mail.list", { account, page_token: page.parameter("after") });
  /** @param {Letter} letter */
  function recall({ id, subject }) {
    const call = { id: "support.mail.recall", args: { id, account }, target: subject, danger: true };
    return confirmedAction(page, { ...call, verb: "recall", help: account ? "recallOneHelp" : "recallHelp" }, refresh);
  }
  /** @type {[string, typeof stateOf][]} */
  const state = account ? [[t("state"), stateOf]] : [];
  const list = table(found.letters, (it) => it.id, t("noLetters"), [
    [t("subject"), (it) => el("div", {}, text(it.subject), it.body && muted(paragraph(it.body)))],
    [t("sender"), (it) => text(it.sender)],
    [t("attachments"), (it) => paragraph(it.attachments.map(({ kind, amount }) => `${amount} × ${kind}`).join("\n"))],
    [t("sent"), (it) => time(it.sent_ms)],
    [t("expires"), (it) => time(it.expires_ms)],
    ...state,
    ["", recall],
  ]);
  return [
    card(t(account ? "view.mail" : "lettersToEveryone"), null, list),
    pager(page, account ? "players" : "mail", found.next),
  ];
}

/** @param {Page} page */
export const mail = (page) => [
  live(page.signal, async (refresh) => [
    row(
      page.action("support.mail.send", t("mailToPlayers"), () => compose(page, [], refresh), "primary"),
      page.action("support.mail.send_all", t("mailToEveryone"), () => compose(page, "everyone", refresh)),
    ),
    ...(await letters(page, undefined, refresh)),
  ]),
];
