// The worker as the process that a provider starts.

import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { on, once } from "node:events";
import { it } from "node:test";

import { Writer } from "../codec/writer.js";
import { Frames } from "../pipe.js";
import { PROFILE, decoderOf, encoderOf } from "../protocol.js";
import { input, loadOf, seeded, sources, startOf, textsOf } from "./harness.js";

const FLAGS = ["--permission", "--disallow-code-generation-from-strings", "--disable-warning=ExperimentalWarning"];

function frameOf(body) {
  const length = Buffer.alloc(4);
  length.writeUInt32LE(body.length);
  return Buffer.concat([length, body]);
}

/** Starts a worker. `ask` sends its requests in one write, and returns their replies. */
function startWorker(test, launcher = [process.execPath]) {
  const child = spawn(launcher[0], [...launcher.slice(1), ...FLAGS, "-e", sources["worker/boot.js"]], { env: {}, stdio: ["pipe", "pipe", "inherit"], detached: true });
  // The group also has the worker of a launcher. It may be gone.
  test.after(() => spawnSync("sh", ["-c", `kill -9 -${child.pid}`]));
  child.stdin.write(frameOf(Buffer.from(JSON.stringify(sources))));

  const chunks = on(child.stdout, "data", { close: ["end"] });
  const frames = new Frames();
  const writer = new Writer();
  async function ask(...requests) {
    child.stdin.write(Buffer.concat(requests.map((request) => (encoderOf("Request")(writer, request), frameOf(writer.take())))));

    const replies = [];
    while (replies.length < requests.length) {
      const frame = frames.next();
      if (frame) replies.push(decoderOf("Reply")(frame));
      else frames.add((await chunks.next()).value?.[0] ?? assert.fail("the worker has ended"));
    }
    return replies;
  }
  return { child, ask };
}

const tick = { room: 1, tick: { entries: [input()] } };

it("frames may be split anywhere", () => {
  for (let seed = 0; seed < 50; seed++) {
    const below = seeded(seed);
    const bodies = Array.from({ length: 5 }, (_, at) => Buffer.alloc(below(9), at));
    const stream = Buffer.concat(bodies.map(frameOf));

    const frames = new Frames();
    const received = [];
    for (let at = 0; at < stream.length; ) {
      frames.add(stream.subarray(at, (at += 1 + below(12))));
      for (let frame = frames.next(); frame; frame = frames.next()) received.push(frame);
    }
    assert.deepEqual(received, bodies, `seed ${seed}`);
  }
});

it("a worker answers in order, and ends with its pipe", async (test) => {
  const { child, ask } = startWorker(test);
  const rules = `async load() { await WebAssembly.compile(Uint8Array.fromHex("0061736d01000000")); },
    apply(play) { console.log("tick %d", play.tick); return { text: "x".repeat(1e6) }; }`;
  const replies = await ask({ room: 1, load: loadOf(rules), start: startOf() }, tick, tick);

  assert.deepEqual(replies.map((reply) => reply.lines.map((line) => line.text)), [[], ["tick 1"], ["tick 2"]]);
  assert.equal(textsOf([replies[2].results[0].reply])[0].length, 1e6);
  child.stdin.end();
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

it("a looping worker with the watching thread ends with its parent", { timeout: 60_000 }, async (test) => {
  // The shell stands in for the provider. Its last command keeps it from becoming the worker.
  const { child, ask } = startWorker(test, ["sh", "-c", '"$@"; exit', "sh", process.execPath, "--allow-worker", "--disable-warning=SecurityWarning"]);
  await ask({ room: 1, load: loadOf("tick() { for (;;); }"), start: startOf() });

  const looping = assert.rejects(ask(tick), /the worker has ended/);
  child.kill("SIGKILL");
  await looping;
});

it("a rule has nothing of Node", async (test) => {
  const rules = `apply(play) {
    const attempts = [() => process, () => fetch, () => setTimeout, () => FinalizationRegistry, () => require("node:fs"), () => performance.now.constructor("return process")()];
    return { text: attempts.map((attempt) => { try { return typeof attempt(); } catch (error) { return error.name; } }) + eval("1") };
  }`;
  const [, { results }] = await startWorker(test).ask({ room: 1, load: loadOf(rules), start: startOf() }, tick);
  assert.deepEqual(textsOf([results[0].reply]), ["ReferenceError,ReferenceError,ReferenceError,ReferenceError,Error,EvalError1"]);
});

it("a rule's rejected promise does not end the worker", async (test) => {
  const { ask } = startWorker(test);
  await ask({ room: 1, load: loadOf(`apply() { Promise.reject(new Error("lost")); }`), start: startOf() }, tick);
  const [{ results }] = await ask(tick);
  assert.match(results[0].error.text, /cannot wait/);
});

it("the async work of a rule runs before the reply, so that a hang counts for its room", async (test) => {
  const { child, ask } = startWorker(test);
  const rules = `apply() { (async () => { for (let step = 0; step < 1000; step++) await 0; console.log("late"); })(); }`;
  const [, { lines }] = await ask({ room: 1, load: loadOf(rules), start: startOf() }, tick);
  assert.deepEqual([lines.map((line) => line.text), child.exitCode], [["late"], null]);
});

it("a profile names a rule's function", async (test) => {
  const { ask } = startWorker(test);
  const top = "function findPath() { let sum = 0; for (let step = 0; step < 2e7; step++) sum += step % 7; return sum; }";
  await ask({ room: 1, load: loadOf("tick() { findPath(); }", { top }), start: startOf() });

  const replies = await ask({ profile: PROFILE.start }, tick, tick, { profile: PROFILE.stop });
  assert.ok(JSON.parse(replies[3].profile).nodes.some((node) => node.callFrame.functionName === "findPath"));
});
