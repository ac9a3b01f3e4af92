// Bundles the files `*.test.ts` below `test/`, and runs them. Its arguments go to `node --test`.
import { spawnSync } from "node:child_process";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";

import { build } from "esbuild";

const BUNDLES = join("test", "kit", "bundles");
const NO_RULES = "only the server runs the module `linkstead`; import its types, or a file that does not use it";

const names = readdirSync("test", { recursive: true, encoding: "utf8" }).filter((name) => name.endsWith(".test.ts")).sort();
if (names.length === 0) throw new Error("there is no file test/*.test.ts");

rmSync(BUNDLES, { recursive: true, force: true });
await build({
  entryPoints: names.map((name) => join("test", name)),
  ...{ outbase: "test", outdir: BUNDLES, outExtension: { ".js": ".mjs" } },
  ...{ bundle: true, packages: "external", platform: "node", format: "esm", sourcemap: "inline" },
  plugins: [{ name: "linkstead", setup: (it) => it.onResolve({ filter: /^linkstead$/ }, () => ({ errors: [{ text: NO_RULES }] })) }],
}).catch(() => process.exit(1));

const flags = ["--enable-source-maps", "--test", ...process.argv.slice(2)];
const bundles = names.map((name) => join(BUNDLES, name.replace(/ts$/, "mjs")));
process.exit(spawnSync(process.execPath, [...flags, ...bundles], { stdio: "inherit" }).status ?? 1);
