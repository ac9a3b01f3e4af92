// @ts-check
/**
 * Follows the pages of docs/tutorial as a reader does. A block is a step if it is fenced as `sh ci`, or follows a line such as
 * "Create `FILE`:". So is a line that starts with "Delete `FILE`". The commands use the default ports.
 */

import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { delimiter, dirname, join } from "node:path";

import { LINKSTEAD, Process, root } from "../browser/cluster.js";
import { BLOCK, applyDeletions, edit, readSections } from "./page-edits.js";

const PAGES = join(root, "docs/tutorial");
/** Before the deployment, a command must be the same in sh, PowerShell and cmd. */
const PORTABLE = /^((cargo|linkstead|cd|mkdir) [\w ./:-]+\n)+$/;
/** Ends a script's process group even if this process is killed. */
const END_WITH_PARENT = "(tail --pid=$PPID -f /dev/null; kill -KILL 0) > /dev/null 2>&1 &";
/** Builds and the browser take the cores, and the game must not refuse requests or matches for that. */
const NO_SHEDDING = {
  LINKSTEAD_PROVIDER__OVERLOAD__THRESHOLD: "5s",
  LINKSTEAD_PROVIDER__OVERLOAD__OVERLOAD: "10s",
  LINKSTEAD_PROVIDER__MATCHES__TICK_DELAY_MAX: "10s",
};

export class Reader {
  #scratch = mkdtempSync(join(tmpdir(), "linkstead-tutorial-"));
  project = join(this.#scratch, "my-game");
  /** The sections that are still to be followed. */
  sections = readSections(PAGES);
  /** The running `dev --watch`. @type {Process | undefined} */
  #watcher;
  /** @type {Set<Process>} */
  #running = new Set();
  #env = environment();
  #isDeploying = false;

  /**
   * Applies the steps of the next section, and waits for the build that they cause. Returns its last command.
   * @param {string} title
   * @param {(text: string) => string} [adapt]
   */
  async follow(title, adapt = (text) => text) {
    const section = adapt(this.sections.shift() ?? "");
    assert.equal(section.split("\n")[0], title);

    applyDeletions(section, this.project);

    let command;
    let hasNewCode = false;
    for (const { groups = {} } of section.matchAll(BLOCK)) {
      const { verb = "", file, info = "", code = "" } = groups;
      if (file) {
        edit(verb, join(this.project, file), code);
        hasNewCode ||= file.startsWith("src/");
      } else if (info.startsWith("sh ci")) {
        if (!this.#isDeploying) assert.match(code, PORTABLE);
        command = await this.run(code, info.split("background:")[1]);
      }
    }

    if (hasNewCode && this.#watcher) await this.watcherPrints("the new build is running");
    return command;
  }

  /** Waits until a script has succeeded, or has printed `ready`. @param {string} script @param {string} [ready] */
  async run(script, ready) {
    const cwd = script.startsWith("linkstead new") ? this.#scratch : this.project;
    const options = { cwd, env: this.#env, detached: true };
    const command = new Process("bash", ["-ec", `${END_WITH_PARENT}\nexec 2>&1\n${script}`], options);
    const closed = once(command.child, "close").finally(() => this.#running.delete(command));
    this.#running.add(command);
    if (script.includes("--watch")) this.#watcher = command;

    if (ready) await nextLine(command, ready);
    else assert.deepEqual(await closed, [0, null], `${script}\n${command.seen.join("\n")}`);
    return command;
  }

  /** @param {string} text */
  watcherPrints(text) {
    assert.ok(this.#watcher);
    return nextLine(this.#watcher, text);
  }

  /** Presses Ctrl-C in the terminal of `dev`. */
  async stopWatcher() {
    assert.ok(this.#watcher);
    signalGroup(this.#watcher, "SIGINT");
    await once(this.#watcher.child, "close");
    this.#watcher = undefined;
    this.#isDeploying = true;
  }

  close() {
    for (const command of this.#running) signalGroup(command, "SIGKILL");
    this.#running.clear();
    rmSync(this.#scratch, { recursive: true, force: true, maxRetries: 5 });
  }
}

/** Builds against the libraries of the test build, if TUTORIAL_CARGO is `prebuilt`. */
function environment() {
  const programs = dirname(LINKSTEAD);
  const isReal = process.env.TUTORIAL_CARGO !== "prebuilt";
  const PATH = (isReal ? programs : join(root, "tests/scripts/prebuilt")) + delimiter + process.env.PATH;
  const ownBuild = isReal && { CARGO_TARGET_DIR: undefined, CARGO_PROFILE_TEST_DEBUG: undefined };
  return { ...process.env, ...ownBuild, ...NO_SHEDDING, PATH, LINKSTEAD_PROGRAMS: programs };
}

/** Waits for a later line, however long a build takes. @param {Process} command @param {string} text */
async function nextLine(command, text) {
  const line = (/** @type {string} */ text) => new Promise((resolve) => command.waiting.push({ text, resolve }));
  const first = await Promise.race([line(text), line("watch: failed"), command.ended]);
  assert.ok(String(first).includes(text), `expected "${text}" after:\n${command.seen.slice(-80).join("\n")}`);
}

/** @param {Process} command @param {NodeJS.Signals} signal */
function signalGroup({ child }, signal) {
  try {
    if (child.pid) process.kill(-child.pid, signal);
  } catch (error) {
    if (/** @type {NodeJS.ErrnoException} */ (error).code !== "ESRCH") throw error;
  }
}
