// @ts-check
/** The conformance suite as mini games run the client: without the web's globals, and compiled in Babel's loose mode. */

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { transformSync } from "@babel/core";

import { CLIENT, MODULES, NODE, buildDriver, conform } from "./drivers.js";

const OPTIONS = ["--transport", "ws", "--row", "TypeScript"];

it("a mini game passes the conformance suite", async (test) => {
  const directory = await buildDriver(test);
  await conform([...OPTIONS, "--jobs", "1"], [...NODE, join(CLIENT, "release/mini-game-driver.js"), directory]);
});

// Cocos Creator builds in this mode, which assumes that only arrays are spread or destructured. Babel 8
// has no such mode, so the test stays on Babel 7.
it("a loose build for ES5 passes the conformance suite", async (test) => {
  const directory = await buildDriver(test);
  const options = { cwd: CLIENT, presets: [["@babel/preset-env", { loose: true, modules: false }]] };
  for (const name of ["conformance.js", ...MODULES.map((module) => `node_modules/linkstead/${module}`)]) {
    const file = join(directory, name);
    writeFileSync(file, transformSync(readFileSync(file, "utf8"), options)?.code ?? "");
  }

  await conform(OPTIONS, [...NODE, join(directory, "driver.js")]);
});
