// @ts-check
/**
 * `check-config` accepts each `toml` block of the manual's pages about running a game. It starts no node, so the hosts
 * and files that a block names need not exist. `blocks.test.js` runs the blocks of the other pages.
 */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, it } from "node:test";

import { LINKSTEAD, PATIENCE, root } from "../browser/cluster.js";
import { isChecked, readBlocks } from "./page-blocks.js";

const programs = process.env.LINKSTEAD_TEST_PROGRAMS ?? dirname(LINKSTEAD);
const home = mkdtempSync(join(tmpdir(), "linkstead-settings-"));
const game = join(home, "my-game");
/** It has the project's settings without its game. */
const cluster = join(home, "cluster");

/** A warning, a success, or a file that only the reader's machine has. */
const ACCEPTED = /^warning: |^the configuration is |can't be read: No such file|^$/;

before(() => {
  execFileSync(join(programs, "linkstead"), ["new", game, "--language", "none"]);
  cpSync(join(game, "linkstead.toml"), join(cluster, "linkstead.toml"));
});
after(() => rmSync(home, { recursive: true, force: true }));

/** Returns the pages that the contents list for one server and for a cluster, with their references. */
function operationsPages() {
  const contents = readFileSync(join(root, "docs/README.md"), "utf8");
  const parts = [/^## Run one server$[^]*?^## /m, /^## Run a cluster$[^]*?^## /m, /^\| Details of one server .*/m, /^\| Details of a cluster .*/m];

  return parts.flatMap((part) => {
    const text = part.exec(contents)?.[0] ?? assert.fail(`docs/README.md lacks ${part}`);
    return [...text.matchAll(/\]\(([\w/-]+\.md)\)/g)].map(([, path]) => `docs/${path}`);
  });
}

/** Checks a block on top of the project's settings, alone and with each of its profiles. @param {boolean} isForServe @param {string} text */
function check(isForServe, text) {
  // Outside a project, it checks the sections of every role, but not with the defaults of `serve`.
  const cwd = isForServe ? game : cluster;
  const args = isForServe ? ["check-config", "--serve"] : ["check-config"];
  writeFileSync(join(cwd, "block.toml"), text);
  const profiles = [...text.matchAll(/^\[profile\.([\w-]+)\]/gm)].map(([, name]) => [`--profile=${name}`]);

  for (const profile of [[], ...profiles]) {
    const flags = [...args, "--config=block.toml", ...profile];
    const { status, stdout, stderr, error } = spawnSync(join(programs, "linkstead"), flags, { cwd, encoding: "utf8", timeout: PATIENCE });
    assert.ifError(error);

    const output = stdout + stderr;
    assert.deepEqual(output.split("\n").filter((line) => !ACCEPTED.test(line)), []);
    assert.ok(status === 0 || output.includes("can't be read"), `check-config exited with ${status}`);
  }
}

for (const path of operationsPages()) {
  const page = readFileSync(join(root, path), "utf8");
  if (isChecked(path, page)) continue;

  for (const { language, line, text } of readBlocks(path, page).blocks) {
    if (language === "toml") it(`${path}:${line}`, () => check(path.endsWith("/serve.md"), text));
  }
}
