// @ts-check
/** Does what an editor does with the port of `dev --inspect`. */

import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { realpathSync } from "node:fs";
import { SourceMap } from "node:module";
import { pathToFileURL } from "node:url";

/** @param {number} port */
export async function attachDebugger(port) {
  const [target] = await (await fetch(`http://127.0.0.1:${port}/json`)).json();
  const socket = new WebSocket(target.webSocketDebuggerUrl);
  const closed = once(socket, "close");
  await once(socket, "open");

  // A reply's event has its ID as the name.
  const events = new EventEmitter();
  socket.addEventListener("message", ({ data }) => {
    const { id, method, params, result } = JSON.parse(data);
    events.emit(method ?? `${id}`, params ?? result);
  });
  let lastId = 0;
  /** @param {string} method */
  async function call(method, params = {}) {
    socket.send(JSON.stringify({ id: ++lastId, method, params }));
    return (await once(events, `${lastId}`))[0];
  }

  /** @type {{ scriptId: string, sourceMapURL: string, endLine: number }[]} */
  const scripts = [];
  events.on("Debugger.scriptParsed", (script) => script.url === "game.js" && scripts.push(script));
  const paused = once(events, "Debugger.paused");
  await call("Debugger.enable");

  return {
    /** @param {string} file @param {number} line from 0 */
    async breakAt(file, line) {
      const [{ scriptId, sourceMapURL, endLine }] = scripts;
      const map = new SourceMap(await (await fetch(sourceMapURL)).json());
      const lineNumber = Array.from({ length: endLine }, (_, at) => map.findEntry(at, 8)).findIndex((entry) => {
        return "originalLine" in entry && entry.originalLine === line && entry.originalSource === pathToFileURL(realpathSync(file)).href;
      });
      assert.ok(lineNumber >= 0, `the source map lacks ${file}; it has ${map.payload.sources}`);
      await call("Debugger.setBreakpoint", { location: { scriptId, lineNumber } });
    },

    /** @param {string} expression */
    async evaluateAtPause(expression) {
      const [{ callFrames }] = await paused;
      return (await call("Debugger.evaluateOnCallFrame", { callFrameId: callFrames[0].callFrameId, expression })).result.value;
    },

    /** The rules then go on. */
    async close() {
      socket.close();
      await closed;
    },
  };
}
