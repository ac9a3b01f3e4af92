/** Parses the text of a form control into a protobuf scalar. Each function throws an error that names the cause. */

/** @param {string} kind @param {string} text empty means 0 @returns {number | bigint} */
export function parseInteger(kind, text) {
  const parts = /^([-+]?)(\d+|0x[\da-f]+)$/i.exec(text.trim() || "0");
  if (!parts) throw new Error("must be a whole number");
  const value = BigInt(parts[2]) * (parts[1] === "-" ? -1n : 1n);
  const bits = kind.endsWith("64") ? 64n : 32n;
  const min = /^(uint|fixed)/.test(kind) ? 0n : -(1n << (bits - 1n));
  const max = min + (1n << bits) - 1n;
  if (value < min || value > max) throw new Error(`must be between ${min} and ${max}`);
  return bits === 64n ? value : Number(value);
}

/** @param {string} kind @param {string} text empty means 0 */
export function parseReal(kind, text) {
  const bare = text.trim();
  const value = Number(bare);
  if (/^(NaN|[-+]?Infinity)$/.test(bare)) return value;
  if (Number.isNaN(value)) throw new Error("must be a number, NaN or Infinity");
  if (!Number.isFinite(kind === "float" ? Math.fround(value) : value)) throw new Error(`is too large for a ${kind}`);
  return value;
}

export const ENCODINGS = ["hex", "base64", "UTF-8"];

/** @param {string} encoding one of {@link ENCODINGS} @param {string} text */
export function parseBytes(encoding, text) {
  if (encoding === "UTF-8") return new TextEncoder().encode(text);
  if (encoding === "base64") {
    try {
      return Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
    } catch {
      throw new Error("must be base64");
    }
  }
  const digits = text.replace(/^\s*0x|\s/gi, "");
  if (digits.length % 2 !== 0 || /[^\da-f]/i.test(digits)) throw new Error("must be pairs of hexadecimal digits");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
