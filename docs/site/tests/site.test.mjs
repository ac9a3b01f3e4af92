/** The built site in Chromium, opened from the disk as a reader opens it. */

import assert from "node:assert/strict";
import { existsSync, readFileSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { after, it } from "node:test";
import { pathToFileURL } from "node:url";

import { browser, root } from "../../../clients/js/browser/cluster.js";

const site = resolve(root, process.env.CARGO_TARGET_DIR ?? "target", "site");
const pages = readdirSync(site, { recursive: true })
  .filter((path) => path.endsWith(".html") && !path.startsWith("api/") && path !== "404.html")
  .map((path) => pathToFileURL(join(site, path)));
const read = (url) => readFileSync(url, "utf8");

const chromium = await browser();
after(() => chromium.close());
const page = await chromium.context.newPage();
page.setDefaultTimeout(120_000);

it("has a target for every link", () => {
  const links = pages.flatMap((url) =>
    [...read(url).matchAll(/<(?:a|img) [^>]*?(?:href|src)="([^"]+)"/g)].map(([, link]) => new URL(link, url)),
  );
  const exists = (link) =>
    existsSync(link) && (!link.hash || read(link).includes(`id="${decodeURIComponent(link.hash.slice(1))}"`));
  assert.ok(links.length > 500);
  assert.deepEqual(links.filter((link) => link.protocol === "file:" && !exists(link)).map(String), []);
});

it("draws every diagram", async () => {
  const illustrated = pages.filter((url) => read(url).includes('class="mermaid"'));
  assert.ok(illustrated.length > 0);
  for (const url of illustrated) {
    await page.goto(url.href);
    for (const diagram of await page.locator(".mermaid").all()) {
      const kind = await diagram.locator("svg[aria-roledescription]").getAttribute("aria-roledescription");
      assert.notEqual(kind, "error", url.href);
    }
  }
});

/** @param {string} path */
const open = (path) => page.goto(`${pathToFileURL(site)}/${path}`);

/** Returns the addresses of the results. @param {string} word */
async function search(word) {
  await open(`docs/choose.html?search=${word}`);
  const results = page.locator("#mdbook-searchresults a");
  await results.first().waitFor();
  return results.evaluateAll((links) => links.map((link) => link.href));
}

it("finds guides by search, and no page about the internals", async () => {
  assert.ok((await search("undrain")).some((url) => url.includes("guides/restarts.html")));
  const internal = (await search("fencing")).filter((url) => /design\/|ARCHITECTURE|benchmarks|docs\/testing/.test(url));
  assert.deepEqual(internal, []);
});

it("opens with the choice of a way", async () => {
  await open("index.html");
  await page.getByRole("heading", { name: "Choose a way" }).last().waitFor();
  assert.match(page.url(), /docs\/choose\.html$/);
});

it("shows one tab, and remembers the choice on the next page", async () => {
  const shown = page.locator('.tabs[data-group="server"]').first().locator(".tab:visible");
  await open("docs/choose.html");
  assert.match(await shown.innerText(), /--language none/);

  await page.getByRole("button", { name: "TypeScript", exact: true }).click();
  assert.match(await shown.innerText(), /--language typescript/);

  await open("docs/choose.zh-CN.html");
  assert.match(await shown.innerText(), /--language typescript/);
});

it("fits each page into a phone's screen", async (test) => {
  const phone = await chromium.context.newPage();
  test.after(() => phone.close());
  await phone.setViewportSize({ width: 390, height: 844 });
  for (const path of ["choose", "guides/serve", "guides/quests", "reference/script-api", "reference/game-toml"]) {
    await phone.goto(`${pathToFileURL(site)}/docs/${path}.html`);
    assert.ok(await phone.locator("main").evaluate((main) => main.scrollWidth <= 390), path);
  }

  await phone.goto(`${pathToFileURL(site)}/docs/choose.html`);
  assert.ok(await phone.locator(".table-wrapper").first().evaluate((table) => table.scrollWidth <= table.clientWidth));
});

it("has every function of the script API, and every key of game.toml", () => {
  const typings = read(join(root, "crates/cli/template-typescript/generated/linkstead.d.ts"));
  const api = read(join(site, "docs/reference/script-api.html"));
  const functions = [...typings.matchAll(/export function (\w+)/g)].map(([, name]) => name);
  assert.ok(functions.length > 10);
  assert.deepEqual(functions.filter((name) => !api.includes(`id="function-${name.toLowerCase()}"`)), []);
  assert.match(read(join(site, "docs/reference/script-api-kit.html")), /id="txkitwallet"/);

  const keys = new Set();
  JSON.parse(read(join(root, "crates/cli/template-none/game.schema.json")), (name, value) => {
    if (name === "properties" && !("env" in value)) Object.keys(value).forEach((key) => keys.add(key));
    return value;
  });
  const reference = read(join(site, "docs/reference/game-toml.md"));
  assert.ok(keys.size > 50);
  assert.deepEqual([...keys].filter((key) => !new RegExp(`[\`[.]${key}[\`.\\]]`).test(reference)), []);
});

it("leads from llms.txt to Markdown", () => {
  const paths = [...read(join(site, "llms.txt")).matchAll(/\]\((.+?)\)/g)].map(([, path]) => path);
  assert.ok(paths.includes("docs/reference/script-api.md"));
  assert.deepEqual(paths.filter((path) => !existsSync(join(site, path))), []);
});
