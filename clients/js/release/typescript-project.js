// @ts-check
/**
 * A TypeScript project outside the checkout, with no Rust on the PATH. LINKSTEAD_TEST_PROGRAMS names the directory of
 * the programs, and LINKSTEAD_TEST_SEEDS the number of simulations.
 */

import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join, relative } from "node:path";
import { after, before } from "node:test";
import { pathToFileURL } from "node:url";

import { LINKSTEAD, PATIENCE, Process, root } from "../browser/cluster.js";
import { connect } from "../linkstead.js";
import { guest, memoryStorage } from "../login.js";
import { deferrer } from "./rolling.js";

/** @import { TestContext } from "node:test" */

export const SEEDS = Number(process.env.LINKSTEAD_TEST_SEEDS ?? 2);

/** @param {ReturnType<typeof deferrer>} defer @param {string} address */
export async function logIn(defer, address) {
  const client = connect({ url: `ws://${address}`, login: guest(memoryStorage()), retryFirstLogin: true });
  defer(() => client.close());
  await client.ready();
  return client;
}

/** Creates the project of one test file. @param {string[]} flags further ones of `linkstead new` */
export function newProject(flags = []) {
  return project((game, env) => execFileSync("linkstead", ["new", game, "--language", "typescript", ...flags], { env }));
}

/** Copies an example's sources as the project of one test file. @param {string} name */
export function exampleProject(name) {
  const example = join(root, "examples", name);
  const isBuilt = (/** @type {string} */ path) => /^(node_modules|data|dist|generated|test.kit)$/.test(relative(example, path));
  return project((game) => cpSync(example, game, { recursive: true, filter: (path) => !isBuilt(path) }));
}

/** @param {(directory: string, env: NodeJS.ProcessEnv) => unknown} create */
function project(create) {
  const home = mkdtempSync(join(tmpdir(), "linkstead-typescript-"));
  const game = join(home, "my game", "gold");
  const tools = join(home, "tools");
  const env = {
    HOME: home,
    TZ: "Asia/Tokyo",
    PATH: [process.env.LINKSTEAD_TEST_PROGRAMS ?? dirname(LINKSTEAD), tools].join(delimiter),
    // The browser takes the cores, and the game must not refuse requests for that.
    LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD: "2s",
    LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD: "4s",
  };

  before(async () => {
    mkdirSync(tools);
    for (const tool of ["node", "npm", "sh"]) {
      symlinkSync(execFileSync("sh", ["-c", `command -v ${tool}`], { encoding: "utf8" }).trim(), join(tools, tool));
    }
    create(game, env);
    // With the user's settings for the registry.
    execFileSync("npm", ["install", "--ignore-scripts", "--no-audit", "--no-progress"], { cwd: game });
  });
  after(() => rmSync(home, { recursive: true, force: true }));

  /** Returns the output of a command that must have this exit code. @param {string} command @returns {Promise<string>} */
  async function run(command, status = 0) {
    const [program, ...args] = command.split(" ");
    const [code, output] = await new Promise((resolve) => {
      execFile(program, args, { cwd: game, env, timeout: (4 + SEEDS) * PATIENCE }, (error, stdout, stderr) => {
        resolve([error ? error.code : 0, stdout + stderr]);
      });
    });
    assert.equal(code, status, `${command}: ${output}`);
    return output;
  }

  /** Returns functions that start a program and change a file. Both are undone after the test. @param {TestContext} test */
  function prepare(test) {
    const defer = deferrer(test);

    /** @param {string} program @param {string[]} args */
    function start(program, args) {
      const started = new Process(program, args, { cwd: game, env });
      defer(() => started.end(args.includes("--watch") ? "SIGTERM" : "SIGKILL"));
      return started;
    }

    /** @param {string} name @param {string} old @param {string} text */
    function edit(name, old, text) {
      const original = readFileSync(join(game, name), "utf8");
      assert.ok(original.includes(old), `${name} lacks ${old}`);
      defer(() => writeFileSync(join(game, name), original));
      writeFileSync(join(game, name), original.replace(old, text));
    }
    return { defer, start, edit };
  }

  /** Returns the game's types, which use this checkout's client. Node imports each `name` once. */
  async function loadTypes(name = "game") {
    const text = await run("linkstead types js");
    const file = join(home, `${name}.mjs`);
    writeFileSync(file, text.replaceAll('from "./', `from "${pathToFileURL(join(root, "clients/js"))}/`));
    return import(pathToFileURL(file).href);
  }

  return { home, game, env, run, prepare, loadTypes };
}
