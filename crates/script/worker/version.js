// One version of a game's code, with its messages and data tables. Its rooms share what is compiled, and no values.

import { Script } from "node:vm";

import { generateDecoder } from "./codec/decoders.js";
import { generateEncoder } from "./codec/encoders.js";
import { Tables } from "./tables.js";

/** The name of the game's code in stack traces, which the provider translates with the source map. */
export const FILE = "game.js";

export class Version {
  #code;
  /** @type {Map<string, import("./codec/encoders.js").Encoder>} */
  #encoders = new Map();
  /** @type {Map<string, Script>} */
  #decoders = new Map();

  /** @param {import("./protocol.js").Load} load */
  constructor({ code, sourceMap, schema, tables, isCurrent }) {
    /** @type {import("./codec/schema.js").Schema} */
    this.schema = JSON.parse(schema);
    this.tables = new Tables(JSON.parse(tables));
    /** False for a bundle of 0.1.3, which may lack a `view`, and shows an entity with undefined viewers to all. */
    this.isCurrent = isCurrent;
    this.isInspected = sourceMap !== "";

    this.#code = code;
    // The wrapper is on the first line, so that the source map's lines stay right.
    const link = sourceMap && `\n//# sourceMappingURL=data:application/json;base64,${Buffer.from(sourceMap).toString("base64")}`;
    this.bundle = new Script(`(function (require, module, exports) {"use strict";${code}\n})${link}`, { filename: FILE });
  }

  /** Returns the start of one of the bundle's functions as the frame of a stack trace, or "". @param {Function} declared */
  frameOf(declared) {
    const start = this.#code.indexOf(declared.toString());
    if (start < 0) return "";

    const lines = this.#code.slice(0, start).split("\n");
    return `    at ${FILE}:${lines.length}:${lines[lines.length - 1].length + 1}`;
  }

  /** @param {string} message */
  encoder(message) {
    return this.#encoders.getOrInsertComputed(message, () => generateEncoder(this.schema, message, this.isCurrent));
  }

  /** @param {string} message */
  decoderScript(message) {
    return this.#decoders.getOrInsertComputed(message, () => generateDecoder(this.schema, message));
  }
}
