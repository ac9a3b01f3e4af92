/** The balances, unique items, open trades and store purchases of one holder of the kit's ledger. */

import { el } from "./dom.js";
import { confirm, field, input, reasonField, required } from "./forms.js";
import { number, t } from "./language.js";
import { positiveInteger } from "./mail.js";
import { confirmedAction, loadPlayers, playerLink } from "./support.js";
import { badge, card, link, mono, muted, padded, row, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Goods, Purchase, Trade } from "./types.js" */

/** @param {Page} page @param {Pick<Goods, "asset" | "item">} goods */
export const assetOf = (page, { asset, item }) =>
  item ? link(page.href("economy", { item: String(item) }), text(`${asset} #${item}`)) : text(asset);

/**
 * Returns the links to a list's other pages. Each list has a parameter of its own, since a view shows several.
 * @param {Page} page @param {string} view @param {string} name @param {string} next
 */
export function pages(page, view, name, next) {
  const to = (/** @type {string} */ token) => page.href(view, { ...Object.fromEntries(page.parameters), [name]: token });
  const links = [page.parameter(name) && link(to(""), t("firstPage")), next && link(to(next), t("nextPage"))];
  return links.some(Boolean) && padded(row(...links));
}

/** @param {Page} page @param {string} holder @param {() => unknown} after */
function grant(page, holder, after) {
  const asset = input();
  const amount = input({ inputmode: "numeric" });
  const data = input();
  const reason = reasonField();
  const write = page.writer("economy.grant");
  const submit = () =>
    write({ holder, asset: required(asset), amount: positiveInteger(amount), data: data.value }, reason.read(), t("saved"));
  confirm(
    { title: t("grantGoods"), verb: t("grantGoods"), submit, after },
    el("div", { class: "pair" }, field(t("asset"), asset), field(t("amount"), amount)),
    field(t("optional", t("gameData")), data, t("itemDataHelp")),
    reason.element,
  );
}

/** @param {Page} page @param {string} view @param {string} holder @param {() => unknown} refresh */
export async function holdings(page, view, holder, refresh) {
  if (page.refusal("economy.balances") || page.refusal("economy.items")) return [];
  /** @type {(list: string) => Promise<{ goods: Goods[], next: string }>} */
  const read = (list) => page.read(`economy.${list}`, { holder, page_token: page.parameter(list) });
  const [balances, items] = await Promise.all([read("balances"), read("items")]);
  const amounts = table(balances.goods, (it) => it.asset, t("nothing"), [
    [t("asset"), (it) => text(it.asset)],
    [t("balance"), (it) => number(it.amount)],
  ]);
  const unique = table(items.goods, (it) => it.item, t("nothing"), [
    [t("uniqueItem"), (it) => assetOf(page, it)],
    [t("gameData"), (it) => text(it.data)],
  ]);
  const history = view !== "economy" && link(page.href("economy", { holder }), t("ledgerHistory"));
  const button = !holder.startsWith("escrow:") && page.action("economy.grant", t("grantGoods"), () => grant(page, holder, refresh));
  return [
    card(t("balances"), row(history, button), amounts, pages(page, view, "balances", balances.next)),
    items.goods.length > 0 && card(t("uniqueItems"), null, unique, pages(page, view, "items", items.next)),
  ];
}

/** Returns a player's open trades, with the goods that each side has in escrow. @param {Page} page @param {string} account */
export async function trades(page, account) {
  if (page.refusal("economy.trades")) return null;
  /** @type {{ trades: Trade[] }} */
  const found = await page.read("economy.trades", { account });
  if (found.trades.length === 0) return null;
  /** @param {Trade} trade */
  const own = ({ sides }) => sides[Number(sides[1].account === account)];
  /** @param {Trade} trade */
  const other = ({ sides }) => sides[Number(sides[0].account === account)];
  await loadPlayers(page, found.trades.map((it) => other(it).account));

  /** @param {Trade["sides"][number]} side */
  function offered({ goods, is_confirmed }) {
    const lines = goods.map((it) => el("div", {}, `${number(it.amount)} × `, assetOf(page, it)));
    return el("div", {}, ...(lines.length > 0 ? lines : ["– "]), is_confirmed && badge("confirmed"));
  }
  const list = table(found.trades, (it) => it.id, "", [
    [t("tradePartner"), (it) => playerLink(page, other(it))],
    [t("ownEscrow"), (it) => offered(own(it))],
    [t("partnerEscrow"), (it) => offered(other(it))],
    [t("expires"), (it) => time(it.expires_ms)],
  ]);
  return card(t("openTrades"), link(page.href("economy", { holder: `escrow:trade/${account}` }), t("escrowHistory")), list);
}

/** @param {Page} page @param {Purchase["goods"][number]} goods */
function purchasedGoods(page, goods) {
  const refund = goods.refunded > 0 && muted(" ", t("takenBack", number(goods.taken_back), number(goods.refunded)));
  const left = goods.left_behind > 0 && muted(" ", t("leftBehind", number(goods.left_behind)));
  return el("div", {}, `${number(goods.amount)} × `, assetOf(page, goods), refund, left);
}

/** @param {Page} page @param {Purchase} purchase @param {() => unknown} refresh */
function revokeAction(page, { store, transaction }, refresh) {
  const call = { id: "economy.purchase.revoke", args: { store, transaction }, target: transaction, danger: true };
  return confirmedAction(page, { ...call, verb: "revokePurchase", help: "revokePurchaseHelp" }, refresh);
}

/** @param {Page} page @param {string} account @param {() => unknown} after */
function restore(page, account, after) {
  const store = input();
  const transaction = input();
  const reason = reasonField();
  const write = page.writer("economy.purchase.restore");
  const submit = () => write({ account, store: required(store), transaction: required(transaction) }, reason.read(), t("saved"));
  confirm(
    { title: t("restorePurchase"), verb: t("requestApproval"), danger: true, submit, after },
    el("p", {}, t("restorePurchaseHelp")),
    el("div", { class: "pair" }, field(t("storeName"), store), field(t("transactionId"), transaction)),
    reason.element,
  );
}

/** @param {Page} page @param {string} account @param {() => unknown} refresh */
export async function purchases(page, account, refresh) {
  if (page.refusal("economy.purchase.list")) return null;
  /** @type {{ purchases: Purchase[], next: string }} */
  const found = await page.read("economy.purchase.list", { account, page_token: page.parameter("purchases") });
  const list = table(found.purchases, (it) => it.id, t("nothing"), [
    [t("time"), (it) => time(it.granted_ms)],
    [t("storeTransaction"), (it) => row(text(it.store), mono(it.transaction))],
    [t("product"), (it) => row(text(it.product), it.is_sandbox && badge("sandbox"), it.is_refunded && badge("refunded"))],
    [t("goods"), (it) => el("div", {}, ...it.goods.map((goods) => purchasedGoods(page, goods)))],
    ["", (it) => it.goods.some((goods) => goods.refunded < goods.amount) && revokeAction(page, it, refresh)],
  ]);
  const button =
    page.offers("economy.purchase.restore") &&
    page.action("economy.purchase.restore", t("restorePurchase"), () => restore(page, account, refresh));
  return card(t("storePurchases"), button, list, pages(page, "players", "purchases", found.next));
}
