/** A player's matches: the requests `join`, `input` and `leave`, and a log entry that follows the state. */

import { code, visible } from "./code.js";
import { el, fill, messageOf } from "./dom.js";
import { folded, formatMessage } from "./format.js";
import { messageType } from "./game.js";
import { LinksteadError } from "./linkstead.js";
import { entry } from "./log.js";
import { joinMatch } from "./match.js";

/** @import { Game, MatchMessages, Module, Protocol } from "./game.js" */
/** @import { Client } from "./linkstead.js" */
/** @import { Log } from "./log.js" */
/** @typedef {import("./match.js").Match<unknown, unknown, unknown, unknown>} Match */

/** The shortest time between two redraws of a state. */
const REDRAW_MS = 250;
/** Entities shown of one state. */
const ENTITIES_MAX = 50;

export class Matches {
  /** By module. @type {Map<number, Match>} */
  #joined = new Map();
  #log;

  /** @param {Log} log */
  constructor(log) {
    this.#log = log;
  }

  /**
   * Executes a request of a match module, and returns its reply.
   * @param {Game} game @param {Client} client @param {Module} module @param {Protocol} protocol
   * @param {Record<string, unknown>} message
   */
  async request(game, client, module, protocol, message) {
    const messages = /** @type {MatchMessages} */ (module.match);
    if (protocol.name.endsWith(".join")) {
      const shape = (/** @type {string} */ name) => messageType(game, name);
      const [input, reply, entity, summary] = [messages.input, messages.reply, messages.entity, messages.summary].map(shape);
      const type = { name: module.name, module: module.id, input, reply, entity, summary };
      const match = await joinMatch(client, type, { matchId: /** @type {bigint | undefined} */ (message.matchId) });
      this.#joined.set(module.id, match);
      this.#follow(game, module.name, messages, match);
      return { matchId: match.matchId, ...(match.seat !== null && { seat: match.seat }) };
    }
    const match = this.#joined.get(module.id);
    if (!match) throw new Error(`this player is in no match; send ${module.name}.join first`);
    if (protocol.name.endsWith(".leave")) return match.leave();
    const { code, reply } = await match.input(message);
    if (code !== 0) throw new LinksteadError("refused", "", { game: { module: module.id, code } });
    return reply;
  }

  /** @param {Game} game @param {string} name @param {MatchMessages} messages @param {Match} match */
  #follow(game, name, messages, match) {
    const [node, joinedAt] = [el("div"), new Date()];
    let drawnAt = -Infinity;
    const draw = () => {
      if (!match.state) return;
      const { epoch, tick, predicted, entities } = match.state;
      const lines = [...entities].slice(0, ENTITIES_MAX).map(([id, entity]) => {
        return `${id}: ${formatMessage(game, messages.entity, Object(entity)).replace(/\n */g, " ")}`;
      });
      const head = `epoch ${epoch}, tick ${tick}${predicted ? " (predicted)" : ""}, ${entities.size} entities`;
      fill(node, el("p", { class: "comment" }, head), code(lines.join("\n")));
      drawnAt = performance.now();
    };
    draw();
    match.on("state", () => performance.now() - drawnAt >= REDRAW_MS && draw());
    this.#log.add(() => entry("push", `${name}.State`, joinedAt, node));
    const add = (/** @type {"push" | "event"} */ kind, /** @type {string} */ title, text = "") => {
      const at = new Date();
      this.#log.add(() => entry(kind, visible(title), at, text && folded(text)));
    };
    match.on("recovering", (recovering) => add("event", recovering ? `Rejoining ${name}` : `Rejoined ${name}`));
    const ended = match.ended().then(
      ({ aborted, summary }) => {
        add("push", `${name}.Ended`, aborted ? `aborted: ${aborted}` : formatMessage(game, messages.summary, Object(summary)));
      },
      (error) => add("event", `${name}: ${messageOf(error)}`),
    );
    void ended.then(draw);
  }
}
