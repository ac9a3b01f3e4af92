// @ts-check
/** The data tables of the example cards, for tests of its quests on the real clock. */

import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

import { root } from "./cluster.js";

/** Returns the setting for a copy whose quests reset in about 12 hours, since a reset would clear a test's progress. */
export function distantQuestReset() {
  const copy = mkdtempSync(join(tmpdir(), "linkstead-design-"));
  process.once("exit", () => rmSync(copy, { recursive: true }));
  cpSync(join(root, "examples/cards/design"), copy, { recursive: true });

  const file = join(copy, "quests.csv");
  const quests = readFileSync(file, "utf8");
  const schedule = "0 4 * * *";
  assert.ok(quests.includes(schedule), `quests.csv no longer has the schedule ${schedule}`);
  writeFileSync(file, quests.replaceAll(schedule, `0 ${(new Date().getUTCHours() + 12) % 24} * * *`));
  return `game.data.path=${copy}`;
}
