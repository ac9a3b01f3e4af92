import { GameError, bot, invariant, standIn } from "linkstead";
import { ESCROW, Market, auctions, heroes, listings, raids } from "./market";

standIn("https://partner.test", ({ url }) => ({ status: url.endsWith("0") ? 404 : 200 }));

bot(async (bot) => {
  const serial = bot.random.below(2 ** 32);
  const moves: (() => Promise<unknown>)[] = [
    () => bot.request(Market.redeem, { serial }),
    () => bot.request(Market.forge),
    () => bot.request(Market.buy),
    () => bot.request(Market.brew, { serial }),
    () => bot.request(Market.bid),
    () => bot.request("Shop.buy", { offer: "bread", price: [{ asset: "coins", amount: 1 }] }),
  ];
  const raid = () => bot.request(Market.raid).then(() => bot.join(raids)).then((room) => room.input());

  await (bot.index === 0 ? raid() : moves[serial % moves.length]()).catch((error) => {
    if (!(error instanceof GameError)) throw error;
  });
});

invariant("each coupon pays a gem", async (cx) => {
  for (const { key, value } of await heroes.all(cx)) {
    const gems = await cx.transact((tx) => tx.kit.wallet.balance(key, "gems"));
    if (gems !== BigInt(value.coupons.length)) throw new Error(`${key} has ${gems} gems for ${value.coupons.length} coupons`);
  }
});

invariant("each sword exists once", async (cx) => {
  const missing = (await heroes.all(cx)).reduce((sum, { value }) => sum + value.forged - value.swords, 0);
  const listed = (await listings.all(cx)).length;
  if (missing !== listed) throw new Error(`${missing} swords should be for sale, and ${listed} are`);
});

invariant("each order brews one potion", async (cx) => {
  for (const { key, value } of await heroes.all(cx)) {
    if (new Set(value.potions).size !== value.potions.length) throw new Error(`${key} has a potion twice`);
  }
});

invariant("the escrow has the highest bid", (cx) => cx.transact((tx) => {
  const held = tx.kit.wallet.balance(ESCROW, "coins");
  if (held !== BigInt(auctions.get(tx, "crown")?.bid ?? 0)) throw new Error(`the escrow has ${held} coins`);
}));
