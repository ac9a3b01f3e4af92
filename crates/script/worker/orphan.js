// Ends a worker whose provider has died, also while a rule loops. On Linux the kernel does that, and no thread is needed.

import { Worker } from "node:worker_threads";

/** On Windows the parent's ID stays after its death. Elsewhere a dead parent takes signals until it is reaped. */
const WATCH = `const parent = ${process.ppid};
const end = () => process.kill(process.pid, "SIGKILL");
process.on("uncaughtException", end);
setInterval(() => (process.ppid === parent ? process.kill(parent, 0) : end()), 500);`;

/** Starts the thread if the provider has allowed one, and then gives that permission up. */
export function watchProvider() {
  if (!process.permission?.has("worker")) return;

  // Without streams of its own, it would make the pipe of the replies non-blocking.
  new Worker(WATCH, { eval: true, stdout: true, stderr: true }).unref();
  Reflect.get(process.permission, "drop")?.("worker");
}
