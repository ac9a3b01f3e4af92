// @ts-check
/** The console's forms for schemas that the example games do not have, in Chromium. No cluster runs. */

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";

import { PATIENCE, browser, root } from "./cluster.js";

/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** @type {import("playwright-core").Page} */
let page;

before(async () => {
  chromium = await browser();
  page = await chromium.context.newPage();
  page.setDefaultTimeout(PATIENCE);
  await page.route("**/*", (route) => {
    const name = new URL(route.request().url()).pathname;
    if (name === "/") return route.fulfill({ contentType: "text/html", body: "<!doctype html><body>" });
    const path = ["crates/control/console", "clients/js/ui"]
      .map((directory) => join(root, directory, name))
      .find(existsSync);
    return path ? route.fulfill({ path }) : route.abort();
  });
  await page.goto("http://localhost/");
});

after(() => chromium?.close());

/** Shows the form of a schema. @param {object | boolean} schema @param {string} [initial] JSON */
function show(schema, initial) {
  const value = initial ? `parse(${JSON.stringify(initial)})` : "undefined";
  return page.evaluate(`Promise.all([import("/schema.js"), import("/json.js")]).then(([{ schemaEditor }, { parse, stringify }]) => {
    const editor = schemaEditor(${JSON.stringify(schema)}, ${value});
    document.body.replaceChildren(editor.element);
    window.read = () => { try { return stringify(editor.read()); } catch (error) { return error.message; } };
  })`);
}

/** Returns the form's JSON, or its error. */
const read = () => page.evaluate("read()");
/** @param {string} label */
const control = (label) => page.getByLabel(label, { exact: true }).last();
/** @param {string} name */
const press = (name) => page.getByRole("button", { name, exact: true }).last().click();
/** @param {Record<string, object>} properties */
const object = (properties, required = Object.keys(properties)) => ({ type: "object", properties, required });

const TEXT = { type: "string" };
const U64 = { type: "integer", format: "uint64", minimum: 0 };
const REWARD = {
  oneOf: [
    { type: "string", enum: ["none", "random"] },
    object({ coins: U64 }),
    object({ item: object({ kind: TEXT }) }),
  ],
};
const TAGGED = {
  oneOf: ["all", "level"].map((kind) =>
    object({ kind: { type: "string", const: kind }, ...(kind === "level" && { min: U64 }) }),
  ),
};

describe("a form from a schema", { timeout: 120_000 }, () => {
  it("keeps 64-bit integers exact, and checks their range", async () => {
    await show(object({ a: U64, b: { type: "integer", format: "int64" } }));
    await control("b").fill("-9223372036854775808");
    for (const [text, expected] of [
      ["", "a: enter a whole number"],
      ["1.5", "a: enter a whole number"],
      ["-1", "a: the minimum is 0"],
      ["18446744073709551616", "a: the maximum is 18446744073709551615"],
      [" 18446744073709551615 ", '{"a":18446744073709551615,"b":-9223372036854775808}'],
    ]) {
      await control("a").fill(text);
      assert.equal(await read(), expected);
    }
  });

  it("omits empty options, and shows defaults", async () => {
    const option = (/** @type {string} */ type) => ({ type: [type, "null"] });
    const mode = { type: ["string", "null"], enum: ["fast", "slow", null] };
    const limit = { ...option("integer"), default: 5 };
    await show(
      object(
        { note: option("string"), sure: option("boolean"), mode, limit, loud: { type: "boolean", default: true } },
        [],
      ),
    );
    assert.equal(await read(), '{"limit":5,"loud":true}');
    await control("note (optional)").fill("two\nlines");
    await control("sure (optional)").selectOption("false");
    await control("mode (optional)").selectOption({ label: "slow" });
    await control("limit (optional)").fill("");
    await control("loud").uncheck();
    assert.equal(await read(), String.raw`{"note":"two\nlines","sure":false,"mode":"slow","limit":null,"loud":false}`);
  });

  it("edits lists of objects, maps and tuples", async () => {
    const [items, bag] = [
      { type: "array", items: object({ kind: TEXT }) },
      { type: "object", additionalProperties: U64 },
    ];
    await show(object({ items, bag, at: { type: "array", prefixItems: [{ type: "number" }, TEXT] } }));
    for (const kind of ["ore", "gem", "axe"]) {
      await press("+ Add to items");
      await page.keyboard.type(kind);
    }
    await page.getByRole("button", { name: "Remove" }).nth(1).click();
    for (const count of ["1", "2"]) {
      await press("+ Add to bag");
      await control("Key").fill("__proto__");
      await control("Value").fill(count);
    }
    await control("at 1").fill("0.5");
    assert.equal(await read(), "The key __proto__ occurs twice.");
    await press("Remove");
    assert.equal(await read(), '{"items":[{"kind":"ore"},{"kind":"axe"}],"bag":{"__proto__":1},"at":[0.5,""]}');
  });

  it("offers the alternatives of enums with data", async () => {
    await show({ ...object({ reward: { $ref: "#/$defs/Reward" }, to: TAGGED }), $defs: { Reward: REWARD } });
    assert.equal(await read(), '{"reward":"none","to":{"kind":"all"}}');
    await control("reward").selectOption({ label: "coins" });
    await control("coins").fill("7");
    await control("to").selectOption({ label: "level" });
    await control("min").fill("3");
    assert.equal(await read(), '{"reward":{"coins":7},"to":{"kind":"level","min":3}}');
  });

  it("unfolds a recursive type on demand", async () => {
    await show(object({ name: TEXT, next: { anyOf: [{ $ref: "#" }, { type: "null" }] } }, ["name"]));
    await control("name").fill("a");
    await page.getByLabel("Set next").first().check();
    await control("name").fill("b");
    assert.equal(await read(), '{"name":"a","next":{"name":"b"}}');
  });

  it("takes over a value that was typed as JSON", async () => {
    const value =
      '{"reward":{"item":{"kind":"gem"}},"to":{"kind":"level","min":9007199254740993},"tags":["a"],"any":[1,{}]}';
    await show(object({ reward: REWARD, to: TAGGED, tags: { type: "array", items: TEXT }, any: {} }), value);
    assert.equal(await read(), value);
  });

  it("falls back to JSON", async () => {
    await show(true);
    await control("Arguments (JSON)").fill("{");
    assert.match(String(await read()), /^Arguments \(JSON\) is invalid/);
    await control("Arguments (JSON)").fill("[18446744073709551615]");
    assert.equal(await read(), "[18446744073709551615]");
    await show(object({ endless: { $ref: "#" } }));
    await control("endless (JSON)").waitFor();
  });
});
