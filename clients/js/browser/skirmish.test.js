// @ts-check
/**
 * The skirmish in Chromium, against real processes: its page, also while the match's host is killed, and its matches in
 * the playground. Screenshots go to the directory in the variable PICTURES.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";
import { setTimeout as delay } from "node:timers/promises";

import { Cluster, PATIENCE, Process, SKIRMISH, after as wordAfter, browser, freePort } from "./cluster.js";
import { startPostgres } from "./postgres.js";
import { startServices } from "./processes.js";
import { savePicture } from "./pictures.js";

/** @typedef {import("playwright-core").Page} Page */

const HOSTILE = "<img src=x onerror=alert(1)>";
const BULLETS = 1000;
/** On the map. The first is between the spawn points of seats 0 and 1, and a shot at the second misses both. */
const [OPPONENT, FLOOR] = [{ x: 280, y: 60 }, { x: 280, y: 600 }];

/** Serves the page. @type {Cluster} */
let example;
/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** Undoes what a test has started, last first. @type {(() => unknown)[]} */
const cleanups = [];
/** Uncaught errors and violations of the Content-Security-Policy. @type {string[]} */
const faults = [];

before(async () => {
  [example, chromium] = await Promise.all([Cluster.start(SKIRMISH, "--crashable"), browser()]);
});

after(async () => {
  await chromium?.close();
  await example?.stop();
});

afterEach(async () => {
  for (const page of chromium.context.pages().slice(1)) await page.close();
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
  assert.deepEqual(faults.splice(0), []);
});

/** @param {string} program @param {string[]} args @param {{ cwd: string, env: NodeJS.ProcessEnv }} [options] */
function run(program, args, options) {
  const process = new Process(program, args, options);
  cleanups.push(() => process.end("SIGKILL"));
  return process;
}

/** Starts `skirmish dev`, and returns the address of its playground. @param {Record<string, string>} [env] */
async function startDev(env) {
  const cwd = mkdtempSync(join(tmpdir(), "linkstead-skirmish-"));
  cleanups.push(() => rmSync(cwd, { recursive: true, force: true }));
  const dev = run(SKIRMISH, ["dev", "--base-port", "0", "--web", "127.0.0.1:0"], { cwd, env: { ...process.env, ...env } });
  return /http:\S+/.exec(await dev.line("playground:"))?.[0] ?? "";
}

/** Starts a gateway and two providers on PostgreSQL. The first kill ends a match. @param {string[]} settings */
async function startCluster(...settings) {
  const postgres = await startPostgres();
  cleanups.push(postgres.stop);
  const { linkd, provider } = await startServices(run, postgres.url);
  const ops = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const game = ["kills_max=1", `ammunition=${BULLETS}`, "match_length=10m", "fill_wait=100ms"].map((it) => `game.${it}`);
  game.push("provider.matches.keep_log=true", ...settings);
  const providers = ops.map((address, index) => provider(SKIRMISH, index + 1, [`node.ops=${address}`, ...game]));
  await Promise.all(providers.map((provider) => provider.line(" ready")));
  /** Returns the provider that runs the only match. */
  async function findHost() {
    // The gauge follows with the next heartbeat.
    for (const deadline = Date.now() + PATIENCE; Date.now() < deadline; await delay(100)) {
      const metrics = await Promise.all(ops.map(async (address) => (await fetch(`http://${address}/metrics`)).text()));
      const hosts = providers.filter((_, index) => /^linkstead_match_running\{.*\} 1$/m.test(metrics[index]));
      if (hosts.length === 1) return hosts[0];
    }
    assert.fail("no provider runs the match");
  }
  /** Returns the frames of a match, as the game's program prints them. @param {string | null} id */
  function framesOf(id) {
    const cwd = mkdtempSync(join(tmpdir(), "linkstead-recordings-"));
    cleanups.push(() => rmSync(cwd, { recursive: true, force: true }));
    const records = ["backend=postgres", `url=${postgres.url}`].map((it) => `--set=provider.records.${it}`);
    execFileSync(SKIRMISH, ["match", "export", `${id}`, "--out=.", ...records], { cwd });
    return execFileSync(SKIRMISH, ["match", "frames", `${id}.match`], { cwd, encoding: "utf8" });
  }
  return { findHost, framesOf, url: await example.pageOf([wordAfter(await linkd.line("linkd ready"), "WebSocket on ")]) };
}

/** @param {string} url */
async function open(url, viewport = { width: 1280, height: 720 }) {
  const page = await chromium.context.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("console", (message) => message.type() === "error" && faults.push(message.text()));
  await page.setViewportSize(viewport);
  await page.goto(url);
  return page;
}

/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
/** @param {Page} page @param {string} id @param {string | RegExp} hasText */
const shows = (page, id, hasText) => page.locator(`#${id}`, { hasText }).waitFor();
/** @param {Page} page @param {string} id */
const figure = async (page, id) => Number(await page.locator(`#${id}`).textContent());
/** @param {Page} page @param {string} name */
const picture = (page, name) => savePicture(page, `skirmish-${name}.png`);

/** @param {Page} page @param {string} name */
async function logIn(page, name) {
  await page.getByLabel("Your name").fill(name);
  await press(page, "Enter");
  await page.locator("#lobby, #match").filter({ visible: true }).waitFor();
  return page;
}

/** Moves the mouse to a point of the map. @param {Page} page @param {{ x: number, y: number }} point */
async function aim(page, { x, y }) {
  const box = await page.locator("#canvas").boundingBox();
  assert.ok(box);
  await page.mouse.move(box.x + (x / 960) * box.width, box.y + (y / 640) * box.height);
}

/**
 * Clicks until the server has accepted `count` more shots, or with `untilSent`, until a shot is on its way.
 * @param {Page} page @param {number} count
 */
async function shoot(page, count, untilSent = false) {
  // The page ignores a click while it reloads. Both figures are read together, since they change together.
  const read = () => page.evaluate(() => ["shots", "unconfirmed"].map((id) => Number(document.getElementById(id)?.textContent)));
  const wanted = (await read())[0] + count;
  for (const deadline = Date.now() + PATIENCE; Date.now() < deadline; await delay(50)) {
    const [shots, unconfirmed] = await read();
    if (shots >= wanted || (untilSent && unconfirmed > 0)) return;
    // A button that is held fires again.
    if (unconfirmed === 0) await Promise.all([page.mouse.down(), page.mouse.up()]);
  }
  assert.fail(`the server did not accept ${count} shots`);
}

/** Starts a duel with predicted states, in which Ann has hit once. `crash` kills its host during a miss. @param {string} setting */
async function startDuel(setting) {
  const { findHost, url } = await startCluster(setting);
  const [bob, ann] = [await logIn(await open(url, { width: 640, height: 400 }), "bob"), await logIn(await open(url), "ann")];
  for (const page of [ann, bob]) await press(page, "Find a match");
  await shows(ann, "bullets", `${BULLETS}`);
  await aim(ann, OPPONENT);
  await shoot(ann, 1);
  await shows(bob, "health", "♥♥♡");
  await ann.locator("#predicted").waitFor();

  async function crash() {
    await aim(ann, FLOOR);
    // Ticks stop during the outage, so the reload must be over before it.
    await ann.waitForFunction((texts) => texts.length >= 2, await record(ann, "clock"));
    const host = await findHost();
    host.child.kill("SIGSTOP");
    await shoot(ann, 1, true);
    await host.end("SIGKILL");
  }
  return { ann, bob, crash };
}

/** Records every text of an element, since polling may miss a brief one. @param {Page} page @param {string} id */
const record = (page, id) =>
  page.locator(`#${id}`).evaluateHandle((element) => {
    /** @type {(string | null)[]} */
    const texts = [];
    new MutationObserver(() => texts.push(element.textContent)).observe(element, { childList: true });
    return texts;
  });

/** Opens the page on a phone and enters the queue. @param {string} name */
async function phone(name) {
  const page = await open(example.page, { width: 390, height: 780 });
  const devtools = await chromium.context.newCDPSession(page);
  await devtools.send("Emulation.setTouchEmulationEnabled", { enabled: true, maxTouchPoints: 2 });
  await press(await logIn(page, name), "Find a match");
  /** @type {{ id: number, x: number, y: number }[]} */
  const touchPoints = [];
  /** Puts one more finger on the middle of an element, at a fraction of its height. @param {string} id @param {number} down */
  async function touch(id, down) {
    await page.locator(`#${id}`).waitFor();
    const box = await page.locator(`#${id}`).boundingBox();
    assert.ok(box);
    touchPoints.push({ id: touchPoints.length, x: box.x + box.width / 2, y: box.y + box.height * down });
    await devtools.send("Input.dispatchTouchEvent", { type: "touchStart", touchPoints });
  }
  return { page, touch };
}

/** Seats two accounts in a match of `dev` that outlasts a slow test. @param {Page} page @param {string[]} accounts */
const createLongDuel = (page, accounts) =>
  page.evaluate(async ({ url, accounts }) => {
    const [{ connect }, { Lobby }] = await Promise.all(["/linkstead.js", "/skirmish.js"].map((path) => import(path)));
    const clients = accounts.map((account) => connect({ url, account }));
    await Promise.all(clients.map((client) => client.ready()));
    const { matchId } = await clients[0].request(Lobby.create, { openSeats: 1, seconds: 600 });
    await clients[1].request(Lobby.take_seat, { matchId });
    for (const client of clients) client.close();
  }, { url: `ws://${example.gateway}`, accounts });

/** Sends the request of the crash button. @param {string} site @param {string} id */
const sendCrash = (site, id, headers = {}) => fetch(new URL(`dev/hosts/${id}`, site), { method: "DELETE", headers });
/** Returns the status of that request. @param {string} site @param {string} id */
const requestCrash = async (site, id, headers = {}) => (await sendCrash(site, id, headers)).status;

/** Waits until the crashed provider serves again. It may be the one with the page. */
async function restartOfHost() {
  for (const deadline = Date.now() + PATIENCE; Date.now() < deadline; await delay(100)) {
    const reply = await sendCrash(example.page, "987654321").then((response) => response.text(), String);
    if (reply.startsWith("no provider runs")) return;
  }
  assert.fail("the crashed provider has not restarted");
}

/**
 * Walks until the server's state has the walk. Returns the largest distance of the drawn fighter from the server's.
 * @param {Page} page @param {string} code the key
 */
const leadOfWalk = (page, code) =>
  page.evaluate(async ({ code, path }) => {
    const { prototype } = (await import(path)).Scene;
    const { draw } = prototype;
    /** Returns the own fighter of the next frame. @returns {Promise<any>} */
    const drawn = () => new Promise((resolve) => (prototype.draw = (/** @type {unknown[]} */ ...args) => resolve(args[2])));
    const start = (await drawn()).confirmedAt.x;

    let lead = 0;
    dispatchEvent(new KeyboardEvent("keydown", { code }));
    for (let hasStopped = false; !hasStopped; ) {
      const { at, confirmedAt, fighter } = await drawn();
      lead = Math.max(lead, Math.abs(at.x - confirmedAt.x));
      if (confirmedAt.x === start) continue;
      dispatchEvent(new KeyboardEvent("keyup", { code }));
      hasStopped = fighter.motion.direction === 5;
    }
    prototype.draw = draw;
    return lead;
  }, { code, path: "/scene.js" });

/** Plays back a match that Ann has won with one kill. @param {string} frames */
async function checkPlayback(frames) {
  const page = await open(example.page);
  const choose = (/** @type {string} */ text) =>
    page.getByLabel("Play back a file").setInputFiles({ name: "a.jsonl", mimeType: "text/plain", buffer: Buffer.from(text) });
  const lines = frames.trim().split("\n");
  for (const [text, error] of [
    ["linkstead match 1\n", 'it is not the output of "skirmish match frames"'],
    [frames.replace("Skirmish", "Duel"), "it is from another game"],
    [lines[0], "it must have 1 to 36001 frames"],
    [frames.slice(0, -5), `line ${lines.length} is damaged`],
  ]) {
    await choose(text);
    await shows(page, "error", `Failed to open a.jsonl: ${error}.`);
  }
  await choose(frames);
  await shows(page, "playback-scores", HOSTILE);
  const slider = page.getByLabel("Position");
  await slider.press("End");
  await shows(page, "playback-scores", /^ann10/);
  await picture(page, "playback");
  await slider.press("Home");
  await shows(page, "playback-scores", "ann00");
  // In the page, because the recording may end before a second command of the test arrives.
  const [paused, later] = await slider.evaluate(async (/** @type {HTMLInputElement} */ input) => {
    const toggle = () => document.getElementById("playback-toggle")?.click();
    toggle();
    while (input.value === "0") await new Promise(requestAnimationFrame);
    if (input.value !== input.max) toggle();
    const first = input.value;
    for (let frame = 0; frame < 10; frame++) await new Promise(requestAnimationFrame);
    return [first, input.value];
  });
  assert.equal(later, paused);
  await press(page, "Close");
  await page.getByLabel("Your name").waitFor();
}

describe("the skirmish's page", () => {
  it("plays on after kill -9 of the host, with every shot and coin counted once", async () => {
    const { findHost, framesOf, url } = await startCluster();
    const [bob, ann] = [await logIn(await open(url, { width: 640, height: 400 }), HOSTILE), await logIn(await open(url), "ann")];
    await press(ann, "Find a match");
    await press(ann, "Cancel");
    for (const page of [ann, bob]) await press(page, "Find a match");
    await shows(ann, "bullets", `${BULLETS}`);
    await aim(ann, OPPONENT);
    await shoot(ann, 1);
    await aim(ann, FLOOR);
    await shoot(ann, 2);
    await shows(bob, "health", "♥♥♡");
    assert.equal(await ann.locator("#predicted").isVisible(), false, "every tick is durable");
    assert.equal(await ann.locator("#crash").isVisible(), false, "only `dev --crashable` crashes hosts");

    // Ticks stop during the outage, so the reload must be over before it.
    await ann.waitForFunction((texts) => texts.length >= 2, await record(ann, "clock"));
    // Freezing the host first guarantees that a shot is unanswered at its death.
    const [host, notices, epoch] = [await findHost(), await record(ann, "notice"), await figure(ann, "epoch")];
    host.child.kill("SIGSTOP");
    await shoot(ann, 1, true);
    await host.end("SIGKILL");
    await picture(ann, "reconnecting");
    for (const page of [ann, bob]) {
      await page.waitForFunction((old) => Number(document.getElementById("epoch")?.textContent) > old, epoch);
    }
    await shows(ann, "shots", /^4$/);
    await shows(ann, "bullets", `${BULLETS - 4}`);
    await shows(bob, "health", "♥♥♡");
    await ann.locator("#notice").waitFor({ state: "hidden" });
    assert.match(String(await notices.jsonValue()), /Reconnecting/);

    await aim(ann, OPPONENT);
    await shoot(ann, 2);
    await shows(ann, "result-title", "You win");
    const cells = (/** @type {number} */ row) => ann.locator("#standings tr").nth(row).locator("td").allTextContents();
    // Place, kills, deaths, hits, shots and coins.
    assert.deepEqual(await cells(0), ["ann", "1", "1", "0", "3", "6", "23"]);
    assert.deepEqual(await cells(1), [HOSTILE, "2", "0", "1", "0", "0", "5"]);
    await shows(ann, "won", "You won 23 coins.");
    await shows(ann, "purse", /^23 coins · 1 win$/);
    await shows(bob, "purse", /^5 coins · 0 wins$/);
    await picture(ann, "result");
    const frames = framesOf(await ann.locator("#match-id").textContent());

    // A second match on the surviving provider gives a repeated reward the time to appear.
    for (const page of [ann, bob]) await press(page, "Play again");
    await shows(ann, "bullets", `${BULLETS}`);
    await aim(ann, OPPONENT);
    await shoot(ann, 3);
    await shows(ann, "purse", /^46 coins · 2 wins$/);
    await shows(bob, "purse", /^10 coins · 0 wins$/);
    await checkPlayback(frames);
  });

  it("plays on after kill -9 of a host with bounded loss", async () => {
    const { ann, bob, crash } = await startDuel("provider.matches.types.Skirmish.commit=every_n");
    await crash();
    await shows(ann, "epoch", /^2$/);
    // A state shows the shot before its reply arrives.
    await shows(ann, "shots", /^2$/);
    await shows(ann, "bullets", `${BULLETS - 2}`);

    await aim(ann, OPPONENT);
    await shoot(ann, 2);
    await shows(ann, "purse", /^23 coins · 1 win$/);
    await shows(bob, "purse", /^5 coins · 0 wins$/);
  });

  it("shows the abort after kill -9 of a host that commits only results", async () => {
    const { ann, bob, crash } = await startDuel("provider.matches.commit=results_only");
    await crash();
    for (const page of [ann, bob]) await shows(page, "result-title", "The match was aborted: host_lost");
    await shows(ann, "purse", /^0 coins/);
  });

  it("keeps the score when its button crashes the host, adds delay, and reports an absent opponent", { timeout: 10 * PATIENCE }, async () => {
    const fay = await open(example.page, { width: 640, height: 400 });
    await createLongDuel(fay, ["eve", "fay"]);
    await logIn(fay, "fay");
    const eve = await logIn(await open(example.page), "eve");
    await shows(eve, "bullets", /^20$/);
    await shows(eve, "transport", "WebSocket");
    await aim(eve, OPPONENT);
    await shoot(eve, 3);
    await shows(eve, "scores", "eve10fay01");

    const id = `${await figure(eve, "match-id")}`;
    assert.equal(await requestCrash(example.page, id, { origin: "http://other.example" }), 403);
    assert.equal(await requestCrash(example.page, "all"), 400);
    assert.equal(await requestCrash(example.page, "987654321"), 409);

    // The second takeover needs the restart of the first host.
    const first = (await eve.locator("#host", { hasText: /^game-[12]$/ }).textContent({ timeout: PATIENCE })) ?? "";
    const second = first === "game-1" ? "game-2" : "game-1";
    for (const [from, to] of [[first, second], [second, first]]) {
      await press(eve, "Crash the host");
      await shows(eve, "failover", `${from} crashed. The match resumed`);
      await shows(eve, "host", to);
      await restartOfHost();
    }
    await shows(fay, "failover", "The match resumed");
    for (const page of [eve, fay]) await shows(page, "scores", "eve10fay01");
    assert.deepEqual([await figure(eve, "bullets"), await figure(eve, "earned")], [17, 8]);
    await picture(eve, "crash");

    await fay.goto("about:blank");
    await eve.getByLabel("Add delay").fill("400");
    await eve.waitForFunction(() => parseInt(document.getElementById("round-trip")?.textContent ?? "") >= 400);
    assert.ok((await leadOfWalk(eve, "KeyD")) > 0, "the predicted fighter is ahead of the server's");
    await eve.getByLabel("Prediction").uncheck();
    assert.equal(await leadOfWalk(eve, "KeyA"), 0);

    await shows(eve, "notice", "Your opponent is not connected.");
    await fay.goto(example.page);
    await eve.locator("#notice").waitFor({ state: "hidden" });
    await press(fay, "Leave");
    await shows(eve, "notice", "Your opponent has left.");
    await picture(eve, "alone");
    await press(eve, "Leave");
    await shows(eve, "purse", /^8 coins/);
  });

  it("predicts a walk along a wall, and fades a correction out", async () => {
    const positions = await (await open(example.page)).evaluate(async () => {
      const [{ Movement }, { ServerClock }] = await Promise.all(["/movement.js", "/prediction.js"].map((path) => import(path)));
      const map = { width: 960, height: 640, walls: [], radius: 14, speed: 8, diagonalSpeed: 6 };
      const standing = { x: 80, y: 60, direction: 5, since: 0, until: 0 };
      const clock = new ServerClock(20);
      clock.observe(0, { epoch: 1n, tick: 100n });
      clock.observeReply(0, 103n);
      const movement = new Movement(clock);
      movement.reconcile({ map, tick: 100 }, standing, 0n);
      // Up and right.
      movement.predict(0, 1n, 3);
      const predicted = [50, 500].map((now) => movement.shownAt(now));
      movement.smooth(500, () => movement.reconcile({ map, tick: 110 }, standing, 1n));
      const corrected = [500, 1500].map((now) => movement.shownAt(now));
      return [...predicted, ...corrected].map(({ x, y }) => [x, y].map(Math.round));
    });
    assert.deepEqual(positions, [[86, 54], [146, 18], [146, 18], [80, 60]]);
  });

  it("plays against computers, survives a reload, and can be watched", async () => {
    const ann = await open(example.page);
    await picture(ann, "login");
    await logIn(ann, "ann");
    await picture(ann, "lobby");
    await press(ann, "Play against computers");
    await shows(ann, "scores", "Computer 3");
    const id = (await ann.locator("#match-id").textContent()) ?? "";
    await ann.reload();
    await shows(ann, "match-id", id);
    await aim(ann, FLOOR);
    for (const key of ["KeyD", "Space"]) await ann.keyboard.down(key);
    await shows(ann, "shots", /^[1-9]/);
    await ann.keyboard.up("Space");
    await picture(ann, "match");

    const bob = await logIn(await open(example.page), "bob");
    const watch = async (/** @type {string} */ match) => {
      await bob.getByLabel("Match id").fill(match);
      await press(bob, "Watch");
    };
    await watch("987654321");
    await shows(bob, "error", "There is no such match.");
    await watch(id);
    await shows(bob, "scores", "ann");
    await bob.reload();
    await shows(bob, "scores", "ann");
    assert.equal(await bob.locator("#own").isVisible(), false, "a spectator has no bullets");
    await press(ann, "Leave");
    await ann.locator("#lobby").waitFor();
    await shows(bob, "standings", "Computer 1");
    await press(bob, "Back to the lobby");
    await watch(id);
    await shows(bob, "standings", "Computer 1");
  });

  it("marks ticks that are not durable, and cannot crash a host of a plain `dev`", async () => {
    const playground = await startDev({ LINKSTEAD_PROVIDER__MATCHES__COMMIT: "every_n" });
    const { gateways } = await (await fetch(new URL("game.json", playground))).json();
    const page = await logIn(await open(await example.pageOf([new URL(gateways[0]).host])), "ann");
    await press(page, "Play against computers");
    await page.locator("#predicted").waitFor();
    assert.ok([404, 405].includes(await requestCrash(playground, `${await figure(page, "match-id")}`)));
  });

  it("walks with one stick and shoots with the other", async () => {
    const phones = [await phone("cara"), await phone("dan")];
    for (const { touch } of phones) await touch("stick", 0.9);
    // A crate lies below the spawn point of seat 0.
    const { page, touch } = await Promise.any(phones.map((it) => shows(it.page, "bullets", /^30$/).then(() => it)));
    await touch("trigger", 0.1);
    await shows(page, "shots", /^[1-9]/);

    for (const [name, size] of Object.entries({ phone: { width: 390, height: 664 }, sideways: { width: 780, height: 340 } })) {
      await page.setViewportSize(size);
      await picture(page, name);
      assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name}: the page is too wide`);
      for (const id of ["health", "canvas", "stick", "trigger"]) {
        const box = await page.locator(`#${id}`).boundingBox();
        assert.ok(box && box.y >= 0 && box.y + box.height <= size.height, `${name}: #${id} is off the screen`);
      }
    }
  });
});

describe("the playground", () => {
  it("joins a match, sends inputs and follows the state", async () => {
    const page = await open(await startDev(), { width: 1440, height: 860 });
    const card = page.getByRole("article", { name: "Player ann", exact: true });
    await card.locator("[data-state=open]").waitFor();
    /** @param {string} protocol @param {string | RegExp} outcome @param {Record<string, string>} [fields] */
    const send = async (protocol, outcome, fields = {}) => {
      await press(page, protocol);
      for (const [name, value] of Object.entries(fields)) await page.getByLabel(name, { exact: true }).fill(value);
      await press(page, "Send");
      await card.locator(".entry.request").last().filter({ hasText: protocol }).filter({ hasText: outcome }).waitFor();
    };
    await send("Skirmish.join", "NO_MATCH");
    await send("Lobby.create", "OK", { computers: "1" });
    await send("Skirmish.join", "seat: 0");
    await card.locator(".entry.push", { hasText: /epoch 1, tick \d+.*Computer 1/s }).waitFor();
    await send("Skirmish.input", "code 4 of Skirmish");
    await picture(page, "playground");
    await send("Skirmish.leave", "OK");
  });
});
