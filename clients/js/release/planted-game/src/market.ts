import { Empty, type Tx, action, errors, handler, match, module, once, table } from "linkstead";
import { Auction, Boss, Hero, Listing, Order, Strike } from "../generated/messages";

const Errors = errors({ SOLD_OUT: 1, REDEEMED: 2, REFUSED: 3 });

export const heroes = table(Hero, { id: 1, key: "account" });
export const listings = table(Listing, { id: 2, key: "uint64" });
export const auctions = table(Auction, { id: 3, key: "string" });
export const ESCROW = { escrow: "crown" };

export const raids = match("Raid", {
  id: 2, state: Boss, input: Strike, tickRate: 5,
  queues: { raid: { players: [1, 1] } },
}, {
  init: () => ({}),
  apply(_play, boss) {
    boss.damage += 1;
  },
  tick(play, boss) {
    boss.rage += 1;
    if (play.tick >= 10) play.finish({});
  },
  view: (boss, show) => show(0, boss),
});

function useCoupon(tx: Tx, serial: number): void {
  const hero = heroes.edit(tx, tx.account);
  if (hero.coupons.includes(serial)) throw Errors.REDEEMED;
  hero.coupons.push(serial);
}

const payCoupon = (tx: Tx): void => tx.kit.wallet.grant(tx.account, "coupon", { gems: 1 });

export const Market = module("Market", { id: 1, errors: Errors }, {
  redeem: action(Order, Empty, async (cx, { serial }) => {
    if (!(await cx.fetch(`https://partner.test/coupons/${serial}`)).ok) throw Errors.REFUSED;
    await cx.transact((tx) => (useCoupon(tx, serial), payCoupon(tx)));
  }),

  forge: handler(Empty, Empty, (tx) => {
    heroes.edit(tx, tx.account).forged += 1;
    listings.put(tx, tx.nextId(), { seller: tx.account });
  }),

  buy: action(Empty, Empty, async (cx) => {
    const [first] = await listings.scan(cx, { count: 1 });
    if (!first) throw Errors.SOLD_OUT;
    if (!(await cx.fetch("https://partner.test/fraud", { method: "POST", body: cx.account })).ok) throw Errors.REFUSED;

    await cx.transact((tx) => {
      if (!listings.remove(tx, first.key)) throw Errors.SOLD_OUT;
      heroes.edit(tx, tx.account).swords += 1;
    });
  }),

  brew: once(Order, Empty, (tx, { serial }) => {
    heroes.edit(tx, tx.account).potions.push(serial);
  }),

  bid: handler(Empty, Empty, (tx) => {
    const auction = auctions.edit(tx, "crown");
    if (auction.bidder) tx.kit.wallet.transfer(ESCROW, auction.bidder, "outbid", { coins: auction.bid });

    Object.assign(auction, { bidder: tx.account, bid: auction.bid + 1 });
    tx.kit.wallet.grant(tx.account, "loan", { coins: auction.bid + 1 });
    tx.kit.wallet.transfer(tx.account, ESCROW, "bid", { coins: auction.bid });
  }),

  raid: handler(Empty, Empty, (tx) => raids.enqueue(tx, "raid")),
});
