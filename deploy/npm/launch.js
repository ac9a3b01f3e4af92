/** Runs a program of the package for this platform. Nothing is downloaded or compiled. */

import { spawn } from "node:child_process";
import { createRequire } from "node:module";
import { constants } from "node:os";
import { isatty } from "node:tty";

const require = createRequire(import.meta.url);
const PACKAGE = `@linkstead/server-${process.platform}-${process.arch}`;
const IS_WINDOWS = process.platform === "win32";
/** @type {NodeJS.Signals[]} */
const SIGNALS = IS_WINDOWS ? ["SIGINT", "SIGBREAK", "SIGHUP"] : ["SIGINT", "SIGQUIT", "SIGHUP", "SIGTERM"];

/** Runs the program with this process's arguments, and ends as it does. @param {string} name */
export function launch(name) {
  // Without a listener, a signal would end this process and leave the program running.
  for (const signal of SIGNALS) process.on(signal, () => reachesProgram(signal) || child.kill(signal));

  const program = locate(name);
  const child = spawn(program, process.argv.slice(2), { stdio: "inherit" });
  child.on("error", (error) => fail(name, `${error.message}; check that this system can run ${program}`));
  child.on("exit", (code, signal) => {
    if (!signal) process.exit(code);

    // The exit code serves for a signal that Node ignores, such as SIGPIPE.
    process.exitCode = 128 + constants.signals[signal];
    process.removeAllListeners(signal);
    process.kill(process.pid, signal);
  });
}

/**
 * Returns whether a terminal sends this signal to the program too. A second one would cut its graceful stop short.
 * @param {NodeJS.Signals} signal
 */
function reachesProgram(signal) {
  return IS_WINDOWS || (signal === "SIGINT" && [0, 1, 2].some(isatty));
}

/** @param {string} name */
function locate(name) {
  try {
    return require.resolve(`${PACKAGE}/${name}${IS_WINDOWS ? ".exe" : ""}`);
  } catch {
    const built = Object.keys(require("./package.json").optionalDependencies);
    const cause = built.includes(PACKAGE)
      ? `the package ${PACKAGE} is missing; install it, or install linkstead-server again without --omit=optional`
      : `there is no package ${PACKAGE}, only ${built.join(", ")}; build the program with cargo`;
    return fail(name, cause);
  }
}

/** @param {string} name @param {string} cause @returns {never} */
function fail(name, cause) {
  console.error(`failed to start ${name}: ${cause}`);
  process.exit(1);
}
