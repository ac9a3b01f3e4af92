// @ts-check
/** The parts of the console that need no browser: exact JSON, rates, texts, and rules for its source. */

import assert from "node:assert/strict";
import { readFileSync, readdirSync } from "node:fs";
import { describe, it } from "node:test";

import { en } from "../../../crates/control/console/en.js";
import { keyText, parse, stringify } from "../../../crates/control/console/json.js";
import { HISTORY_MS, LoadHistory } from "../../../crates/control/console/load.js";
import { zh } from "../../../crates/control/console/zh.js";

/** @import { Agent, Sample } from "../../../crates/control/console/types.js" */

const directory = new URL("../../../crates/control/console/", import.meta.url);
const scripts = readdirSync(directory).filter((name) => name.endsWith(".js"));
const source = (/** @type {string} */ name) => readFileSync(new URL(name, directory), "utf8");

describe("the console's JSON", () => {
  it("preserves 64-bit integers", () => {
    const text = '{"a":[18446744073709551615,-9223372036854775808,9007199254740993,9007199254740991],"b":0.1}';
    assert.deepEqual(parse(text), { a: [2n ** 64n - 1n, -(2n ** 63n), 2n ** 53n + 1n, 2 ** 53 - 1], b: 0.1 });
    assert.equal(stringify(parse(text)), text);
    assert.equal(stringify(parse(stringify(parse(text), true))), text);
  });

  it("leaves digits in strings and fractions alone", () => {
    const text = String.raw`["\\","\" 18446744073709551615",0.12345678901234567,12345678901234567e2,{"__proto__":1}]`;
    assert.deepEqual(parse(text), JSON.parse(text));
    assert.equal(stringify(parse(text)), JSON.stringify(JSON.parse(text)));
  });

  it("rejects invalid text and infinite numbers", () => {
    for (const text of ["{18446744073709551615:1}", "018446744073709551615", ""])
      assert.throws(() => parse(text), SyntaxError);
    assert.throws(() => stringify(parse("[1e999]")), RangeError);
  });

  it("quotes a key unless it is plain text", () => {
    assert.deepEqual(["ann", "a b", '"a"', "", 7, ["a", "1"]].map(keyText), [
      "ann",
      '"a b"',
      '"\\"a\\""',
      '""',
      "7",
      '["a","1"]',
    ]);
  });
});

describe("the console's load history", () => {
  /** @param {string} id @param {Partial<Sample>} sample */
  const agent = (id, sample, live = true) =>
    /** @type {Agent} */ ({
      id,
      live,
      sample: { players: 1, matches: 0, errors: 0, shed: 0, p50_us: 0, p99_us: 0, ...sample },
    });

  /** Returns the points after one poll per second. @param {Agent[][]} polls */
  function points(...polls) {
    const history = new LoadHistory();
    polls.forEach((agents, second) => history.add(second * 1000, agents));
    return history.points;
  }

  it("takes rates from the agent's clock, and survives a restart", () => {
    const samples = [
      [10_000, 5_000],
      [12_000, 5_200],
      [12_000, 5_200],
      [2_000, 60],
      [4_000, 160],
    ];
    const all = points(...samples.map(([uptime_ms, requests]) => [agent("a", { uptime_ms, requests })]));
    assert.deepEqual(
      all.map((it) => it.requests),
      [undefined, 100, 100, 30, 50],
    );
  });

  it("counts neither a new agent's past nor a dead agent", () => {
    const a = (/** @type {number} */ second, live = true) =>
      agent("a", { uptime_ms: second * 1000, requests: second * 10, p99_us: 3000 }, live);
    const b = (/** @type {number} */ second) =>
      agent("b", { uptime_ms: second * 1000, requests: 1e6 + second, p99_us: 1000 });
    const all = points([a(1)], [a(2), b(2)], [a(3), b(3)], [a(3, false), b(4)]).slice(1);
    assert.deepEqual(
      all.map((it) => [it.requests, it.players, it.p99]),
      [
        [10, 2, 3],
        [11, 2, 3],
        [1, 1, 1],
      ],
    );
  });

  it("drops old points", () => {
    assert.equal(points(...Array(1000).fill([])).length, HISTORY_MS / 1000 + 1);
  });
});

describe("the console's source", () => {
  it("has every text in both languages, with the same values", () => {
    const shape = (/** @type {Record<string, string>} */ texts) =>
      Object.entries(texts).map(([key, text]) => [key, text.length > 0, text.match(/\{\d\}/g)?.sort()]);
    assert.deepEqual(shape(zh), shape(en));
    const untranslated = Object.entries(zh).filter(([, text]) => !/\p{Script=Han}/u.test(text));
    assert.deepEqual(
      untranslated.map(([, text]) => text),
      ["English", "{0}（JSON）", "Provider", "Provider"],
    );
  });

  it("never parses markup", () => {
    const parsers = /innerHTML|outerHTML|insertAdjacentHTML|setHTML|DOMParser|createContextualFragment|document\.write/;
    const shared = ["dom.js", "code.js"].map((name) => `../../../clients/js/ui/${name}`);
    assert.deepEqual(
      [...scripts, ...shared].filter((name) => parsers.test(source(name))),
      [],
    );
  });

  it("is embedded whole", () => {
    const embedded = source("../src/console.rs");
    assert.deepEqual(
      scripts.filter((name) => !embedded.includes(`("/${name}", SCRIPT, include_str!("../console/${name}"))`)),
      [],
    );
  });
});
