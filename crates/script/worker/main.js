// A process that runs the rules of rooms for a provider. It answers each request on standard input with one reply on
// standard output, in order, and ends with its pipes.
//
// | file | purpose |
// |---|---|
// | boot, orphan, pipe, protocol | the start without files, the end, the frames, and their messages |
// | worker, version | the rooms and the versions of the code in this process |
// | room, undo, frozen, freezer, effects | a tick, and a rejected input |
// | rules, sandbox, standard | a call of a rule, and the globals that it has |
// | play, dice, delay, seats, tables, past, pushes | what a rule calls |
// | view | the entities that players see |
// | snapshot, flat, state-message | the stored state, and its message |
// | rehearsal, plain-data, reports | the checks of development, and the lines for the log |
// | codec/, values | protobuf |
// | stepped-room | the room of the test kit |

/// <reference lib="esnext" />

import { Writer } from "./codec/writer.js";
import { watchProvider } from "./orphan.js";
import { Frames, sendFrame } from "./pipe.js";
import { decoderOf, encoderOf } from "./protocol.js";
import { Worker } from "./worker.js";

/** Reading the resident memory takes a system call. On Linux, the provider reads it by itself. */
const MEMORY_REPORT_MS = process.platform === "linux" ? Infinity : 100;

const writer = new Writer();
/** @type {import("./codec/decoders.js").Decoder<import("./protocol.js").Request>} */
const decodeRequest = decoderOf("Request");
const encodeReply = encoderOf("Reply");
let memoryReportedAt = -Infinity;

/** @param {Record<string, string>} sources the files of the first frame */
export function serve(sources) {
  watchProvider();
  const worker = new Worker(sources);
  const frames = new Frames();
  let isAnswering = false;

  // A rule that has started async work has already failed. That work must not end the other rooms.
  process.on("unhandledRejection", () => {});
  // A service manager signals the whole group, and the provider still needs its workers while it drains.
  for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => {});
  process.stdin.on("end", () => process.exit());
  process.stdin.on("data", (/** @type {Buffer} */ chunk) => {
    frames.add(chunk);
    if (!isAnswering) answerAll().catch(exit);
  });

  async function answerAll() {
    isAnswering = true;
    for (let frame = frames.next(); frame; frame = frames.next()) {
      const began = performance.now();
      send(await worker.answer(decodeRequest(frame)), began);
    }
    isAnswering = false;
  }
}

/** @param {import("./protocol.js").Reply} reply @param {number} began */
function send(reply, began) {
  const now = performance.now();
  reply.micros = Math.min(Math.round(1000 * (now - began)), 0xffff_ffff);
  if (now - memoryReportedAt >= MEMORY_REPORT_MS) {
    reply.rss = process.memoryUsage.rss();
    memoryReportedAt = now;
  }
  sendFrame(writer, () => encodeReply(writer, reply));
}

/** @param {NodeJS.ErrnoException} error */
function exit(error) {
  // The provider has ended.
  if (error.code === "EPIPE") process.exit();

  console.error("failed to answer the provider; exiting:", error);
  process.exit(1);
}
