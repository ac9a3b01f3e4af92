// The text of `node -e`. A worker may read no file, so the provider sends its modules as JSON in the first frame.

const { readSync } = process.getBuiltinModule("node:fs");
const { registerHooks } = process.getBuiltinModule("node:module");

const ROOT = "linkstead:/";

/** Reads no further, so that the later frames stay in the pipe. @param {number} size */
function readInput(size) {
  const bytes = Buffer.alloc(size);
  for (let at = 0; at < size; ) {
    const count = readSync(0, bytes, at, size - at, null);
    if (count === 0) process.exit();
    at += count;
  }
  return bytes;
}

/** @type {Record<string, string>} */
const sources = JSON.parse(readInput(readInput(4).readUInt32LE()).toString());

registerHooks({
  resolve(specifier, context, next) {
    if (specifier.startsWith("node:")) return next(specifier, context);
    return { url: new URL(specifier, context.parentURL).href, shortCircuit: true };
  },
  load(url, context, next) {
    if (!url.startsWith(ROOT)) return next(url, context);
    return { format: "module", source: sources[url.slice(ROOT.length)], shortCircuit: true };
  },
});

import(`${ROOT}worker/main.js`).then(({ serve }) => serve(sources));
