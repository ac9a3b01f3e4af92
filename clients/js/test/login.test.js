// @ts-check
/** Saved logins that several tabs share. The conformance suite covers a single client. */

import assert from "node:assert/strict";
import { it } from "node:test";

import { guest } from "../login.js";

it("a retried first login continues another tab's guest", async () => {
  let saved = "";
  const storage = { load: () => saved, save: (/** @type {string} */ text) => (saved = text) };
  const late = guest(storage);
  await late.token("");
  const early = guest(storage);
  await early.token("");
  early.accept(Buffer.from("\x0a\x06secret\x12\x05token"));
  assert.match(Buffer.from(await late.token("")).toString(), /refresh.*token/s);
});

it("a guest needs a storage", () => {
  // @ts-expect-error The mistake of a page without types.
  assert.throws(() => guest(), /needs a storage/);
});
