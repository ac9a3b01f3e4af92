// The random numbers of a room. They are those of src/matches/play.rs, so that a log replays on either engine.

import { hash } from "node:crypto";

/** The seed, the stream and the count. */
const input = Buffer.alloc(24);
const output = Buffer.alloc(8);

/** One stream for the rolls, and one for `crypto`. */
export class Dice {
  /** @param {{ seed: bigint, rolls?: bigint, cryptoDraws?: bigint }} stored */
  constructor({ seed, rolls = 0n, cryptoDraws = 0n }) {
    this.seed = seed;
    this.rolls = rolls;
    this.cryptoDraws = cryptoDraws;
  }

  /**
   * The number is a hash, so one that players see reveals no other.
   * @param {bigint} bound
   * @param {boolean} isCrypto
   */
  below(bound, isCrypto) {
    input.writeBigUInt64LE(this.seed, 0);
    input[8] = Number(isCrypto);
    input.writeBigUInt64LE(isCrypto ? ++this.cryptoDraws : ++this.rolls, 16);

    // Node returns a text four times as fast as a new buffer.
    output.write(hash("sha256", input, "binary"), "binary");
    return Number((output.readBigUInt64LE() * bound) >> 64n);
  }
}
