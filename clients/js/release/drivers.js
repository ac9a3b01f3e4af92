// @ts-check
/** Builds the JavaScript conformance driver, and runs the suite. */

import { execFile } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { promisify } from "node:util";

import { TAVERN, root } from "../browser/cluster.js";

export const CLIENT = join(root, "clients/js");
export const PROGRAMS = dirname(TAVERN);
export const NODE = [process.execPath, "--no-warnings"];
/** @type {{ files: string[] }} */
const manifest = JSON.parse(readFileSync(join(CLIENT, "package.json"), "utf8"));
/** The modules that a game imports. */
export const MODULES = manifest.files.filter((name) => name.endsWith(".js"));

/** Returns the output of a command that must succeed. @param {string} program @param {string[]} args */
async function run(program, args, cwd = root) {
  try {
    return (await promisify(execFile)(program, args, { cwd })).stdout;
  } catch (cause) {
    throw new Error(`${program} failed: ${/** @type {{ stdout?: string }} */ (cause).stdout}`, { cause });
  }
}

/** Runs the conformance suite, and prints its results. @param {string[]} options @param {string[]} driver */
export async function conform(options, driver) {
  console.log(await run(join(PROGRAMS, "conformance"), [...options, "--", ...driver]));
}

/**
 * Returns a temporary directory with `driver.js`, the generated `conformance.js`, and the client in `node_modules`.
 * @param {import("node:test").TestContext} test
 */
export async function buildDriver(test) {
  const directory = mkdtempSync(join(tmpdir(), "linkstead-driver-"));
  test.after(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, "conformance.js"), await run(join(PROGRAMS, "conformance-game"), ["types", "js"]));
  writeFileSync(join(directory, "package.json"), JSON.stringify({ type: "module" }));

  cpSync(join(CLIENT, "test/consumer/driver.ts"), join(directory, "driver.ts"));
  const flags = ["--noCheck", "--target", "es2022", "--module", "esnext"];
  await run(join(CLIENT, "node_modules/.bin/tsc"), [...flags, "driver.ts"], directory);

  const installed = join(directory, "node_modules/linkstead");
  mkdirSync(installed, { recursive: true });
  for (const name of [...MODULES, "package.json"]) cpSync(join(CLIENT, name), join(installed, name));
  return directory;
}
