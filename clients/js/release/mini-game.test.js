// @ts-check
/** The conformance suite in a context without the web's globals, over a mock of `wx.connectSocket`. */

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { it } from "node:test";

import { TAVERN, root } from "../browser/cluster.js";

it("a mini game passes the conformance suite", (test) => {
  const directory = mkdtempSync(join(tmpdir(), "linkstead-mini-game-"));
  test.after(() => rmSync(directory, { recursive: true, force: true }));
  /** Returns the output of a command that must succeed. @param {string} program @param {string[]} args */
  const run = (program, args) => {
    const { status, stdout, stderr, error } = spawnSync(program, args, { cwd: directory, encoding: "utf8" });
    assert.equal(status, 0, `${program} ${args.join(" ")}: ${error ?? stdout + stderr}`);
    return stdout;
  };
  const programs = dirname(TAVERN);
  const client = join(root, "clients/js");
  writeFileSync(join(directory, "conformance.js"), run(join(programs, "conformance-game"), ["types", "js"]));
  cpSync(join(client, "test/consumer/driver.ts"), join(directory, "driver.ts"));
  run(join(client, "node_modules/.bin/tsc"), ["--noCheck", "--target", "es2022", "--module", "esnext", "driver.ts"]);
  const node = [process.execPath, "--experimental-websocket", "--no-warnings"];
  const driver = [...node, join(client, "release/mini-game-driver.js"), directory];
  console.log(run(join(programs, "conformance"), ["--transport", "ws", "--jobs", "1", "--row", "TypeScript", "--", ...driver]));
});
