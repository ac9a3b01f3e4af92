// @ts-check
/**
 * Plants six bugs in planted-game, one at a time. `simulate` must find each within 20 seeds, with its default flags.
 * With LINKSTEAD_TEST_SEEDS, the search starts at seed 0 and the correct game runs 20 seeds.
 */

import assert from "node:assert/strict";
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { before, it } from "node:test";

import { root } from "../browser/cluster.js";
import { newProject } from "./typescript-project.js";

const IS_FULL = process.env.LINKSTEAD_TEST_SEEDS !== undefined;

/** `seed` is the first one that fails. @type {{ name: string, seed: number, edits: [string, string][], report: RegExp }[]} */
const BUGS = [
  {
    name: "a split grant",
    seed: 1,
    edits: [["(useCoupon(tx, serial), payCoupon(tx)));", "useCoupon(tx, serial));\n    await cx.transact(payCoupon);"]],
    report: /"each coupon pays a gem"[^]*of hero were last written: .*by Market\./,
  },
  {
    name: "a global",
    seed: 0,
    edits: [["const Errors", "let lastId = 0;\nconst Errors"], ["tx.nextId()", "++lastId"]],
    report: /"each sword exists once"/,
  },
  {
    name: "check and then act",
    seed: 1,
    edits: [["if (!listings.remove(tx, first.key)) throw Errors.SOLD_OUT;", "listings.remove(tx, first.key);"]],
    report: /"each sword exists once"[^]*by Market\.buy/,
  },
  {
    name: "a missing once",
    seed: 2,
    edits: [["brew: once(", "brew: handler("]],
    report: /"each order brews one potion"/,
  },
  {
    name: "an error in escrow",
    seed: 0,
    edits: [["if (auction.bidder) ", "if (auction.bidder && auction.bidder !== tx.account) "]],
    report: /"the escrow has the highest bid"[^]*of auction were last written: 1 by Market\.bid/,
  },
  {
    name: "a global in a tick",
    seed: 0,
    edits: [["const Errors", "let rage = 0;\nconst Errors"], ["boss.rage += 1;", "boss.rage = ++rage;"]],
    report: /depends on a global variable.*src\/market.ts/,
  },
];

const { game, run, prepare } = newProject();

before(() => {
  for (const name of ["src", "design", "test"]) rmSync(join(game, name), { recursive: true });
  cpSync(join(root, "clients/js/release/planted-game"), game, { recursive: true });
});

it("the correct game passes, and its own requests are listed first", async () => {
  await run("npm run check");
  const output = await run(`linkstead simulate ${IS_FULL ? "--seeds 0..20" : "--seed 0 --bots 4"}`);
  assert.match(output, /\nhandlers that ran:\n {2}Market\.bid [^]*\nbuilt-in handlers that ran:[^:]* Shop\.buy \d/);
});

for (const [line, cause] of /** @type {const} */ ([
  ['await bot.request("Friends.list");', /Friends.list is no request of the game, or of an enabled part/],
  ["await bot.request(Market.bid, {}, { again: true });", /again is none of resend/],
  ['await bot.request("Shop.buy", { offer: "cake" }).catch((it) => { throw new Error(it.code); });', /Error: NOT_ON_SALE/],
  ["await bot.request(Market.redeem, { serial: 1 });", /"every bot is served"[^]*the answer of the stand-in of \S+ unknown field `ok`/],
])) {
  it(`a bot fails with ${cause}`, async (test) => {
    const { edit } = prepare(test);
    edit("src/bot.ts", "  const serial", `  ${line}\n  const serial`);
    edit("src/bot.ts", "({ status:", "({ ok: true, status:");
    assert.match(await run("linkstead simulate --seed 0 --faults none --bots 1 --seconds 1", 1), cause);
  });
}

for (const { name, seed, edits, report } of BUGS) {
  it(`simulate finds ${name}`, async (test) => {
    const { edit } = prepare(test);
    for (const [old, text] of edits) edit("src/market.ts", old, text);
    if (IS_FULL) return assert.match(await run("linkstead simulate --seeds 0..20", 1), report);

    // Any change of the server changes the runs, so a later seed may have to take over.
    for (let next = seed; next < 20; next++) {
      const output = await run(`linkstead simulate --seed ${next}`, 1).catch((error) => `${error.message}`);
      if (output.includes(`seed ${next} passed`)) continue;

      test.diagnostic(`found by seed ${next}`);
      return assert.match(output, report);
    }
    assert.fail(`the seeds from ${seed} to 19 have passed`);
  });
}
