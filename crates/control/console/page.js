/** The context of the view that is shown: its scope, its parameters and the functions that the operator may call. */

import { Idempotent, scoped, search, send } from "./api.js";
import { t } from "./language.js";
import { action, failure, toast } from "./widgets.js";

/** @import { Query } from "./api.js" */
/** @import { Offered, Reply, Scope, Session } from "./types.js" */

/** @param {Scope} scope */
export const scopeName = (scope) => `${scope.game}/${scope.env}`;

export class Page {
  /**
   * @param {Session} session
   * @param {Scope} scope empty names if no game has connected
   * @param {Offered[]} functions
   * @param {URLSearchParams} parameters
   * @param {AbortSignal} signal aborted when the operator leaves the view
   */
  constructor(session, scope, functions, parameters, signal) {
    this.session = session;
    this.scope = scope;
    this.functions = functions;
    this.parameters = parameters;
    this.signal = signal;
    /** The kit's players that the view shows, by account ID. @type {Map<string, { name: string, is_banned: boolean }>} */
    this.players = new Map();
  }

  /** @param {string} name */
  parameter(name) {
    return this.parameters.get(name) ?? "";
  }

  /**
   * Returns the address of a view. It names the scope, so that a shared link opens the same data.
   * @param {string} view
   * @param {Query} [query]
   */
  href(view, query = {}) {
    const address = `#/${view}${search({ scope: this.scope.game && scopeName(this.scope), ...query })}`;
    // Chat programs leave final punctuation out of a link, which would then name another player.
    return address.replace(/[.*_-]$/, (last) => `%${last.charCodeAt(0).toString(16)}`);
  }

  /** Opens a view, or reloads it if it is open. @param {string} view @param {Query} [query] */
  go(view, query) {
    const before = location.hash;
    location.hash = this.href(view, query);
    if (location.hash === before) dispatchEvent(new Event("hashchange"));
  }

  /** @param {string[]} parts */
  path(...parts) {
    return scoped(this.scope, ...parts);
  }

  /** Returns whether the game has a function. @param {string} id */
  offers(id, onlyBuiltin = false) {
    return this.functions.some((it) => it.id === id && (it.builtin || !onlyBuiltin));
  }

  /** Returns the reason that the operator cannot call a function, or "". @param {string} id */
  refusal(id) {
    const offered = this.functions.find((it) => it.id === id);
    return !offered ? t("notOffered", id) : offered.allowed ? "" : t("notAllowed", id);
  }

  /** Returns a button that needs a function. @param {string} id @param {string} text @param {() => unknown} click */
  action(id, text, click, kind = "") {
    return action(text, click, { kind, refusal: this.refusal(id) });
  }

  /** Calls a function that only reads. @template T @param {string} id @param {unknown} [args] */
  async read(id, args = {}) {
    /** @type {Reply<T>} */
    const reply = await send("POST", this.path("functions", id, "invoke"), { arguments: args }, { readOnly: true });
    return reply.result;
  }

  /** Returns the caller of a writing function for one dialog. @param {string} id @param {string} [agent] */
  writer(id, agent) {
    const once = new Idempotent();
    /** @param {unknown} args @param {string} reason @param {string} done the message on success */
    return async (args, reason, done) => {
      const reply = await once.post(this.path("functions", id, "invoke"), { arguments: args, reason, agent });
      const { approval, result } = Object(reply);
      const missed = [
        ...(result?.unreached ?? []),
        ...(result?.failed ?? []).map((/** @type {{ linkd: string }} */ it) => it.linkd),
      ];
      if (missed.length > 0) toast(failure(t("unreached", missed.join(", "))));
      else if (id === "player.kick" && result?.sessions === 0) toast(t("noSession"));
      else if (id === "zone.send" && result?.reason && (result.zone ?? "") !== Object(args).zone)
        toast(failure(t("zone.refused", result.reason)));
      else toast(approval ? t("approvalRequested") : done);
    };
  }
}
