/** The postings of the kit's ledger: a holder's history, one entry, an item's owners, and reversals. */

import { el } from "./dom.js";
import { confirm, reasonField } from "./forms.js";
import { assetOf, holdings } from "./holdings.js";
import { number, t } from "./language.js";
import { pager } from "./live.js";
import { loadPlayers, withBan } from "./support.js";
import { card, link, muted, row, table, text, time, toast } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Page } from "./page.js" */
/** @import { Posting } from "./types.js" */

/** The limit of `economy.reverse`. */
const REVERSED_MAX = 20;
/** A link from a posting opens the holder's history at most this many postings later. */
const LATER_POSTINGS = 25;

/** Returns a parameter as a number. Other text is left for the provider to reject. @param {string} value */
const integer = (value) => (/^\d+$/.test(value) ? BigInt(value) : value);

/** @param {Posting} one */
const keyOf = ({ posting }) => `${posting.server} ${posting.number} ${posting.holder}`;

/** Returns the player of a holder, which may be that player's escrow for trades. @param {string} holder */
const accountOf = (holder) => /^(?:player:|escrow:trade\/)(.*)/s.exec(holder)?.[1] ?? "";

/** @param {Page} page @param {string[]} holders */
export const loadHolders = (page, holders) => loadPlayers(page, holders.map(accountOf));

/** @param {Page} page @param {Posting[]} postings */
const loadPostings = (page, postings) =>
  loadHolders(page, postings.flatMap((it) => [it.posting.holder, it.change.counterpart]));

/**
 * Returns a holder after its player's name. The holder stays visible, because a name can imitate one.
 * @param {Page} page @param {string} holder @param {Child} [label]
 */
function named(page, holder, label = text(holder)) {
  const account = accountOf(holder);
  const name = page.players.get(account)?.name;
  return name ? el("div", {}, el("div", {}, withBan(page, account, text(name))), label) : withBan(page, account, label);
}

/** A source or sink has no history of its own. @param {Page} page @param {string} holder */
export const holderLink = (page, holder, query = {}) =>
  /^(player|guild|escrow):/.test(holder)
    ? named(page, holder, link(page.href("economy", { holder, ...query }), text(holder)))
    : text(holder);

/** @param {Page} page @param {Posting} one */
const ownerLink = (page, { posting, change }) =>
  holderLink(page, posting.holder, { after: String(posting.number + LATER_POSTINGS), entry: String(change.entry) });

/** @param {Page} page @param {Posting} one */
function entryLink(page, { posting, change }) {
  const query = { holder: posting.holder, server: String(posting.server), posting: String(posting.number) };
  const label = el(page.parameter("entry") === String(change.entry) ? "mark" : "span", {}, text(change.reason));
  return row(link(page.href("economy", query), label), change.reference && muted(text(change.reference)));
}

/** @param {Page} page @param {Posting[]} chosen newest first */
async function reverse(page, chosen) {
  const postings = [...new Map(chosen.map((it) => [it.change.entry, it.posting])).values()];
  if (postings.length === 0 || postings.length > REVERSED_MAX) return toast(t("chooseEntries", REVERSED_MAX));
  const entries = await Promise.all(postings.map((posting) => readEntry(page, posting)));
  const credits = entries.flat().filter(({ change }) => change.amount > 0);
  await loadPostings(page, credits);
  const moves = credits.map(({ posting, change }) => {
    const goods = el("strong", {}, text(`${number(change.amount)} × ${change.asset}`));
    return row(goods, named(page, posting.holder), "→", named(page, change.counterpart));
  });
  const reason = reasonField();
  const write = page.writer("economy.reverse");
  const submit = () => write({ postings }, reason.read(), t("saved"));
  confirm(
    { title: t("reverseTitle"), verb: t("requestApproval"), danger: true, submit },
    el("p", {}, t("reverseHelp")),
    ...moves,
    reason.element,
  );
}

/** @param {Page} page @param {unknown} posting @returns {Promise<Posting[]>} */
const readEntry = (page, posting) => page.read("economy.entry", posting);

/**
 * Returns a list in which the operator chooses the entries to reverse.
 * @param {Page} page @param {Child} title @param {Posting[]} postings @param {[string, (one: Posting) => Child][]} columns
 */
function reversibleList(page, title, postings, columns) {
  /** @param {Posting} one */
  const box = (one) => el("input", { type: "checkbox", "aria-label": t("entryNumbered", one.change.entry) });
  const boxes = new Map(postings.map((it) => [it, box(it)]));
  const list = table(postings, keyOf, t("noPostings"), [
    [t("time"), (it) => time(it.change.at_ms)],
    [t("ledgerEntry"), (it) => entryLink(page, it)],
    ...columns,
    ["", (it) => boxes.get(it)],
  ]);
  const chosen = () => postings.filter((it) => boxes.get(it)?.checked);
  return card(title, page.action("economy.reverse", t("reverseChosen"), () => reverse(page, chosen()), "danger"), list);
}

/** @param {Page} page @param {() => unknown} refresh */
export async function holderHistory(page, refresh) {
  const holder = page.parameter("holder");
  /** @type {{ changes: Posting["change"][], next: string }} */
  const { changes, next } = await page.read("economy.history", { holder, page_token: page.parameter("after") });
  const postings = changes.map((change) => ({ posting: { holder, server: 0, number: change.number }, change }));
  await loadHolders(page, [holder, ...changes.map((it) => it.counterpart)]);
  const account = accountOf(holder);
  const title = account ? named(page, holder, link(page.href("players", { account }), text(holder))) : text(holder);
  return [
    reversibleList(page, title, postings, [
      [t("asset"), ({ change }) => assetOf(page, change)],
      [t("amount"), ({ change }) => (change.amount > 0 ? "+" : "") + number(change.amount)],
      [t("balance"), ({ change }) => number(change.balance)],
      [t("counterpart"), ({ change }) => holderLink(page, change.counterpart, { entry: String(change.entry) })],
    ]),
    pager(page, "economy", next),
    ...(await holdings(page, "economy", holder, refresh)),
  ];
}

/** @param {Page} page */
export async function entryMoves(page) {
  const postings = await readEntry(page, {
    holder: page.parameter("holder"),
    server: integer(page.parameter("server")),
    number: integer(page.parameter("posting")),
  });
  await loadPostings(page, postings);
  // Each move is the payer's posting and then the recipient's.
  const moves = postings.flatMap((credit, at) => (at % 2 ? [{ debit: postings[at - 1], credit }] : []));
  const list = table(moves, (it) => keyOf(it.debit), "", [
    [t("time"), (it) => time(it.credit.change.at_ms)],
    [t("payer"), (it) => ownerLink(page, it.debit)],
    [t("payee"), (it) => ownerLink(page, it.credit)],
    [t("asset"), (it) => assetOf(page, it.credit.change)],
    [t("amount"), (it) => number(it.credit.change.amount)],
  ]);
  const { entry, reason, reference } = postings[0].change;
  const button = page.action("economy.reverse", t("reverseEntry"), () => reverse(page, postings), "danger");
  return [card(text(`${t("entryNumbered", entry)} · ${reason} ${reference}`), button, list)];
}

/** @param {Page} page */
export async function itemOwners(page) {
  const item = integer(page.parameter("item"));
  const cursor = /^(\d+) (\d+) (.*)/s.exec(page.parameter("after"));
  const before = cursor && { server: BigInt(cursor[1]), number: BigInt(cursor[2]), holder: cursor[3] };
  /** @type {Posting[]} */
  const steps = await page.read("economy.trace", { item, before });
  await loadPostings(page, steps);
  const oldest = steps.at(-1);
  return [
    reversibleList(page, text(t("ownersOf", `${oldest?.change.asset ?? ""} #${item}`)), steps, [
      [t("payer"), (it) => holderLink(page, it.change.counterpart)],
      [t("payee"), (it) => ownerLink(page, it)],
    ]),
    pager(page, "economy", oldest && !oldest.change.counterpart.startsWith("source:") ? keyOf(oldest) : null),
  ];
}
