// @ts-check
/**
 * The logs of a test file's child processes. `./test.sh` names a directory for them and prints their ends. They are
 * removed if the file passes.
 */

import { appendFileSync, mkdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";

const root = process.env.LINKSTEAD_TEST_LOGS;
const directory = root && join(root, "node", basename(process.argv[1] ?? "unnamed"));
/** @type {import("node:child_process").ChildProcess[]} */
const children = [];

process.on("exit", (code) => {
  // After an early exit, no hook stops them.
  for (const child of children) child.kill("SIGKILL");
  if (directory && !code && !process.exitCode) rmSync(directory, { recursive: true, force: true });
});

/**
 * Copies the piped output of a child to its log. Returns false if logs are not kept.
 * @param {import("node:child_process").ChildProcess} child
 * @param {string} program
 */
export function keepLog(child, program) {
  children.push(child);
  if (!directory) return false;
  mkdirSync(directory, { recursive: true });
  const log = join(directory, `${basename(program)}.${children.length}.log`);
  appendFileSync(log, `$ ${child.spawnargs.join(" ")}\n`);
  for (const stream of [child.stdout, child.stderr]) stream?.on("data", (data) => appendFileSync(log, data));
  child.on("exit", (code, signal) => appendFileSync(log, `[exited: ${signal ?? code}]\n`));
  return true;
}
