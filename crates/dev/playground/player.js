/** One player: a connection to the gateway, and the card that shows its log. */

import { visible } from "./code.js";
import { button, el, fill, messageOf } from "./dom.js";
import { counted, duration, folded, formatMessage } from "./format.js";
import { messageType, typeId } from "./game.js";
import { Guest } from "./guests.js";
import { LinksteadError, connect, findCode } from "./linkstead.js";
import { Log, entry } from "./log.js";
import { MatchError } from "./match.js";
import { Matches } from "./matches.js";
import { Views } from "./views.js";

/** @import { Game, Protocol } from "./game.js" */
/** @import { Numbered, StateEvent } from "./linkstead.js" */

/** The longest wait between two dials. A rebuild of the game takes any time, so dialling never stops. */
const RETRY_MS = 1000;

/**
 * @typedef {object} Hooks
 * @property {(protocol: Protocol, ms: number) => void} replied a request got a reply or an error from the server
 * @property {(player: Player) => void} removed
 */

export class Player {
  #game;
  #hooks;
  #client;
  /** Removes the push handlers. @type {(() => void)[]} */
  #subscriptions = [];
  /** @type {ReturnType<typeof setTimeout> | undefined} */
  #retry;
  #counts = { requests: 0, errors: 0, pushes: 0 };
  #state = el("span", { class: "state", "data-state": "connecting" }, "connecting");
  #totals = el("span", { class: "muted" });
  #toggle;
  #log;
  #matches;
  #views = new Views((error) => explain(this.#game, error));

  /**
   * Logs in.
   * @param {Game} game @param {string} account @param {string} token @param {Hooks} hooks
   * @throws {LinksteadError} if the account is invalid
   */
  constructor(game, account, token, hooks) {
    this.#game = game;
    this.#hooks = hooks;
    this.account = account;
    this.token = token;
    this.guest = game.guests ? new Guest(game.name, account) : null;
    this.#client = this.#connect();
    this.#subscribe();
    this.#log = new Log(`Log of ${account}`, () => this.#showTotals());
    this.#matches = new Matches(this.#log);
    this.#toggle = button("Disconnect", `Disconnect ${account}`, () => {
      if (this.#state.dataset.state === "closed") this.#reconnect();
      else this.#disconnect();
    });
    const remove = button("×", `Remove ${account}`, () => {
      this.#disconnect();
      hooks.removed(this);
    });
    const clear = button("Clear", `Clear the log of ${account}`, () => {
      this.#counts = { requests: 0, errors: 0, pushes: 0 };
      this.#log.clear();
    });
    const head = el("header", {}, el("h3", {}, visible(account)), this.#state, this.#toggle, remove);
    const foot = el("footer", {}, this.#totals, clear);
    const parts = [head, this.guest?.node, this.#views.node, this.#log.node, foot];
    this.node = el("article", { class: "card", "aria-label": `Player ${account}` }, ...parts);
  }

  /** Switches to the description of a rebuilt game. @param {Game} game */
  describe(game) {
    this.#game = game;
    this.#subscribe();
  }

  /**
   * Sends a request or a one-way message, and logs it with its outcome. For a view, it subscribes.
   * @param {Protocol} protocol
   * @param {Record<string, unknown>} message without a request id
   * @param {Numbered} [numbered] the `once` request to repeat
   */
  async send(protocol, message, numbered) {
    const [game, client] = [this.#game, this.#client];
    if (protocol.kind === "view") return this.#watch(protocol, message);
    const sent = el("div", {}, folded(formatMessage(game, protocol.message, message)));
    const outcome = el("div", { class: "outcome" }, el("span", { class: "muted" }, "waiting"));
    const node = entry(protocol.kind, protocol.name, new Date(), sent, outcome);
    this.#log.add(() => node);
    this.#log.follow();
    this.#counts.requests++;
    const label = protocol.once ? "Resend with the same request id" : "Resend";
    const again = button("Resend", label, () => void this.send(protocol, message, numbered));
    /** @type {(name: string, ms: number | null, detail?: HTMLElement | false) => void} */
    const finish = (name, ms, detail) => {
      const time = ms !== null && el("span", { class: "took" }, duration(ms));
      fill(outcome, el("div", { class: "head" }, el("strong", {}, name), time, again), detail);
      this.#log.update();
      if (ms !== null) this.#hooks.replied(protocol, ms);
    };
    let start = performance.now();
    try {
      const type = messageType(game, protocol.message);
      if (protocol.kind === "notify") {
        client.send({ ...typeId(protocol), notify: type }, message);
        return finish("sent", null);
      }
      const rpc = { ...typeId(protocol), request: type, reply: messageType(game, protocol.reply) };
      if (protocol.once) {
        numbered ??= await client.number(rpc, message);
        sent.append(el("p", { class: "comment" }, `request id ${numbered.number}`));
      }
      start = performance.now();
      const arena = game.modules.find((module) => module.id === protocol.module && module.match);
      const request = () => (numbered ? client.requestNumbered(numbered) : client.request(rpc, message));
      const reply = await (arena ? this.#matches.request(game, client, arena, protocol, message) : request());
      const ms = performance.now() - start;
      node.classList.add("ok");
      finish("OK", ms, protocol.reply !== "" && folded(formatMessage(game, protocol.reply, reply)));
    } catch (error) {
      const refused = (error instanceof LinksteadError || error instanceof MatchError) && error.kind === "refused";
      const { name, text } = explain(game, error);
      this.#counts.errors++;
      node.classList.add("failed");
      finish(name, refused ? performance.now() - start : null, el("p", {}, visible(text)));
    }
  }

  /** @param {Protocol} protocol @param {Record<string, unknown>} message */
  #watch(protocol, message) {
    try {
      this.#views.add(this.#game, this.#client, protocol, message);
    } catch (error) {
      this.#event(`Failed to subscribe: ${messageOf(error)}`);
    }
  }

  #connect() {
    const identity = this.guest ? { login: this.guest.login() } : { account: this.account, token: this.token };
    const client = connect({ url: this.#game.gateways, ...identity, resume: false, triesMax: 0, waitMaxMs: RETRY_MS });
    client.on("state", (event) => client === this.#client && this.#changed(event));
    client.on("report", ({ name, code, text }) => {
      this.#event(`${name || `Code ${code}`}: ${text === name ? findCode(code)?.what : text}`);
    });
    client.on("error", (error) => this.#event(error.message));
    return client;
  }

  #reconnect() {
    this.#client = this.#connect();
    this.#subscribe();
  }

  #disconnect() {
    clearTimeout(this.#retry);
    this.#client.close();
    this.#show("closed", "Disconnected");
  }

  #subscribe() {
    const game = this.#game;
    this.#views.follow(game, this.#client);
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    const pushes = game.modules.flatMap((module) => module.protocols).filter(({ kind }) => kind === "push");
    this.#subscriptions = pushes.map((push) =>
      this.#client.on({ ...typeId(push), push: messageType(game, push.message) }, (message) => {
        const at = new Date();
        const body = () => push.described && folded(formatMessage(game, push.message, message));
        this.#counts.pushes++;
        this.#log.add(() => entry("push", push.name, at, body()));
      }),
    );
  }

  /** @param {StateEvent} event */
  #changed({ state, cause }) {
    if (state === "open") this.guest?.loggedIn(this.#client.account);
    // This happens after the game's data directory is deleted.
    if (state === "closed" && cause?.gameName === "WRONG_CREDENTIAL" && this.guest?.forget()) {
      this.#event("The game no longer has this guest; creating another");
      return this.#reconnect();
    }
    // The client gives up if its first dial fails, which happens while the game is being rebuilt.
    const retrying = state === "closed" && cause?.retry !== "never";
    if (retrying) this.#retry = setTimeout(() => this.#reconnect(), RETRY_MS);
    // A report has its own entry in the log.
    const why = cause?.kind === "reported" ? "by the server" : `(${cause?.text})`;
    this.#show(retrying ? "reconnecting" : state, state === "open" ? "Logged in" : `Disconnected ${why}`);
  }

  /** Shows a state, and logs `text` if it is a new one. @param {StateEvent["state"]} state @param {string} text */
  #show(state, text) {
    if (state === this.#state.dataset.state) return;
    this.#state.dataset.state = state;
    fill(this.#state, { open: "online", closed: "offline", connecting: state, reconnecting: "retrying" }[state]);
    const action = state === "closed" ? "Connect" : "Disconnect";
    const label = `${action} ${this.account}`;
    Object.assign(this.#toggle, { textContent: action, ariaLabel: label, title: label });
    this.#event(text);
  }

  /** @param {string} text */
  #event(text) {
    const at = new Date();
    this.#log.add(() => entry("event", visible(text), at));
  }

  #showTotals() {
    const { requests, errors, pushes } = this.#counts;
    fill(this.#totals, `${requests} sent · ${counted(errors, "error")} · ${counted(pushes, "push", "pushes")}`);
  }
}

/** Returns the name and the text of a failure. @param {Game} game @param {unknown} error */
function explain(game, error) {
  if (error instanceof MatchError) {
    return { name: error.refusal || error.kind.replaceAll("_", " "), text: error.message.replace(/^[A-Z_]+: /, "") };
  }
  if (!(error instanceof LinksteadError)) return { name: "Error", text: messageOf(error) };
  if (!error.game) {
    const text = error.message.replace(`${error.codeName} (${error.code}): `, "");
    return { name: error.codeName || error.kind.replaceAll("_", " "), text };
  }
  const { module: id, code } = error.game;
  const module = game.modules.find((one) => one.id === id);
  const known = module?.errors.find((one) => one.code === code);
  const place = `code ${code} of ${module?.name ?? `module ${id}`}`;
  if (module?.match) return { name: place, text: "The match's rules rejected the input." };
  const name = known?.name ?? error.gameName;
  if (name) return { name, text: `${known?.text ?? ""} (${place})`.trim() };
  return {
    name: place,
    text: "To see a name here, list the code in the module's errors. In Rust, derive ErrorCode and use #[module(errors(…))].",
  };
}
