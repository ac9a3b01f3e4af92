// @ts-check
/**
 * Makes the four templates and the tutorial's game as the last release had them, applies the changelog's upgrade steps, and
 * runs their tests with the test build. LINKSTEAD_TEST_PROGRAMS names another directory of the programs.
 */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { after, before, it } from "node:test";

import { BLOCK, applyDeletions, applyEdits, readSections } from "./page-edits.js";
import { LAST_RELEASE, STEPS } from "./upgrade-steps.js";

const ROOT = resolve(import.meta.dirname, "../../..");
const PROGRAMS = process.env.LINKSTEAD_TEST_PROGRAMS ?? resolve(ROOT, process.env.CARGO_TARGET_DIR ?? "target", "debug");
/** Its `cargo` compiles a project against the libraries of the test build. */
const PREBUILT = join(ROOT, "tests/scripts/prebuilt");
const COMMAND_MS = 600_000;
const BOTS = "dev --base-port 0 --bots 4 --seconds 1";

const scratch = mkdtempSync(join(tmpdir(), "linkstead-upgrade-"));
const release = join(scratch, "release");
/** The steps that have changed a file. */
const applied = new Set();

before(() => {
  const archive = join(scratch, "release.tar");
  execFileSync("git", ["archive", `--output=${archive}`, LAST_RELEASE, "crates/cli", "docs/tutorial"], { cwd: ROOT });
  mkdirSync(release);
  execFileSync("tar", ["--extract", `--file=${archive}`, `--directory=${release}`]);

  const [rust, tutorial] = ["rust", "tutorial"].map((name) => create(name, "RUST"));
  const others = [create("typescript", "TYPESCRIPT"), create("arena", "ARENA"), create("none", "NONE")];
  followTutorial(tutorial);
  [rust, tutorial, ...others].forEach(upgrade);
});

after(() => rmSync(scratch, { recursive: true, force: true }));

/** Returns the output of a command that must succeed. @param {string} name the project @param {string} command */
function run(name, command) {
  const PATH = [PREBUILT, PROGRAMS, process.env.PATH].join(delimiter);
  const env = { ...process.env, PATH, LINKSTEAD_PROGRAMS: PROGRAMS, NODE_TEST_CONTEXT: undefined };
  const [program, ...args] = command.split(" ");
  const ended = spawnSync(program, args, { cwd: join(scratch, name), env, encoding: "utf8", timeout: COMMAND_MS });

  const output = `${ended.stdout}${ended.stderr}`;
  assert.equal(ended.status, 0, `${command}: ${ended.error ?? output}`);
  return output;
}

/**
 * Writes the files of the last release's `linkstead new my-game`, without building that program. Returns the project's name.
 * @param {string} name
 * @param {string} template the name of its list of files in the program's source
 */
function create(name, template) {
  const sources = join(release, "crates/cli/src/new");
  const lists = readFileSync(join(sources, "template.rs"), "utf8").split("\nstatic ");
  const list = lists.find((it) => it.startsWith(`${template}:`)) ?? assert.fail(`there is no template ${template}`);

  for (const [, file, source] of list.matchAll(/\(\s*"(.+?)",\s*include_str!\("(.+?)"\)/g)) {
    const text = readFileSync(join(sources, source), "utf8")
      .replace("{{source}}", `path = ${JSON.stringify(join(ROOT, "provider"))}`)
      .replace("{{kit}}", `path = ${JSON.stringify(join(ROOT, "crates/kit"))}`);
    const path = join(scratch, name, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }
  return name;
}

/** Makes the changes of all chapters, and runs only the commands that change the project. @param {string} name */
function followTutorial(name) {
  const project = join(scratch, name);
  // A reader gets this directory from `dev --types`.
  mkdirSync(join(project, "web"));

  for (const section of readSections(join(release, "docs/tutorial"))) {
    for (const { groups: { info = "", code = "" } = {} } of section.matchAll(BLOCK)) {
      if (info === "sh ci") code.match(/^(cargo add|mkdir) .*/gm)?.forEach((command) => run(name, command));
    }
    applyDeletions(section, project);
    applyEdits(section, project);
  }
}

/** @param {string} name */
function upgrade(name) {
  const project = join(scratch, name);
  for (const step of STEPS) {
    for (const file of globSync(step.files, { cwd: project })) {
      const old = readFileSync(join(project, file), "utf8");
      const text = old.replace(step.old, step.text ?? "");
      if (text !== old) applied.add(step);
      writeFileSync(join(project, file), text);
    }
  }
}

it("each step is among the changelog's upgrade steps", () => {
  const newest = readFileSync(join(ROOT, "CHANGELOG.md"), "utf8").split("\n## ")[1];
  const section = newest.split("\n### ").find((it) => it.startsWith("Upgrade steps\n")) ?? "";
  const words = section.replace(/\s+/g, " ");

  for (const { quotes, old } of STEPS) {
    assert.ok(quotes.length > 0, `the step for ${old} quotes nothing`);
    for (const quote of quotes) assert.ok(words.includes(quote), `the changelog's upgrade steps lack "${quote}"`);
  }
});

it("each step changes a project", () => {
  assert.deepEqual(STEPS.filter((step) => !applied.has(step)), []);
});

it("the Rust template passes its tests, and serves its bots", () => {
  assert.match(run("rust", "cargo test"), /test result: ok\. [1-9]/);
  run("rust", `cargo run -- ${BOTS}`);
});

it("the tutorial's game passes its tests, and accepts its configurations", () => {
  assert.match(run("tutorial", "cargo test"), /test result: ok\. [1-9]/);
  run("tutorial", "cargo run -- print-config --serve --config serve.toml");
  run("tutorial", "cargo run -- print-config --config cluster.toml");
});

for (const name of ["typescript", "arena"]) {
  it(`the template ${name} passes its tests, and serves its bots`, () => {
    run(name, "npm install --ignore-scripts --no-audit --no-progress");
    assert.match(run(name, "npm test"), /pass [1-9]/);
    run(name, `linkstead ${BOTS}`);
  });
}

it("the template without code passes its check, and serves its bots", () => {
  run("none", "linkstead data check");
  run("none", "linkstead check-config --serve");
  run("none", `linkstead ${BOTS}`);
});
