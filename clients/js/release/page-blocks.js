// @ts-check
/** Reads the code blocks of a page of the manual, and joins them into files. It runs nothing; `blocks.test.js` does. */

import { existsSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";

import { root } from "../browser/cluster.js";

/** @typedef {{ language: string, file: string, isRun: boolean, line: number, text: string }} Block */

/** The languages that `blocks.test.js` checks. */
const CHECKED = ["toml", "csv", "proto", "ts", "js", "csharp"];
/** Pictures and outputs, which are no code. */
const NO_CODE = ["mermaid", "text", "json"];
const ALIASES = new Map([["protobuf", "proto"], ["typescript", "ts"], ["javascript", "js"], ["cs", "csharp"]]);

/** A fenced block, or a comment with a step of the test that readers need not see. */
const BLOCK = /^( *)```(.*)\n([^]*?)^ *```$|^<!-- (js|csharp|ts|proto|toml):([^]*?)-->$/gm;

/** Returns whether the page has tabs or asks for the test, and no other test reads it. @param {string} path @param {string} page */
export function isChecked(path, page) {
  const other = /^<!-- blocks: tested by (\S+) -->$/m.exec(page)?.[1];
  if (other === undefined) return /^<!-- (tabs: \w+|blocks: checked) -->$/m.test(page);

  const isRead = existsSync(join(root, other)) && readFileSync(join(root, other), "utf8").includes(basename(path));
  if (!isRead) throw new Error(`${other} does not read ${path}`);
  return false;
}

/** Returns the blocks to check, and the faults of those that no test covers. @param {string} path @param {string} page */
export function readBlocks(path, page) {
  const isDoctest = readFileSync(join(root, "tests/src/lib.rs"), "utf8").includes(`"../../${path}"`);
  /** @type {Block[]} */
  const blocks = [];
  const faults = [];

  for (const found of page.matchAll(BLOCK)) {
    const [, indent = "", info, fenced, hiddenLanguage, hidden] = found;
    const [name, ...flags] = (info ?? hiddenLanguage).trim().split(/[ ,]+/);
    const language = ALIASES.get(name) ?? name;
    const line = page.slice(0, found.index).split("\n").length;
    const text = (fenced ?? `${hidden.trim()}\n`).replace(new RegExp(`^${indent}`, "gm"), "");
    const file = flags.find((flag) => flag.includes(".")) ?? "";

    if (flags.includes("fragment") || NO_CODE.includes(language)) continue;
    if (language === "rust" && (isDoctest || flags.includes("ignore"))) continue;
    if (language === "sh" && flags.some((flag) => flag.startsWith("ci"))) continue;

    const unknown = flags.find((flag) => flag !== file && flag !== "check-only");
    if (language === "rust") faults.push(`${path}:${line}: add the page to tests/src/lib.rs`);
    else if (!CHECKED.includes(language)) faults.push(`${path}:${line}: no test covers this block; mark it \`${name} fragment\``);
    else if (unknown) faults.push(`${path}:${line}: \`${unknown}\` is no file name, \`check-only\` or \`fragment\``);
    else if (language === "csv" && !file) faults.push(`${path}:${line}: name the table, as in \`csv quests.csv\``);
    else if (file === "linkstead.toml" && flags.includes("check-only")) faults.push(`${path}:${line}: only a start checks settings`);
    else blocks.push({ language, file, isRun: !flags.includes("check-only"), line, text });
  }
  return { blocks, faults };
}

/** Joins TOML texts. Their top-level keys come first, and their `parts` are united. @param {string[]} texts */
export function joinToml(texts) {
  const parts = new Set();
  const keys = new Map();
  const tables = [];
  for (const text of texts) {
    const start = text.search(/^\[|$(?![^])/m);
    tables.push(text.slice(start));
    for (const [entry, key] of text.slice(0, start).matchAll(/^([\w.]+) *=.*(?:\n[ \]].*)*/gm)) {
      if (key === "parts") entry.match(/"\w+"/g)?.forEach((part) => parts.add(part));
      else keys.set(key, entry);
    }
  }
  return [...keys.values(), parts.size > 0 ? `parts = [${[...parts]}]` : "", ...tables].join("\n");
}

/** Joins the rows of tables that may have different columns. @param {string[]} texts */
export function joinCsv(texts) {
  const split = (/** @type {string} */ line) => line.split(/,(?=(?:[^"]*"[^"]*")*[^"]*$)/);
  const tables = texts.map((text) => text.trim().split("\n").map(split));
  const columns = [...new Set(tables.flatMap(([header]) => header))];

  const rows = tables.flatMap(([header, ...cells]) => cells.map((row) => {
    if (row.length !== header.length) throw new Error(`this row does not have ${header.length} cells: ${row}`);
    return columns.map((column) => row[header.indexOf(column)] ?? "");
  }));
  return [columns, ...rows].join("\n") + "\n";
}

/** Separates modules' imports, each name once, from the rest of their code. @param {string[]} texts */
export function hoistImports(texts) {
  const imports = new Set();
  const bodies = texts.map((text) => text.replace(/^import \{([^}]*)\} from (".*");$/gm, (_, names, source) => {
    for (const name of names.match(/[^,\s][^,\n]*/g)) imports.add(`import { ${name.trim()} } from ${source};\n`);
    return "";
  }));
  return { imports: [...imports].join(""), bodies };
}

/** Returns the lines that comments such as `// Prints: 3` promise. @param {string[]} texts */
export function promisedLines(texts) {
  return [...texts.join("\n").matchAll(/\/\/ Prints: (.*)$/gm)].map(([, line]) => line);
}

/**
 * Returns a program with the players `client` and `other`. It ends once it has printed each promised line.
 * A block sees the names of the earlier ones, and may declare them again.
 * @param {string[]} texts
 */
export function javaScriptProgram(texts) {
  const { imports, bodies } = hoistImports(texts);
  return `${imports}import { client, other, finish } from "./players.js";
${bodies.map((body) => `{\n${body}\n`).join("")}${"}".repeat(bodies.length)}
await finish(${JSON.stringify(promisedLines(texts))});
`;
}

/** The same in C#, where the blocks are the statements of one method. @param {string[]} texts */
export function csharpProgram(texts) {
  const usual = ["System", "System.Linq", "System.Threading.Tasks", "Linkstead", "Linkstead.Generated"];
  const usings = new Set(usual.map((name) => `using ${name};`));
  const body = texts.join("\n").replace(/^using [\w.]+;$/gm, (line) => (usings.add(line), ""));
  return `${[...usings].join("\n")}
static partial class Players
{
    static readonly string[] Promised = { ${promisedLines(texts).map((line) => JSON.stringify(line))} };

    static async Task RunAsync(MyGameClient client, MyGameClient other)
    {
${body}
        await printed.Task;
    }
}
`;
}
