// @ts-check
/**
 * The example village in Chromium, on separate processes and PostgreSQL. Ann has a desktop and Bob a phone.
 * Screenshots go to the directory in the variable PICTURES.
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { promisify } from "node:util";

import { LINKSTEAD, PATIENCE, Process, after as wordAfter, browser, freePort } from "./cluster.js";
import { startPostgres } from "./postgres.js";
import { startServices } from "./processes.js";
import { savePicture } from "./pictures.js";

/** @import { Page } from "playwright-core" */

const [VILLAGE, NEXT_BUILD] = ["village", "village-next"].map((program) => join(dirname(LINKSTEAD), program));
const FURNITURE = Object.entries({ bed: [1, 1], lamp: [2, 1], table: [5, 2], chair: [6, 2], plant: [7, 1] });

/** @param {Page} page @param {string} selector @param {string | RegExp} [hasText] */
const shows = (page, selector, hasText) => page.locator(selector, { hasText }).waitFor();
/** @param {Page} page @param {number} count */
const hasBerries = (page, count) => shows(page, "#berries", new RegExp(`^${count}$`));

/** @param {Page} page @param {string} form @param {string} text */
async function submit(page, form, text) {
  await page.locator(`${form} input`).fill(text);
  await page.locator(`${form} input`).press("Enter");
}

/** Clicks a tile, also one that is off the screen. @param {Page} page @param {number[]} tile its column and row */
function tap(page, tile) {
  return page.locator("#world").evaluate((world, [column, row]) => {
    const { left, top } = world.getBoundingClientRect();
    const size = parseFloat(getComputedStyle(world).fontSize);
    world.dispatchEvent(new MouseEvent("click", { clientX: left + (column + 0.5) * size, clientY: top + (row + 0.5) * size }));
  }, tile);
}

/** @param {Page} page */
async function visitAnn(page) {
  await page.locator("#open-visit").click();
  await submit(page, "#visit", "ann");
  await shows(page, "#zone", "Ann’s house");
}

/** @param {Page} page */
async function seesFurniture(page) {
  for (const [kind, [column, row]] of FURNITURE) await shows(page, `.${kind}[data-tile="${64 * row + column}"]`);
}

describe("two players in the village", { timeout: 300_000 }, () => {
  /** @type {(() => unknown)[]} */
  const cleanups = [];
  /** @type {Process[]} */
  const processes = [];
  /** By node. @type {Record<string, Process>} */
  const hosts = {};
  /** @type {string[]} */
  const faults = [];
  /** @type {Awaited<ReturnType<typeof startServices>>} */
  let services;
  let database = "";
  let http = "";
  let ops = "";
  /** @type {Page} */
  let ann;
  /** @type {Page} */
  let bob;

  /** @param {string} program @param {string[]} args */
  function run(program, args) {
    const started = new Process(program, args[0] === "service-manager" ? [...args, `--set=node.ops=${ops}`] : args);
    processes.push(started);
    return started;
  }

  /** @param {string} program @param {string} node */
  async function startHost(program, node) {
    const gateways = `game.web.gateways=["ws://${wordAfter(await services.linkd.line("linkd ready"), "WebSocket on ")}"]`;
    const page = `provider.http.listen=${node === "game-1" ? http : "127.0.0.1:0"}`;
    hosts[node] = services.provider(program, Number(node.at(-1)), [gateways, page, "node.stop.propagation=100ms"]);
    await hosts[node].line(" ready");
  }

  /** @param {string} program */
  async function startCluster(program) {
    services = await startServices(run, database, ["linkd.auth=module"]);
    await Promise.all(["game-1", "game-2"].map((node) => startHost(program, node)));
  }

  const killCluster = () => Promise.all(processes.splice(0).map((it) => it.end("SIGKILL")));
  /** @param {(page: Page) => Promise<unknown>} action */
  const both = (action) => Promise.all([ann, bob].map(action));
  /** @param {string} name */
  const picture = (name) => both((page) => savePicture(page, `village-${name}-${page === ann ? "desktop" : "phone"}.png`));
  /** @param {string[]} args */
  const operate = (...args) => promisify(execFile)(LINKSTEAD, [...args, "--ops", ops]);
  const field = async () => JSON.parse((await operate("zone", "show", "field", "--json")).stdout);

  /** A provider reports that it is ready before it has reached the gateway, and a rollout needs both. */
  async function waitForPlan() {
    for (const deadline = Date.now() + PATIENCE; ; ) {
      try {
        return await operate("rollout", "plan", "--role=provider", "--failures=0");
      } catch (error) {
        if (Date.now() > deadline) throw error;
      }
    }
  }

  before(async () => {
    const [postgres, chromium] = await Promise.all([startPostgres(), browser()]);
    cleanups.push(killCluster, chromium.close, postgres.stop);
    database = postgres.url;
    http = `127.0.0.1:${await freePort()}`;
    ops = `127.0.0.1:${await freePort()}`;
    [ann, bob] = await Promise.all([chromium.context.newPage(), chromium.context.newPage(), startCluster(VILLAGE)]);

    await bob.setViewportSize({ width: 375, height: 700 });
    await both(async (page) => {
      page.setDefaultTimeout(PATIENCE);
      page.on("pageerror", (error) => faults.push(String(error)));
      // Without a GPU, the transitions would take the servers' CPU time.
      await page.emulateMedia({ reducedMotion: "reduce" });
      await page.goto(`http://${http}/?player=${page === ann ? 1 : 2}`);
    });
  });

  after(async () => {
    for (const cleanup of cleanups) await cleanup();
  });

  it("meet in the square and chat", async () => {
    await both((page) => submit(page, "#welcome", page === ann ? "Ann" : "Bob"));
    await both((page) => shows(page, ".villager:not(.own)", page === ann ? "Bob" : "Ann"));
    await tap(bob, [12, 8]);
    await submit(bob, "#chat", "<b>Hello</b>");
    await shows(ann, "#lines", "Bob: <b>Hello</b>");
    await submit(ann, "#chat", "Come and see my house!");
    await shows(bob, ".villager q", "Come and see my house!");
    await shows(ann, `.villager[data-tile="${64 * 8 + 12}"]`, "Bob");
    await picture("square");
    assert.equal(await bob.evaluate(() => document.documentElement.scrollWidth), 375);
  });

  it("furnish and visit a house", async () => {
    await ann.locator(".cottage", { hasText: "Home" }).click();
    await visitAnn(bob);
    await shows(ann, ".gate", "Square");
    for (const [kind, tile] of FURNITURE) {
      await ann.locator("#tools label", { hasText: kind }).dispatchEvent("click");
      await tap(ann, tile);
    }
    await both(seesFurniture);
    assert.ok(await bob.locator("#tools").isHidden());
    await picture("house");
  });

  it("gather through kill -9 of the field's host", async () => {
    await both(async (page) => {
      await page.locator(".gate").click();
      await shows(page, ".well");
      await tap(page, [20, 7]);
      await shows(page, ".gate", "Square");
      await tap(page, page === ann ? [3, 5] : [4, 7]);
      await hasBerries(page, 1);
    });

    const { node: host } = await field();
    await both((page) => tap(page, page === ann ? [5, 3] : [6, 8]));
    await hosts[host].end("SIGKILL");
    await both((page) => hasBerries(page, 2));
    await Promise.all([startHost(VILLAGE, host), picture("field")]);
  });

  it("gather while a new build rolls out", async () => {
    const directory = mkdtempSync(join(tmpdir(), "linkstead-rollout-"));
    cleanups.push(() => rmSync(directory, { recursive: true }));
    const flags = ["--role=provider", "--failures=0", "--observe=0s", "--probe=true", "--restart=true"];
    await waitForPlan();
    const rollout = run(LINKSTEAD, ["rollout", "run", "--ops", ops, "--state", join(directory, "state.json"), ...flags]);

    for (const [node, page] of Object.entries({ "game-1": ann, "game-2": bob })) {
      await rollout.line(`restarting ${node}`);
      await tap(page, page === ann ? [7, 4] : [8, 7]);
      await hosts[node].end();
      await startHost(NEXT_BUILD, node);
    }
    await rollout.line("has restarted 2 nodes");
    assert.equal((await field()).build, "next");
    await both((page) => hasBerries(page, 3));
    await tap(ann, [9, 3]);
    await hasBerries(ann, 4);
  });

  it("find everything after kill -9 of all nodes", async () => {
    await killCluster();
    // The new service manager has other ports and no store, so it is another cluster.
    await promisify(execFile)(LINKSTEAD, ["store", "adopt", database]);
    await startCluster(NEXT_BUILD);
    await both(async (page) => {
      await page.reload();
      await shows(page, "#zone", "The field");
      await visitAnn(page);
      await seesFurniture(page);
      await hasBerries(page, page === ann ? 4 : 3);
    });
    await operate("zone", "check");
    assert.deepEqual(faults, []);
  });
});

describe("a garden under dev --crashable", { timeout: 200_000 }, () => {
  it("keeps seeds and crops through crashes of its host", async (test) => {
    const directory = mkdtempSync(join(tmpdir(), "linkstead-village-"));
    const [ws, http, chromium] = await Promise.all([freePort(), freePort(), browser()]);
    const settings = [`linkd.ws_listen=127.0.0.1:${ws}`, `game.web.gateways=["ws://127.0.0.1:${ws}"]`, `provider.http.listen=127.0.0.1:${http}`];
    const flags = ["--crashable", "--providers=2", "--controls=0", "--base-port=0", `--data-dir=${directory}`];
    const dev = new Process(VILLAGE, ["dev", ...flags, ...settings.map((it) => `--set=${it}`)]);
    test.after(async () => {
      await Promise.all([dev.end("SIGKILL"), chromium.close()]);
      rmSync(directory, { recursive: true });
    });
    await dev.line("the cluster is up");

    const page = await chromium.context.newPage();
    page.setDefaultTimeout(PATIENCE);
    await page.emulateMedia({ reducedMotion: "reduce" });
    await page.goto(`http://127.0.0.1:${http}/`);
    await submit(page, "#welcome", "Ann");
    await shows(page, ".gate", "Garden");
    await tap(page, [0, 7]);
    await shows(page, "#zone", "Ann’s garden");

    await tap(page, [7, 2]);
    await shows(page, "#seeds", /^2$/);
    await tap(page, [7, 2]);
    await shows(page, "#flashes", "You keep your seed");
    await page.locator("#crash").click();
    await shows(page, "#flashes", "has crashed");
    await tap(page, [5, 4]);
    await dev.line("crashed as the host");
    await shows(page, `#world :is(.sprout, .pumpkin)[data-tile="${64 * 4 + 5}"]`);
    await shows(page, "#seeds", /^1$/);
    await savePicture(page, "village-garden.png");

    // The crops ripen while the garden sleeps.
    await page.locator(".gate").click();
    await page.locator("#open-visit").click();
    await shows(page, "#ripe", "Ann’s garden: 2 ripe");
    await savePicture(page, "village-ripe.png");
    await page.locator("#ripe button").click();
    await shows(page, `.pumpkin[data-tile="${64 * 2 + 7}"]`);
    await tap(page, [7, 2]);
    await shows(page, "#pumpkins", /^1$/);
    await shows(page, "#seeds", /^1$/);
  });
});
