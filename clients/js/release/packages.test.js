// @ts-check
/**
 * Makes ordinary calls of popular npm packages in a script and in Node, and compares the results.
 * LINKSTEAD_TEST_PROGRAMS names the directory of the programs.
 */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { after, before, it } from "node:test";
import { pathToFileURL } from "node:url";

import { LINKSTEAD, Process, root, after as wordAfter } from "../browser/cluster.js";
import { connect } from "../linkstead.js";
import { guest, memoryStorage } from "../login.js";

/** Each package with its version, its import, and an expression. */
const CALLS = [
  ["zod@4", 'import { z } from "zod"', '[z.object({ n: z.int().min(1), at: z.url() }).safeParse({ n: 2, at: "https://a.example/b" }), z.email().safeParse("a").error.issues[0].message]'],
  ["valibot@1", 'import * as v from "valibot"', 'v.safeParse(v.pipe(v.string(), v.url()), "https://a.example").success'],
  ["uuid@11", 'import * as uuid from "uuid"', '[uuid.version(uuid.v4()), uuid.version(uuid.v7()), uuid.v5("a", uuid.v5.URL)]'],
  ["nanoid@5", 'import { nanoid } from "nanoid"', "[nanoid().length, nanoid() === nanoid()]"],
  ["luxon@3", 'import { DateTime } from "luxon"', '[DateTime.fromMillis(1805007599000, { zone: "America/New_York" }).plus({ hours: 1 }).toISO(), DateTime.fromISO("2027-01-04T17:00Z").setZone("Asia/Shanghai").startOf("day").toFormat("yyyy-LL-dd ZZ"), DateTime.now().isValid]'],
  ["dayjs@1", 'import dayjs from "dayjs"; import utc from "dayjs/plugin/utc.js"; import zones from "dayjs/plugin/timezone.js"; dayjs.extend(utc); dayjs.extend(zones)', '[dayjs(1799110809000).tz("Asia/Shanghai").format(), dayjs.tz("2027-07-04 12:00", "America/New_York").toISOString(), dayjs("2027-01-31").add(1, "month").format("YYYY-MM-DD")]'],
  ["date-fns@4", 'import * as dates from "date-fns"', '[dates.format(dates.addBusinessDays(new Date(2027, 0, 8), 1), "EEEE do MMMM yyyy"), dates.getISOWeek(new Date(2027, 0, 1))]'],
  ["lodash@4", 'import _ from "lodash"', '[_.orderBy([{ a: 1 }, { a: 2 }], "a", "desc"), _.cloneDeep({ at: new Date(1) }), _.camelCase("dig_a nugget"), _.template("<%= n %>")({ n: 1 }), _.shuffle([1, 2]).length]'],
  ["ramda@0", 'import * as R from "ramda"', "R.pipe(R.groupBy((n) => `${n % 2}`), R.map(R.sum))([1, 2, 3])"],
  ["immer@10", 'import { produce } from "immer"', "produce({ bag: [1] }, (draft) => void draft.bag.push(2))"],
  ["@noble/hashes@1", 'import { sha512 } from "@noble/hashes/sha2"; import { bytesToHex, randomBytes } from "@noble/hashes/utils"', '[bytesToHex(sha512("é")), randomBytes(8).length]'],
  ["js-base64@3", 'import { Base64 } from "js-base64"', '[Base64.encode("中"), Base64.decode("5Lit")]'],
  ["decimal.js@10", 'import Decimal from "decimal.js"', '[new Decimal("0.1").plus("0.2"), new Decimal(2).sqrt(), new Decimal(2).pow(100)]'],
  ["seedrandom@3", 'import alea from "seedrandom/lib/alea.js"', 'alea("seed")()'],
  ["simplex-noise@4", 'import { createNoise2D } from "simplex-noise"', "createNoise2D(() => 0.3)(1.5, 2.25)"],
  ["gl-matrix@3", 'import { vec2 } from "gl-matrix"', "[...vec2.rotate(vec2.create(), [1, 0], [0, 0], 1)]"],
  ["matter-js@0.20", 'import Matter from "matter-js"', "((engine, ball) => { Matter.Composite.add(engine.world, [ball, Matter.Bodies.rectangle(0, 99, 99, 9, { isStatic: true })]); for (let n = 0; n < 60; n++) Matter.Engine.update(engine, 16); return ball.position.y.toFixed(6); })(Matter.Engine.create(), Matter.Bodies.circle(0, 0, 5))"],
  ["pathfinding@0.4", 'import PF from "pathfinding"', "new PF.AStarFinder().findPath(0, 0, 2, 0, new PF.Grid([[0, 1, 0], [0, 0, 0]]))"],
  ["chess.js@1", 'import { Chess } from "chess.js"', '((chess) => (["f3", "e5", "g4", "Qh4"].forEach((move) => chess.move(move)), [chess.isCheckmate(), chess.fen()]))(new Chess())'],
  ["fflate@0.8", 'import * as zip from "fflate"', 'zip.strFromU8(zip.inflateSync(zip.deflateSync(zip.strToU8("é".repeat(99)))))'],
];

const programs = process.env.LINKSTEAD_TEST_PROGRAMS ?? dirname(LINKSTEAD);
const home = mkdtempSync(join(tmpdir(), "linkstead-packages-"));
const game = join(home, "gold");
/** @type {(program: string, ...args: string[]) => string} */
const run = (program, ...args) => execFileSync(program, args, { cwd: game, encoding: "utf8", env: { ...process.env, TZ: "UTC" } });

/** @type {Process | undefined} */
let server;
/** @type {ReturnType<typeof connect> | undefined} */
let client;
/** @type {any} */
let types;
/** @type {string[]} */
let expected;

before(async () => {
  execFileSync(join(programs, "linkstead"), ["new", game, "--language", "typescript"]);
  run("npm", "install", "--ignore-scripts", "--no-audit", "--no-progress", ...CALLS.map(([name]) => name));

  const calls = CALLS.map(([, , call]) => `() => JSON.stringify(${call})`);
  writeFileSync(join(game, "src/calls.js"), `${CALLS.map(([, line]) => line).join(";\n")};\nexport default [${calls.join(",\n")}];`);
  expected = JSON.parse(run("node", "-e", 'import("./src/calls.js").then((it) => console.log(JSON.stringify(it.default.map((call) => call()))))'));

  appendFileSync(join(game, "proto/game.proto"), "message Call { uint32 index = 1; string result = 2; }\n");
  appendFileSync(join(game, "src/index.ts"), `import { handler, module } from "linkstead";
    import { Call } from "../generated/messages";
    import calls from "./calls.js";
    module("Packages", { id: 9 }, {
      call: handler(Call, Call, (_tx, { index }) => { try { return { result: calls[index]() }; } catch (error) { return { result: String(error) }; } }),
    });`);

  const text = run(join(programs, "linkstead"), "types", "js");
  writeFileSync(join(home, "game.mjs"), text.replaceAll('from "./', `from "${pathToFileURL(join(root, "clients/js"))}/`));
  types = await import(pathToFileURL(join(home, "game.mjs")).href);

  const args = ["dev", "--base-port=0", "--controls=0", "--set=game.scripts.time_max=10s"];
  server = new Process(join(programs, "linkstead"), args, { cwd: game, env: { ...process.env, TZ: "America/Santiago" } });
  client = connect({ url: `ws://${wordAfter(await server.line("linkd-1"), " ws ")}`, login: guest(memoryStorage()), retryFirstLogin: true });
  await client.ready();
});

after(async () => {
  client?.close();
  await server?.end("SIGKILL");
  rmSync(home, { recursive: true, force: true });
});

for (const [index, [name]] of CALLS.entries()) {
  it(`${name} gives the result that it has in Node`, async () => {
    assert.equal((await client?.request(types.Packages.call, { index }))?.result, expected[index]);
  });
}
