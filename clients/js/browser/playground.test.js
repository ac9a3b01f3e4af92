// @ts-check
/**
 * The playground in Chromium, served by `dev` of four games: a project of `linkstead new`, the game in `game/`, cards
 * and hello. Screenshots go to the directory in the variable PICTURES.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, afterEach, before, describe, it } from "node:test";

import { CARDS, HELLO, LINKSTEAD, PATIENCE, Process, browser, root } from "./cluster.js";
import { savePicture } from "./pictures.js";

/** @typedef {import("playwright-core").Page} Page */

const HOSTILE = `<img src=x onerror="window.hacked=1"></pre><script>window.hacked=1</script>`;

const scratch = mkdtempSync(join(tmpdir(), "linkstead-playground-"));

/** @type {Awaited<ReturnType<typeof browser>>} */
let chromium;
/** The programs of the two games that are built here. */
let [template, lab] = ["", ""];
/** @type {Process[]} */
const running = [];
/** Uncaught errors and violations of the Content-Security-Policy. @type {string[]} */
const faults = [];

/** Returns the path of the program. @param {string} cwd */
function build(cwd) {
  return execFileSync(join(root, "tests/scripts/prebuilt/build_game.py"), ["build"], { cwd, encoding: "utf8" }).trim();
}

before(async () => {
  execFileSync(LINKSTEAD, ["new", "my-game"], { cwd: scratch });
  [template, lab] = [build(join(scratch, "my-game")), build(join(root, "clients/js/browser/game"))];
  chromium = await browser();
});

after(async () => {
  await chromium?.close();
  rmSync(scratch, { recursive: true, force: true });
});

afterEach(async () => {
  for (const page of chromium.context.pages().slice(1)) await page.close();
  await Promise.all(running.splice(0).map((process) => process.end("SIGKILL")));
  assert.deepEqual(faults.splice(0), []);
});

/**
 * Starts `dev`, by default on free ports and with no records.
 * @param {string} program
 * @param {{ cwd?: string, web?: string, basePort?: number, env?: Record<string, string> }} [options]
 */
async function dev(program, { cwd = mkdtempSync(join(scratch, "dev-")), web = "127.0.0.1:0", basePort = 0, env } = {}) {
  const args = ["dev", "--base-port", String(basePort), "--web", web];
  const child = new Process(program, args, { cwd, env: { ...process.env, ...env } });
  running.push(child);
  const url = /http:\S+/.exec(await child.line("playground:"))?.[0] ?? "";
  return { child, cwd, url, web: new URL(url).host };
}

/** Returns the first of 100 free ports. They are below the ephemeral range, so they stay free during a restart. */
async function freeBasePort() {
  for (;;) {
    const base = 12_000 + 100 * Math.floor(Math.random() * 60);
    const servers = Array.from({ length: 100 }, (_, offset) => createServer().listen(base + offset, "127.0.0.1"));
    const bound = await Promise.allSettled(servers.map((server) => once(server, "listening")));
    await Promise.all(servers.map((server) => new Promise((closed) => server.close(closed))));
    if (bound.every(({ status }) => status === "fulfilled")) return base;
  }
}

/** Opens the playground and waits for its two players. @param {{ url: string }} game */
async function open({ url }, viewport = { width: 1440, height: 860 }) {
  const page = await chromium.context.newPage();
  page.setDefaultTimeout(PATIENCE);
  page.on("pageerror", (error) => faults.push(String(error)));
  page.on("console", (message) => {
    // The browser also logs each network error of a killed server, and the status of a rejected request. The page shows both.
    const expected = /net::ERR_|WebSocket connection|status of (400|503)/;
    if (message.type() === "error" && !expected.test(message.text())) faults.push(message.text());
  });
  await page.setViewportSize(viewport);
  await page.goto(url);
  for (const account of ["ann", "bob"]) await state(page, account, "open");
  return page;
}

/** @param {Page} page @param {string} account */
const card = (page, account) => page.getByRole("article", { name: `Player ${account}`, exact: true });
/** @param {Page} page @param {string} account @param {string} name */
const state = (page, account, name) => card(page, account).locator(`[data-state=${name}]`).waitFor();
/** @param {Page} page @param {string} label */
const control = (page, label) => page.getByLabel(label, { exact: true });
/** @param {Page} page @param {string} name */
const press = (page, name) => page.getByRole("button", { name, exact: true }).click();
/** @param {Page} page @param {string} name */
const picture = (page, name) => savePicture(page, `playground-${name}.png`, { fullPage: true });
/** @param {Page} page @param {string | RegExp} text */
const rows = (page, text) => page.locator("#rows", { hasText: text }).waitFor();
/** @param {Page} page @param {string} guest */
const accountOf = (page, guest) => card(page, guest).locator(".account code").innerText();
/** @param {Page} page @param {string} guest @param {number} coins */
const purse = async (page, guest, coins) =>
  page.locator("#rows tr", { hasText: new RegExp(`^"${await accountOf(page, guest)}"\\W*coins\\W*${coins}"`) }).waitFor();

/** @param {Page} page @param {Record<string, string | bigint>} values by label */
async function type(page, values) {
  for (const [label, value] of Object.entries(values)) await control(page, label).fill(String(value));
}

/** Runs `action`, and returns the outcome of the request that it sends, on one line. @param {Page} page */
async function send(page, account = "ann", action = () => press(page, "Send")) {
  const outcomes = card(page, account).locator(".outcome:has(strong)");
  const outcome = outcomes.nth(await outcomes.count());
  await action();
  return (await outcome.innerText()).replace(/\s+/g, " ");
}

describe("the playground of a new project", { timeout: 300_000 }, () => {
  it("shows replies, errors by name, pushes, timings and records", async () => {
    const page = await open(await dev(template));
    const ann = await accountOf(page, "ann");
    assert.match(await send(page), /^OK \d+\.\d+ m?s .*\{ coins: 10 \}/);
    await purse(page, "ann", 10);
    await press(page, "Mine.give");
    assert.equal(await control(page, "requestId").count(), 0);
    await page.getByText("The receiver's account").waitFor();
    await type(page, { to: "@bob", coins: "4" });
    assert.match(await send(page), /coins: 6/);
    await card(page, "bob").locator(".push", { hasText: new RegExp(`Mine.Gift.*from: "${ann}".*coins: 4`, "s") }).waitFor();
    const resend = () => card(page, "ann").getByRole("button", { name: "Resend" }).last().click();
    assert.match(await send(page, "ann", resend), /coins: 6/, "the same request id is not executed again");
    assert.match(await send(page), /coins: 2/, "a new request has a new id");
    assert.match(await send(page), /^NOT_ENOUGH_COINS .*The purse has too few coins\. \(code 1 of Mine\)/);
    await purse(page, "ann", 2);
    await purse(page, "bob", 8);
    assert.match(await page.locator("#timing").innerText(), /^4 replies · median \d/);
    await card(page, "ann").getByText("5 sent · 1 error · 0 pushes").waitFor();
    await card(page, "bob").getByText("2 pushes").waitFor();
    await picture(page, "template");
    await page.emulateMedia({ colorScheme: "dark" });
    await picture(page, "dark");

    await page.reload();
    await state(page, "ann", "open");
    await state(page, "bob", "open");
    assert.equal(await accountOf(page, "ann"), ann);
    await type(page, { coins: "1" });
    assert.match(await send(page), /coins: 1/, "the draft is restored, and ids are not reused");
    for (const width of [800, 360]) {
      await page.setViewportSize({ width, height: 740 });
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), width);
      await picture(page, `width-${width}`);
    }
  });

  it("is usable with the keyboard alone", async () => {
    const page = await open(await dev(template));
    /** @param {string[]} keys */
    const keys = async (...keys) => {
      for (const key of keys) await page.keyboard.press(key);
    };
    assert.match(await send(page, "ann", () => keys("/", "ArrowDown", "Enter", "Enter")), /coins: 10/);
    await keys("/", "g", "i", "v", "Enter", "@", "b", "o", "b", "Tab", "3");
    assert.match(await send(page, "ann", () => keys("Enter")), /coins: 7/);
    assert.match(await send(page, "bob", () => keys("Tab", "ArrowRight", "Enter")), /coins: 3/);
  });

  it("replaces the guests of a game that has lost its records", async () => {
    const first = await dev(template, { web: `127.0.0.1:${await freeBasePort()}` });
    const page = await open(first);
    const ann = await accountOf(page, "ann");
    await first.child.end("SIGKILL");
    // By default, the game would replace the guest itself.
    await dev(template, { web: first.web, env: { LINKSTEAD_GAME__KIT__ACCOUNTS__RENEW_LOST_GUESTS: "false" } });
    await card(page, "ann").locator(".account code", { hasText: /\w/, hasNotText: ann }).waitFor();
    await card(page, "ann").getByText("The game no longer has this guest").waitFor();
  });

  it("logs in more players by name, and sends as all of them", async () => {
    const page = await open(await dev(template, { env: { LINKSTEAD_LINKD__AUTH: "open" } }));
    for (const [account, problem] of [["ann", "already a player"], ["x".repeat(129), "1 to 128 bytes"]]) {
      await type(page, { Account: account });
      await press(page, "Log in");
      await page.getByRole("alert").getByText(problem).waitFor();
    }
    await type(page, { Account: "" });
    await press(page, "Log in");
    await state(page, "cara", "open");
    await press(page, "Disconnect bob");
    await state(page, "bob", "closed");
    await control(page, "all players").check();
    assert.match(await send(page, "bob"), /^closed/);
    await rows(page, /"ann".*"10".*"cara".*"10"/);
    await picture(page, "players");
    await press(page, "Connect bob");
    await state(page, "bob", "open");
    await press(page, "Remove cara");
    await press(page, "Send");
    await rows(page, /"ann".*"20".*"bob".*"10".*"cara".*"10"/);
    for (let added = 0; added < 7; added++) await press(page, "Log in");
    await page.getByRole("alert").getByText("the limit is 8 players").waitFor();
    assert.equal(await page.getByRole("article").count(), 8);
  });
});

describe("the playground's forms", { timeout: 300_000 }, () => {
  /** Returns the bytes that `prost` writes for a sample message. @param {string} name */
  const golden = (name) =>
    new RegExp(`^${name} (\\w+)`, "m").exec(readFileSync(join(root, "clients/js/test/everything.txt"), "utf8"))?.[1];
  /** @param {Page} page */
  const encoded = async (page) => /hex: "(\w*)"/.exec(await send(page))?.[1];

  it("encode the extremes of every scalar kind", async () => {
    const page = await open(await dev(lab));
    await press(page, "Lab.encode");
    assert.equal(await encoded(page), "");
    const [i32, i64] = [1n << 31n, 1n << 63n];
    await type(page, { int32: -i32, sint32: -i32, sfixed32: -i32, int64: -i64, sint64: -i64, sfixed64: -i64 });
    await type(page, { float: "-Infinity", double: "-1.5" });
    await control(page, "color").selectOption("ODD");
    assert.equal(await encoded(page), golden("low"));

    await type(page, { int32: i32 - 1n, sint32: i32 - 1n, sfixed32: i32 - 1n, uint32: "0xffffffff" });
    await type(page, { int64: i64 - 1n, sint64: i64 - 1n, sfixed64: i64 - 1n, uint64: 2n * i64 - 1n });
    await type(page, { fixed32: 2n * i32 - 1n, fixed64: 2n * i64 - 1n, float: ".5", double: String(Number.MAX_VALUE) });
    await type(page, { string: "héllo, 世界 🍺", bytes: "00 FF80", far: "1" });
    await control(page, "bool").check();
    await control(page, "color").selectOption("BLUE");
    assert.equal(await encoded(page), golden("high"));
    await control(page, "Encoding of bytes").selectOption("base64");
    await type(page, { bytes: "AP+A" });
    assert.equal(await encoded(page), golden("high"));
    await press(page, "Reset");
    assert.equal(await encoded(page), "");
  });

  it("edit nested, repeated, optional, map and oneof fields", async () => {
    const page = await open(await dev(lab));
    for (const label of ["Set inner", "Set maybe"]) await control(page, label).check();
    for (const list of ["manyStrings", "manyStrings", "manyStrings", "packedNumbers", "counts", "byNumber"]) {
      await press(page, `Add to ${list}`);
    }
    await type(page, { "manyStrings[0]": "a", "manyStrings[1]": "b", "manyStrings[2]": "c", "packedNumbers[0]": "-7" });
    await press(page, "Remove manyStrings[1]");
    await type(page, { "inner.uint64": "18446744073709551615", float: "0.1", bytes: "cafe" });
    await type(page, { "counts[0].key": "gold", "counts[0].value": "-9007199254740993" });
    await type(page, { "byNumber[0].key": "3", "byNumber[0].value.string": "three" });
    await control(page, "choice").selectOption("left");
    await type(page, { left: "dropped" });
    await control(page, "choice").selectOption("right");
    await control(page, "right.color").selectOption("BLUE");
    const reply = await send(page);
    for (const part of [
      ...[/float: 0\.1,/, /bytes: <ca fe>/, /inner: \{[^{]*uint64: 18446744073709551615/, /maybe: 0/],
      ...[/manyStrings: \["a", "c"\]/, /packedNumbers: \[-7\]/, /counts: \{ "gold": -9007199254740993 \}/],
      ...[/byNumber: \{ 3: \{[^{]*string: "three"/, /right: \{[^{]*color: BLUE/],
    ]) {
      assert.match(reply, part);
    }
    assert.doesNotMatch(reply, /left/);
    await control(page, "counts[0].key").scrollIntoViewIfNeeded();
    await picture(page, "form");
    await page.reload();
    await state(page, "ann", "open");
    assert.equal((await send(page)).split("Resend")[1], reply.split("Resend")[1], "the draft is restored");
  });

  it("name an invalid field, focus it and send nothing", async () => {
    const page = await open(await dev(lab));
    for (let rows = 0; rows < 2; rows++) await press(page, "Add to counts");
    await type(page, { "counts[0].key": "a" });
    for (const [label, text, problem] of [
      ["int32", "2147483648", "int32 must be between -2147483648 and 2147483647"],
      ["uint64", "-1", "uint64 must be between 0 and 18446744073709551615"],
      ["sint64", "1.5", "sint64 must be a whole number"],
      ["float", "1e39", "float is too large for a float"],
      ["double", "1,5", "double must be a number, NaN or Infinity"],
      ["bytes", "abc", "bytes must be pairs of hexadecimal digits"],
      ["counts[1].key", "a", "counts has the key a twice"],
    ]) {
      await type(page, { [label]: text });
      await press(page, "Send");
      assert.equal(await page.locator("#form-error").innerText(), `${problem}; nothing was sent.`);
      assert.equal(await page.locator(":focus[aria-invalid]").getAttribute("aria-label"), label);
      await type(page, { [label]: "" });
    }
    await send(page);
    assert.equal(await card(page, "ann").locator(".outcome").count(), 1);
  });

  it("cover the kit, whose modules start folded", async () => {
    const page = await open(await dev(CARDS));
    assert.equal(await page.locator("#modules button:visible", { hasText: "request" }).count(), 0);
    await page.locator("summary", { hasText: "Friends" }).click();
    await press(page, "Friends.request");
    await type(page, { account: "@ann" });
    assert.match(await send(page), /^SAME_PLAYER .*other than its sender/);
    await type(page, { account: "@bob" });
    assert.match(await send(page), /^OK/);
    await card(page, "bob").locator(".push", { hasText: await accountOf(page, "ann") }).waitFor();
    await picture(page, "kit");
    await press(page, "GameData.current");
    await press(page, "Subscribe");
    const digits = /[0-9a-f]{64}/;
    const hash = digits.exec(await card(page, "ann").getByText(digits).first().innerText())?.[0] ?? "";
    await press(page, "GameData.fetch");
    await type(page, { hash });
    assert.match(await send(page), /^OK.*Ember/s);
  });

  it("are replaced by a hint if descriptors are missing", async () => {
    const page = await open(await dev(HELLO));
    await page.getByRole("button", { name: "Hello.greet" }).waitFor();
    assert.match(await page.locator("#hint").innerText(), /no message descriptors.*\.descriptors\(…\)/);
    assert.equal(await page.locator("#form").isVisible(), false);
    await rows(page, "This game has no tables.");
    await picture(page, "hint");

    const partly = await open(await dev(lab));
    assert.equal(await partly.locator("#hint").isVisible(), false);
    await press(partly, "Lab.undescribed");
    assert.match(await partly.locator("#hint").innerText(), /has a message Undescribed/);
  });
});

describe("the playground's logs and records", { timeout: 300_000 }, () => {
  it("show markup as text", async () => {
    const page = await open(await dev(lab));
    await press(page, "Lab.write");
    await page.locator("#fields").getByText("The body. <script>").waitFor();
    assert.match(await send(page), /^NO_TITLE .*<img src=x/);
    await type(page, { title: HOSTILE, text: `${HOSTILE}\u202e` });
    const quoted = JSON.stringify(HOSTILE).slice(0, -1);
    assert.ok((await send(page)).includes(`text: ${quoted}\\u202e"`));
    await card(page, "bob").locator(".push", { hasText: quoted }).waitFor();
    await page.locator("td", { hasText: quoted }).nth(1).waitFor();
    await type(page, { Account: HOSTILE });
    await press(page, "Log in");
    await state(page, HOSTILE, "open");
    await press(page, "Lab.kick");
    await type(page, { text: HOSTILE });
    await press(page, "Send");
    await card(page, HOSTILE).getByText(`Code 5: ${HOSTILE}`).waitFor();
    await state(page, HOSTILE, "closed");
    await picture(page, "hostile");
    assert.equal(await page.locator("main img, main script").count(), 0);
    assert.equal(await page.evaluate(() => "hacked" in window), false);
  });

  it("are built without any API that parses markup", () => {
    const directory = join(root, "crates/dev/playground");
    for (const file of readdirSync(directory)) {
      const source = readFileSync(join(directory, file), "utf8");
      assert.doesNotMatch(source, /(inner|outer|Adjacent|set|parse)HTML|document\.write|DOMParser|ContextualFragment/, file);
    }
  });

  it("name the framework's errors, and number unnamed ones", async () => {
    const page = await open(await dev(lab));
    await press(page, "Lab.fail");
    assert.match(await send(page), /^REPLY_TOO_LARGE .*paginate the reply/);
    await type(page, { count: "1" });
    assert.match(await send(page), /^code 77 of Lab .*derive ErrorCode/);
  });

  it("keep the last 200 entries and cut long messages", async () => {
    const page = await open(await dev(lab));
    await press(page, "Lab.flood");
    await type(page, { count: "3000" });
    await press(page, "Send");
    const log = card(page, "ann").getByRole("log");
    await log.getByText("number 3000").waitFor();
    assert.equal(await log.locator(".entry").count(), 200);
    assert.ok(await log.evaluate((node) => node.scrollHeight - node.scrollTop - node.clientHeight < 2), "it follows");
    await card(page, "ann").getByText("3000 pushes").waitFor();
    await press(page, "Clear the log of ann");
    await press(page, "Lab.write");
    await type(page, { title: "long", text: "x".repeat(20_000) });
    const reply = await send(page);
    assert.ok(reply.length < 8_100 && reply.includes("cut at 8000 characters"));
    const height = async () => (await log.locator(".outcome").boundingBox())?.height ?? 0;
    assert.ok((await height()) < 300);
    await log.locator(".outcome").getByRole("button", { name: "Show all" }).click();
    assert.ok((await height()) > 1000);
  });

  it("scan a table in pages, and get one record", async () => {
    const page = await open(await dev(lab));
    await press(page, "Lab.fill");
    await type(page, { count: "60" });
    await send(page);
    await control(page, "Table").selectOption("number");
    await rows(page, '0{ "value": "18446744073709551615" }');
    assert.equal(await page.locator("tbody tr").count(), 50);
    await press(page, "Next page");
    await rows(page, /^keyvalue50\{/);
    assert.equal(await page.locator("tbody tr").count(), 10);
    assert.ok(await page.getByRole("button", { name: "Next page" }).isDisabled());
    for (const [key, shown] of [["7", '7{ "value": "18446744073709551608" }'], ["60", "No record"], ["<b>", '"<b>"']]) {
      await type(page, { "Record key": key });
      await press(page, "Get");
      await rows(page, shown);
    }
  });
});

describe("the playground after a restart of dev", { timeout: 300_000 }, () => {
  it("reconnects, keeps its logs and shows new protocols", async () => {
    const basePort = await freeBasePort();
    const first = await dev(lab, { basePort });
    const page = await open(first);
    await press(page, "Lab.write");
    await type(page, { title: "before" });
    await send(page);
    await first.child.end("SIGINT");
    await state(page, "ann", "reconnecting");
    await page.getByText("the game is not running").waitFor();
    await press(page, "Log in");
    await state(page, "cara", "reconnecting");
    await press(page, "Log in");
    await state(page, "dan", "reconnecting");
    await press(page, "Disconnect dan");
    await picture(page, "restart");

    await dev(lab, { ...first, basePort, env: { LAB_EXTRA: "1" } });
    for (const account of ["ann", "bob", "cara"]) await state(page, account, "open");
    await page.getByRole("button", { name: "Extra.repeat" }).waitFor();
    assert.equal(await control(page, "title").inputValue(), "before");
    await type(page, { title: "later" });
    await control(page, "cara").check();
    assert.match(await send(page, "cara"), /^OK/);
    await state(page, "dan", "closed");
    await card(page, "ann").getByText("1 sent · 0 errors · 2 pushes").waitFor();
    await rows(page, /"before".*"later"/);
  });

  it("reloads itself if the gateway has moved", async () => {
    const first = await dev(lab);
    const page = await open(first);
    await first.child.end("SIGKILL");
    await state(page, "ann", "reconnecting");
    await dev(lab, first);
    await state(page, "ann", "open");
    assert.match(await send(page), /^OK/);
  });
});

// It comes last, since it edits the project that the tests above use.
describe("dev --watch", { timeout: 600_000 }, () => {
  const cwd = join(scratch, "my-game");
  /** @param {string} file */
  const read = (file) => readFileSync(join(cwd, file), "utf8");

  /** Saves by a rename, as many editors do. @param {string} file @param {string} old @param {string} text */
  function save(file, old, text) {
    assert.ok(read(file).includes(old), `${file} lacks ${old}`);
    writeFileSync(join(cwd, `${file}.tmp`), read(file).replace(old, text));
    renameSync(join(cwd, `${file}.tmp`), join(cwd, file));
  }

  async function watch() {
    const args = ["run", "--", "dev", "--watch", "--base-port", "0", "--types", "web/game.js"];
    const watcher = new Process(join(root, "tests/scripts/prebuilt/cargo"), args, { cwd });
    running.push(watcher);
    /** Waits for a later line, however long a build takes. @param {string} text */
    const next = (text) =>
      Promise.race([
        new Promise((resolve) => watcher.waiting.push({ text, resolve })),
        watcher.ended.then(() => assert.fail(`the watcher ended without "${text}"`)),
      ]);
    await next("waiting for a save");
    return { watcher, next, url: /http:\S+/.exec(await watcher.line("playground:"))?.[0] ?? "" };
  }

  it("stops its cluster gracefully, even if it is killed", async () => {
    for (const signal of /** @type {const} */ (["SIGKILL", "SIGTERM"])) {
      const { watcher } = await watch();
      // The cluster has the same standard output, which closes when both have exited.
      const closed = once(watcher.child, "close");
      watcher.child.kill(signal);
      assert.deepEqual(await closed, signal === "SIGKILL" ? [null, signal] : [0, null]);
      assert.equal(watcher.seen.at(-1), "stopped");
    }
    assert.deepEqual(readdirSync(join(cwd, "target/debug/.linkstead-watch")), []);
  });

  it("runs each good save on the same records, and survives the bad ones", async () => {
    const { watcher, next, url } = await watch();
    const page = await open({ url });
    const error = page.locator("#build-error");
    const starts = () => watcher.seen.filter((line) => line.includes("the cluster is up")).length;
    const dig = async () => {
      await card(page, "ann").getByText("Logged in").nth(starts() - 1).waitFor();
      return /coins: (\d+)/.exec(await send(page))?.[1];
    };
    assert.equal(await dig(), "10");

    save("linkstead.toml", "coins_per_dig = 10", "coins_per_dug = 10");
    await error.getByText("coins_per_dug").waitFor();
    assert.equal(starts(), 1, "a bad setting stops nothing");
    save("linkstead.toml", "coins_per_dug = 10", "coins_per_dig = 100");
    await next("the new build is running");
    assert.equal(await dig(), "110");

    const mistake = `purse.coins += missing; // ${HOSTILE}`;
    save("src/mine.rs", "purse.coins += found;", mistake);
    await next("failed to build the game");
    await error.getByText(mistake).waitFor();
    assert.equal(await dig(), "210");
    await picture(page, "build-error");
    await page.setViewportSize({ width: 360, height: 740 });
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360);
    await picture(page, "build-error-360");

    // The fix arrives during the build of another save.
    save("proto/game.proto", "message Balance {", "message Balance {\n");
    await next("proto/game.proto changed");
    const handler = "#[handler] async fn rest(&self, _tx: &mut Tx, dig: Dig) -> Result<Dig> { Ok(dig) }";
    save("src/mine.rs", "/// With `once`", `${handler}\n/// With \`once\``);
    save("src/mine.rs", mistake, "purse.coins += 2 * found;");
    await next("the new build is running");
    assert.equal(await dig(), "410");
    await page.getByRole("button", { name: "Mine.rest" }).waitFor();
    await error.waitFor({ state: "hidden" });
    assert.match(read("web/game.js"), /Mine\.rest/);

    save("src/mine.rs", 'table = "purse"', 'table = "wallet"');
    await next("failed to start the new build");
    await error.getByText("id 1 is registered to table `purse`").waitFor();
    assert.equal(await dig(), "610", "the previous build is back");
    assert.equal(starts(), 4);
    await watcher.end();
  });
});
