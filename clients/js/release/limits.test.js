// @ts-check
/**
 * The slow conformance scenarios, for all SDKs at once, since they mostly wait. The other languages' drivers are those
 * that their scripts leave in the target directory.
 */

import { join } from "node:path";
import { describe, it } from "node:test";

import { root } from "../browser/cluster.js";
import { NODE, PROGRAMS, buildDriver, conform } from "./drivers.js";

const TARGET = join(PROGRAMS, "..");

describe("the default timeouts hold", { concurrency: true }, () => {
  it("in Rust", () => conform(["--slow"], [join(PROGRAMS, "conformance-driver")]));

  it("in C and C++", () => conform(["--slow"], [join(TARGET, "c/driver")]));

  it("in C#", () => conform(["--slow"], ["mono", join(TARGET, "csharp/Driver.exe")]));

  it("in Lua", () => {
    const path = `LUA_PATH=${root}/clients/lua/?.lua;${TARGET}/lua/?.lua;;`;
    return conform(["--slow", "--socket"], ["env", path, "lua5.4", join(root, "clients/lua/conformance/driver.lua")]);
  });

  it("in JavaScript", async (test) => {
    const directory = await buildDriver(test);
    await conform(["--slow", "--transport", "ws"], [...NODE, join(directory, "driver.js")]);
  });
});
