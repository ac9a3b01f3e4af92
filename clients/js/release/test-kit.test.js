// @ts-check
/** Runs the TypeScript test kit on the examples of the guides and on test-kit-cases, and looks for its controls in production. */

import assert from "node:assert/strict";
import { appendFileSync, copyFileSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { it } from "node:test";

import { freePort, root, after as wordAfter } from "../browser/cluster.js";
import { startPostgres } from "../browser/postgres.js";
import { startServices } from "../browser/processes.js";
import { applyEdits } from "./page-edits.js";
import { newProject } from "./typescript-project.js";

const { game, run, prepare } = newProject();

/** @param {string} name */
const readGuide = (name) => readFileSync(join(root, "docs/guides", name), "utf8");

/** @param {string} name @param {string} to */
const copyCase = (name, to) => copyFileSync(join(root, "clients/js/release/test-kit-cases", name), join(game, to));

// The tests build on the changes of the earlier ones.
it("the guide's tests and the edge cases pass", async () => {
  applyEdits(readGuide("testing-a-game.md"), game);
  copyCase("rules.ts", "src/cases.ts");
  copyCase("cases.ts", "test/cases.test.ts");
  appendFileSync(join(game, "src/index.ts"), 'import "./cases";\n');
  appendFileSync(join(game, "proto/game.proto"), "message Chest { map<string, int64> goods = 1; bytes seal = 2; double weight = 3; }\n");
  rmSync(join(game, "test/game.test.ts"));

  assert.match(await run("npm test"), /pass 10\b/);
});

it("tsc finds a wrong field in a test, and the bundler an import of the rules", async (test) => {
  prepare(test).edit("test/night.test.ts", "{ nuggets: 3 }", "{ nugets: 3 }");
  assert.match(await run("npm exec -- tsc -p test", 2), /night.test.ts.*'nugets' does not exist/);

  writeFileSync(join(game, "test/rules.test.ts"), 'import "../src/mine";');
  test.after(() => rmSync(join(game, "test/rules.test.ts")));
  assert.match(await run("node test/kit/run.js", 1), /only the server runs the module `linkstead`/);
});

it("only a server of the test kit has its controls", async (test) => {
  const { defer, start } = prepare(test);
  const postgres = await startPostgres();
  defer(postgres.stop);
  const { provider } = await startServices(start, postgres.url, ["linkd.auth=module"]);

  /** Returns the statuses of a control and of the game's own route for a wrong method. @param {string} address */
  const probe = (address) => Promise.all(["dev/test-kit/advance", "feedback"].map(async (path) => {
    return (await fetch(`http://${address}/${path}`, { method: path === "feedback" ? "PUT" : "POST", body: "[1]" })).status;
  }));
  const [served, ran] = [await freePort(), await freePort()].map((port) => `127.0.0.1:${port}`);
  const ports = ["linkd.listen", "linkd.ws_listen", "node.ops", "control.http.listen"].map((key) => `${key}=127.0.0.1:0`);

  const settings = [`provider.http.listen=${served}`, ...ports].map((it) => `--set=${it}`);
  await start("linkstead", ["serve", "--config=linkstead.toml", ...settings]).line(" ready");
  assert.deepEqual(await probe(served), [404, 405]);

  await provider("linkstead", 1, [`provider.http.listen=${ran}`]).line(" ready");
  assert.deepEqual(await probe(ran), [404, 405]);

  for (const [status, flags] of /** @type {const} */ ([[404, []], [200, [`--test-kit-port=${await freePort()}`]]])) {
    const dev = start("linkstead", ["dev", "--base-port=0", "--controls=0", `--data-dir=dev-${status}`, ...flags]);
    assert.deepEqual(await probe(wordAfter(await dev.line("game-1"), " http ")), [status, 405]);
  }

  const exposing = [`provider.http.listen=0.0.0.0:${await freePort()}`, "provider.http.origins=['*']", "provider.records.backend=postgres"];
  const flags = [`--test-kit-port=${await freePort()}`, "--data-dir=exposed", ...exposing.map((it) => `--set=${it}`)];
  const address = wordAfter(await start("linkstead", ["dev", "--base-port=0", "--controls=0", ...flags]).line("game-1"), " http ");
  assert.match(address, /^127\./);
  const foreign = { method: "POST", body: "[1]", headers: { origin: "https://other.example" } };
  assert.equal((await fetch(`http://${address}/dev/test-kit/advance`, foreign)).status, 403);

  for (const command of ["serve", "run"]) assert.match(await run(`linkstead ${command} --test-kit-port=1`, 2), /unexpected argument/);
});

it("simulate finds the guide's double payment by a crash between its steps", async () => {
  applyEdits(readGuide("simulation.md"), game);
  await run("npm run check");

  const [, flags] = /simulate (--seed=.*) --log/.exec(readGuide("simulation.md")) ?? [];
  const output = await run(`linkstead simulate ${flags}`, 1);
  assert.match(output, /"no reward is paid twice"[^]*by Levels.claim[^]*crashes between two steps/);
});

it("the cases of rooms pass", async () => {
  copyCase("room-rules.ts", "src/room-rules.ts");
  copyCase("room-cases.ts", "test/room-cases.test.ts");
  appendFileSync(join(game, "src/index.ts"), 'import "./room-rules";\n');
  writeFileSync(join(game, "design/breed.csv"), "name,gold\nrat,5\n");
  appendFileSync(join(game, "proto/game.proto"), `
    message Breed { string name = 1; uint64 gold = 2; }
    message Horde { uint64 gold = 1; uint32 mishaps = 2; string note = 3; }
    message Order { string breed = 1; }`);

  assert.match(await run("npm test -- --test-name-pattern=room"), /✔ a room gets a message once[^]*✔ a stepped room reads/);
});
