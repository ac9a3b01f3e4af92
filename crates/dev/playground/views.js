/** A player's subscriptions, each with its current value. They stay above the log. */

import { code, visible } from "./code.js";
import { button, el, fill, messageOf } from "./dom.js";
import { counted, formatMessage } from "./format.js";
import { messageType, typeId } from "./game.js";
import { subscribe } from "./view.js";

/** @import { Game, Protocol } from "./game.js" */
/** @import { Client } from "./linkstead.js" */
/** @import { Subscription } from "./view.js" */
/** @typedef {(error: unknown) => { name: string, text: string }} Explain */

const VIEWS_MAX = 8;

export class Views {
  node = el("div", { class: "views" });
  /** By title. @type {Map<string, Panel>} */
  #panels = new Map();
  #explain;

  /** @param {Explain} explain */
  constructor(explain) {
    this.#explain = explain;
  }

  /**
   * Subscribes, or subscribes again if the view is already shown with these arguments.
   * @param {Game} game @param {Client} client @param {Protocol} protocol @param {Record<string, unknown>} message
   */
  add(game, client, protocol, message) {
    const args = formatMessage(game, protocol.message, message).replace(/\n */g, " ");
    const title = args === "{}" ? protocol.name : `${protocol.name} ${args}`;
    let panel = this.#panels.get(title);
    if (!panel) {
      if (this.#panels.size >= VIEWS_MAX) throw new Error(`the limit is ${VIEWS_MAX} views per player; remove one`);
      panel = new Panel(title, protocol, message, this.#explain, () => this.#panels.delete(title));
      this.#panels.set(title, panel);
      this.node.append(panel.node);
    }
    panel.follow(game, client);
  }

  /** Moves all subscriptions to a new client or a rebuilt game. @param {Game} game @param {Client} client */
  follow(game, client) {
    for (const panel of this.#panels.values()) panel.follow(game, client);
  }
}

/** One subscription. */
class Panel {
  #protocol;
  #message;
  #explain;
  /** @type {Subscription<Record<string, unknown>> | undefined} */
  #subscription;
  #changes = 0;
  #frame = 0;
  #state = el("span", { class: "state" });
  #count = el("span", { class: "muted" });
  #problem = el("p", { class: "problem" });
  #value = el("div", { class: "current", tabindex: "0", role: "group", "aria-label": "Value" });

  /**
   * @param {string} title @param {Protocol} protocol @param {Record<string, unknown>} message
   * @param {Explain} explain @param {() => void} removed
   */
  constructor(title, protocol, message, explain, removed) {
    this.#protocol = protocol;
    this.#message = message;
    this.#explain = explain;
    const remove = button("×", `Unsubscribe from ${title}`, () => {
      this.#subscription?.close();
      this.node.remove();
      removed();
    });
    const head = el("header", {}, el("h4", { title }, visible(title)), remove);
    const status = el("p", { class: "status" }, this.#state, this.#count);
    this.node = el("section", { class: "entry", "aria-label": `View ${title}` }, head, status, this.#problem, this.#value);
  }

  /** @param {Game} game @param {Client} client */
  follow(game, client) {
    this.#subscription?.close();
    const all = game.modules.flatMap((module) => module.protocols);
    const protocol = all.find(({ name, kind }) => name === this.#protocol.name && kind === "view");
    if (!protocol) return this.#show("closed", "ended", "The game no longer has this view.");
    const view = { ...typeId(protocol), request: messageType(game, protocol.message), reply: messageType(game, protocol.reply) };
    try {
      this.#subscription = subscribe(client, { ...view, view: true }, this.#message);
    } catch (error) {
      return this.#show("closed", "ended", messageOf(error));
    }
    this.#show("connecting", "subscribing");
    this.#subscription.on("live", (live) => (live ? this.#show("open", "live") : this.#show("reconnecting", "restarting")));
    this.#subscription.on("ended", (error) => {
      const { name, text } = this.#explain(error);
      this.#show("closed", "ended", `${name}: ${text}`);
    });
    this.#subscription.on("change", (value) => {
      this.#changes++;
      // Only the latest value of a frame is formatted.
      cancelAnimationFrame(this.#frame);
      this.#frame = requestAnimationFrame(() => {
        fill(this.#value, code(formatMessage(game, protocol.reply, value)));
        fill(this.#count, counted(this.#changes, "value"));
      });
    });
  }

  /** @param {string} state @param {string} text */
  #show(state, text, problem = "") {
    this.#state.dataset.state = state;
    fill(this.#state, text);
    fill(this.#problem, visible(problem));
  }
}
