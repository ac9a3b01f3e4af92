// @ts-check
/** Reads the changes of files that a page of the manual asks for, and makes them. It runs no command. */

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";

export const BLOCK = /(?:^(?<verb>Create|Replace|Append to|Change) `(?<file>[^`]+)`:\n\n)?^```(?<info>.+)\n(?<code>[^]*?)^```$/gm;
const DELETION = /^Delete `.*/gm;

/** Returns the sections of a directory's English pages, in order. @param {string} directory */
export function readSections(directory) {
  return readdirSync(directory)
    .filter((name) => !name.includes(".zh-CN."))
    .sort()
    .flatMap((name) => readFileSync(join(directory, name), "utf8").split("\n## ").slice(1));
}

/** Deletes the files that a page asks to delete. @param {string} page @param {string} project */
export function applyDeletions(page, project) {
  for (const line of page.match(DELETION) ?? []) {
    for (const [, file = ""] of line.matchAll(/`([^`]+)`/g)) rmSync(join(project, file));
  }
}

/** Makes all changes of files that a page has. @param {string} page @param {string} project */
export function applyEdits(page, project) {
  for (const { groups: { verb = "", file, code = "" } = {} } of page.matchAll(BLOCK)) {
    if (file) edit(verb, join(project, file), code);
  }
}

/** @param {string} verb @param {string} path @param {string} code */
export function edit(verb, path, code) {
  if (verb === "Create") return writeFileSync(path, code, { flag: "wx" });

  const text = readFileSync(path, "utf8");
  if (verb === "Append to") return appendFileSync(path, code);
  writeFileSync(path, verb === "Replace" ? code : code.split("@@\n").reduce(applyHunk, text));
}

/** The old lines must occur once, or a reader could not find the place. @param {string} text @param {string} hunk */
function applyHunk(text, hunk) {
  const without = (/** @type {RegExp} */ lines) => hunk.replace(lines, "").replace(/^./gm, "");
  const around = text.split(without(/^\+.*\n/gm));
  assert.equal(around.length, 2, `this change does not fit exactly one place:\n${hunk}`);
  return around.join(without(/^-.*\n/gm));
}
