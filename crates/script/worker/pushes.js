// Checks and encodes the one-off messages of `play.push`. A wrong one is reported and left out, as a wrong entity is.

import { Misuse } from "./values.js";

const PUSHES_MAX = 1_024;
const BYTES_MAX = 1_024;

/**
 * Returns `undefined` for a push that is not sent.
 * @param {import("./rules.js").Rules} rules
 * @param {unknown} name that of the message
 * @param {unknown} message
 * @param {unknown[]} rest the viewers, if the rule has passed that argument
 * @returns {import("./protocol.js").Push | undefined}
 */
export function pushOf(rules, name, message, rest) {
  const { play, sandbox } = rules;
  try {
    if (play.effects.pushCount === PUSHES_MAX) throw new Misuse(`a tick has at most ${PUSHES_MAX} of them`);
    if (typeof name !== "string" || !sandbox.entries.declared.modules.some(({ pushes }) => pushes.includes(name))) {
      throw new Misuse(`list ${String(name)} in the \`pushes\` of a module`);
    }

    // Undefined viewers must not send a secret to all.
    const viewers = rest.length > 0 ? play.seats.viewers(rest[0]) : undefined;
    const body = rules.encodeAs(name, message);
    if (body.length > BYTES_MAX) throw new Misuse(`${name} has more than ${BYTES_MAX} bytes`);
    return viewers?.length === 0 ? undefined : { name, body, viewers: viewers ?? [] };
  } catch (error) {
    if (!(error instanceof Misuse)) throw error;
    // The stack of the first error may end before it reaches the rule's line.
    rules.reports.addMistake(rules.describe(play.rule, new Misuse(`the push ${String(name)} is not sent: ${error.message}`)));
    return undefined;
  }
}
