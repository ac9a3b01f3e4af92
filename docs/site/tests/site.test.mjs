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

it("finds a page by search", async () => {
  await page.goto(`${pathToFileURL(join(site, "index.html"))}?search=undrain`);
  await page.locator('#mdbook-searchresults a[href*="draining"]').first().click();
  await page.waitForURL(/draining/);
  assert.equal(await page.locator("main h1").innerText(), "Draining");
});
