// @ts-check
/**
 * The code blocks of each page of the manual form a game, which the ready server runs and the page's client blocks play.
 * With LINKSTEAD_TEST_CSHARP, the directory of the built C# SDK, the C# blocks play instead of the JavaScript ones.
 * docs/testing.md describes how to write the blocks.
 */

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { copyFileSync, mkdirSync, readFileSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";

import { PATIENCE, Process, after as wordAfter, root } from "../browser/cluster.js";
import { csharpProgram, hoistImports, isChecked, javaScriptProgram, joinCsv, joinToml, readBlocks } from "./page-blocks.js";
import { newProject } from "./typescript-project.js";

/** @import { Block } from "./page-blocks.js" */

const CSHARP = process.env.LINKSTEAD_TEST_CSHARP;
const SDK = ["linkstead.js", "login.js", "match.js", "prediction.js", "view.js"];
const GAME = 'name = "my-game"\nparts = ["accounts"]\n';

const PLAYERS = `// @ts-nocheck
import { format } from "node:util";
import { errors } from "./game.js";
import { connect } from "./linkstead.js";
import { guest, memoryStorage } from "./login.js";

const printed = new Set();
const print = console.log;
let check = () => {};
console.log = (...values) => (print(...values), printed.add(format(...values)), check());

const logIn = () => connect({ url: process.argv[2], login: guest(memoryStorage()), errors, retryFirstLogin: true });
export const routes = process.argv[3];
export const [client, other] = [logIn(), logIn()];
await Promise.all([client.ready(), other.ready()]);

export function finish(lines) {
  const missing = () => lines.filter((line) => !printed.has(line));
  setTimeout(() => { throw new Error("never printed: " + missing().join("; ")); }, ${PATIENCE});
  check = () => missing().length === 0 && process.exit();
  check();
}
`;

const CLIENT_CONFIG = JSON.stringify({
  compilerOptions: {
    ...{ allowJs: true, checkJs: true, noEmit: true, strict: true, noImplicitAny: false, strictNullChecks: false },
    ...{ target: "es2024", module: "esnext", moduleResolution: "bundler", types: [], skipLibCheck: true },
  },
  files: ["run.js", "all.js"],
});

const project = newProject();

/** The folder of one page's game. */
class Game {
  /** @param {string} path @param {Block[]} blocks */
  constructor(path, blocks) {
    this.folder = join(project.home, path.replaceAll("/", "-"));
    this.blocks = blocks;
    const secrets = blocks.flatMap(({ text }) => [...text.matchAll(/\{ env = "(\w+)" \}/g)]);
    this.env = { ...project.env, ...Object.fromEntries(secrets.map(([, name]) => [name, "a secret of the test"])) };
  }

  /** @param {string} language @param {{ file?: string, onlyRun?: boolean }} [choice] */
  texts(language, { file = "", onlyRun = false } = {}) {
    const isChosen = (/** @type {Block} */ it) => it.language === language && it.file === file && (it.isRun || !onlyRun);
    const texts = this.blocks.filter(isChosen).map((block) => block.text);

    // The tabs Files and TypeScript may show the same block.
    return language === "js" ? texts : [...new Set(texts)];
  }

  /** @param {string} name @param {string} text */
  write(name, text) {
    mkdirSync(dirname(join(this.folder, name)), { recursive: true });
    writeFileSync(join(this.folder, name), text);
  }

  /** @param {string} program @param {string[]} args @param {NodeJS.ProcessEnv} env @returns {Promise<void>} */
  run(program, args, env = this.env) {
    return new Promise((resolve, reject) => {
      execFile(program, args, { cwd: this.folder, env, timeout: 4 * PATIENCE }, (error, stdout, stderr) => {
        if (error) reject(new Error(`${program} ${args.join(" ")} failed:\n${stdout}${stderr}`));
        else resolve();
      });
    });
  }

  /** @param {string} config */
  checkTypes(config) {
    return this.run(join(project.game, "node_modules/.bin/tsc"), ["-p", config]);
  }

  /** @param {boolean} onlyRun whether to leave out the blocks that are marked `check-only` */
  writeGameFile(onlyRun) {
    const scripts = this.texts("ts").length > 0 ? 'scripts = "."\n' : "";
    this.write("game.toml", joinToml([GAME + scripts, ...this.texts("toml", { onlyRun })]));
  }

  /** Writes the server's files, and checks those of all blocks. */
  async build() {
    this.writeGameFile(false);
    mkdirSync(join(this.folder, "design"));
    for (const { language, file } of this.blocks) {
      if (language === "csv") this.write(join("design", file), joinCsv(this.texts("csv", { file })));
    }
    for (const name of ["linkstead.toml", "tsconfig.json"]) copyFileSync(join(project.game, name), join(this.folder, name));
    symlinkSync(join(project.game, "node_modules"), join(this.folder, "node_modules"));

    const { imports, bodies } = hoistImports(this.texts("ts"));
    const messages = this.texts("proto").join("\n").replace(/^(syntax|package) .*/gm, "");
    this.write("src/index.ts", imports + bodies.join("\n"));
    this.write("proto/game.proto", `syntax = "proto3";\npackage game;\n${messages}`);

    const types = CSHARP ? ["csharp", "--out", "Game.cs"] : ["js", "--out", "game.js"];
    await this.run("linkstead", ["types", ...types]);
    if (this.blocks.some(({ language }) => language === "csv")) await this.run("linkstead", ["data", "check"]);
    if (bodies.length > 0 && !CSHARP) await this.checkTypes("tsconfig.json");
  }

  /** Returns the command that plays the JavaScript blocks. */
  async buildJavaScript() {
    for (const name of SDK) copyFileSync(join(root, "clients/js", name), join(this.folder, name));
    this.write("package.json", '{ "type": "module" }');
    this.write("players.js", PLAYERS);
    this.write("all.js", javaScriptProgram(this.texts("js")));
    this.write("run.js", javaScriptProgram(this.texts("js", { onlyRun: true })));
    this.write("client.json", CLIENT_CONFIG);
    if (this.texts("js").length > 0) await this.checkTypes("client.json");
    return ["node", "--no-warnings", "run.js"];
  }

  /** Returns the command that plays the C# blocks. @param {string} sdk */
  async buildCSharp(sdk) {
    copyFileSync(join(sdk, "Linkstead.dll"), join(this.folder, "Linkstead.dll"));
    const skipped = this.blocks.filter(({ language }) => language === "csharp")
      .map(({ text, isRun }) => (isRun ? text : `if (Promised == null)\n{\n${text.replaceAll("// Prints:", "//")}}`));
    this.write("Page.cs", csharpProgram(skipped));

    // An example may leave a function or a value unused.
    const sources = ["-nowarn:CS8321,CS0219,CS1591", "Page.cs", "Game.cs", join(root, "clients/csharp/Tests~/Manual/Players.cs")];
    await this.run(join(root, "clients/csharp/build.sh"), [this.folder, "Page", ...sources], process.env);
    return ["dotnet", "Page.exe"];
  }

  /** Starts the server, and runs a client. @param {string[]} client */
  async play([program, ...args]) {
    this.writeGameFile(true);
    const flags = ["--base-port=0", "--controls=0", "--web=off"];
    for (const [index, text] of this.texts("toml", { file: "linkstead.toml" }).entries()) {
      this.write(`settings-${index}.toml`, text);
      flags.push(`--config=settings-${index}.toml`);
    }

    const server = new Process("linkstead", ["dev", ...flags], { cwd: this.folder, env: this.env });
    try {
      const gateway = wordAfter(await server.line(" ws "), " ws ");
      const hasRoutes = this.texts("js").some((text) => text.includes("import { routes }"));
      const routes = hasRoutes ? [`http://${wordAfter(await server.line(" http "), " http ")}`] : [];
      await server.line("stop:");
      await this.run(program, [...args, `ws://${gateway}`, ...routes], process.env);
    } finally {
      await server.end("SIGKILL");
    }
  }
}

describe("the blocks of the manual", { concurrency: 2 }, () => {
  const paths = ["docs/guides", "docs/reference"].flatMap((folder) => readdirSync(join(root, folder)).map((name) => `${folder}/${name}`));

  // A Chinese page has the blocks of its English page.
  for (const path of paths.filter((it) => /\/[\w-]+\.md$/.test(it))) {
    const page = readFileSync(join(root, path), "utf8");
    if (!isChecked(path, page)) continue;

    const { blocks, faults } = readBlocks(path, page);
    if (CSHARP && !blocks.some(({ language }) => language === "csharp")) continue;

    it(path, async () => {
      assert.deepEqual(faults, []);
      if (blocks.length === 0) return;

      const game = new Game(path, blocks);
      await game.build();
      await game.play(CSHARP ? await game.buildCSharp(CSHARP) : await game.buildJavaScript());
    });
  }
});
