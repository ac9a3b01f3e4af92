/** The protocol list, and the panel with the form of the selected protocol. */

import { prose } from "./code.js";
import { byId, el, fill, load, store } from "./dom.js";
import { FieldError, messageEditor } from "./form.js";
import { counted, duration } from "./format.js";
import { fieldsOf, shortName, typeName } from "./game.js";

/** @import { Editor } from "./form.js" */
/** @import { Game, Protocol } from "./game.js" */

/** Round-trip times kept per protocol. */
const TIMINGS_MAX = 1000;
/** In a longer list, only the module of the selected protocol starts unfolded. */
const UNFOLDED_MAX = 25;

const [filter, list] = [byId("filter", HTMLInputElement), byId("modules", HTMLElement)];
const [form, problem] = [byId("form", HTMLFormElement), byId("form-error", HTMLElement)];

export class RequestPanel {
  #game;
  /** @type {Protocol | undefined} */
  #protocol;
  /** @type {Editor<Record<string, unknown>> | undefined} */
  #editor;
  /** @type {Map<string, number[]>} */
  #timings = new Map();

  /**
   * @param {Game} game
   * @param {(protocol: Protocol, message: Record<string, unknown>) => boolean} send false if there is no player
   */
  constructor(game, send) {
    this.#game = game;
    form.addEventListener("submit", (event) => {
      event.preventDefault();
      this.#submit(send);
    });
    form.addEventListener("keydown", (event) => {
      // Enter also sends from a text area and a list box. Shift+Enter inserts a line break.
      const plain = !event.shiftKey && !event.isComposing && !(event.target instanceof HTMLButtonElement);
      if (event.key !== "Enter" || !plain) return;
      event.preventDefault();
      form.requestSubmit();
    });
    for (const name of ["input", "change"]) form.addEventListener(name, () => this.#edited());
    byId("reset", HTMLButtonElement).addEventListener("click", () => {
      store(this.#draftKey(), null);
      this.#select(this.#protocol);
    });
    filter.addEventListener("input", () => this.#showList());
    byId("protocols", HTMLElement).addEventListener("keydown", navigate);
    document.addEventListener("keydown", (event) => {
      const typing = event.target instanceof Element && event.target.matches("input, textarea, select");
      if (event.key !== "/" || typing || event.ctrlKey || event.metaKey) return;
      event.preventDefault();
      filter.select();
    });
    this.describe(game);
  }

  /** Shows a game. The selection and the drafts survive a rebuild. @param {Game} game */
  describe(game) {
    this.#game = game;
    const all = game.modules.flatMap((module) => module.protocols);
    const name = this.#protocol?.name ?? load(`${game.name} protocol`);
    this.#select(all.find((protocol) => protocol.name === name) ?? all[0]);
    this.#showList();
  }

  /** Records a round-trip time. @param {Protocol} protocol @param {number} ms */
  timed({ name }, ms) {
    this.#timings.set(name, [...(this.#timings.get(name) ?? []), ms].slice(-TIMINGS_MAX));
    this.#showTiming();
  }

  #showTiming() {
    const times = (this.#timings.get(this.#protocol?.name ?? "") ?? []).toSorted((a, b) => a - b);
    const [median, max] = [times[times.length >> 1], times[times.length - 1]];
    const text = () => `${counted(times.length, "reply", "replies")} · median ${duration(median)} · max ${duration(max)}`;
    fill(byId("timing", HTMLElement), times.length > 0 && text());
  }

  #showList() {
    const wanted = filter.value.trim().toLowerCase();
    const isLong = wanted === "" && this.#game.modules.flatMap((module) => module.protocols).length > UNFOLDED_MAX;
    const sections = this.#game.modules.flatMap((module) => {
      const found = module.protocols.filter(({ name }) => name.toLowerCase().includes(wanted));
      const title = el("h2", {}, module.name, el("span", { class: "muted" }, `module ${module.id}`));
      const section = el("details", {}, el("summary", {}, title), ...found.map((protocol) => this.#listItem(protocol)));
      section.open = !isLong || module.id === this.#protocol?.module;
      return found.length > 0 ? [section] : [];
    });
    fill(list, ...sections, sections.length === 0 && el("p", { class: "muted" }, "No protocols."));
  }

  /** @param {Protocol} protocol */
  #listItem(protocol) {
    const { name, kind, once } = protocol;
    const tag = kind === "request" ? once !== 0 && "once" : kind;
    const badge = tag && el("span", { class: `badge ${tag}` }, tag);
    const item = el("button", { type: "button", "aria-label": name }, el("span", {}, shortName(name)), badge);
    item.ariaCurrent = String(name === this.#protocol?.name);
    item.addEventListener("click", (event) => {
      this.#select(protocol);
      // A click without a pointer came from the keyboard.
      const first = form.querySelector("#fields :is(input, select, textarea, button), .primary");
      if (event.detail === 0 && first instanceof HTMLElement) first.focus();
    });
    return item;
  }

  #draftKey() {
    return `${this.#game.name} draft ${this.#protocol?.name}`;
  }

  /** @param {Protocol | undefined} protocol */
  #select(protocol) {
    const game = this.#game;
    this.#protocol = protocol;
    store(`${game.name} protocol`, protocol?.name ?? null);
    for (const item of list.querySelectorAll("button")) item.ariaCurrent = String(item.ariaLabel === protocol?.name);
    const hint = byId("hint", HTMLElement);
    fill(hint, ...prose(game.hint || (protocol?.problem ?? "")));
    hint.hidden = !hint.textContent;
    fill(byId("submit", HTMLButtonElement), protocol?.kind === "view" ? "Subscribe" : "Send");
    form.hidden = !protocol?.described || protocol.kind === "push";
    fill(byId("about", HTMLElement), protocol && about(game, protocol));
    fill(byId("reference", HTMLElement), ...(protocol ? reference(game, protocol) : []));
    const all = fieldsOf(game, protocol?.message ?? "");
    const once = all.find((field) => field.tag === protocol?.once);
    this.#editor = messageEditor(game, all.filter((field) => field !== once), load(this.#draftKey()));
    const note = once && el("p", { class: "comment once" }, ...prose(`\`${once.name}\` is filled in automatically.`));
    fill(byId("fields", HTMLElement), this.#editor.node, note);
    fill(problem);
    this.#showTiming();
  }

  #edited() {
    store(this.#draftKey(), this.#editor?.draft());
    form.querySelector("[aria-invalid]")?.removeAttribute("aria-invalid");
    fill(problem);
  }

  /** @param {(protocol: Protocol, message: Record<string, unknown>) => boolean} send */
  #submit(send) {
    if (!this.#protocol || !this.#editor) return;
    try {
      fill(problem, !send(this.#protocol, this.#editor.read()) && "Log in a player first.");
    } catch (error) {
      if (!(error instanceof FieldError)) throw error;
      fill(problem, `${error.message}; nothing was sent.`);
      error.control.ariaInvalid = "true";
      error.control.focus();
    }
  }
}

/** Moves through the list with the arrow keys. Enter in the filter opens the first match. @param {KeyboardEvent} event */
function navigate(event) {
  const stops = [filter, ...list.querySelectorAll("[open] > button, :not([open]) > summary, summary:focus")].filter((stop) => stop instanceof HTMLElement);
  const at = stops.findIndex((stop) => stop === event.target);
  if (event.key === "Enter" && at === 0) stops[1]?.click();
  else if (event.key === "ArrowDown") stops[at + 1]?.focus();
  else if (event.key === "ArrowUp") stops[at - 1]?.focus();
  else return;
  event.preventDefault();
}

/** @param {Game} game @param {Protocol} protocol */
function about(game, { name, kind, message, reply, module, id, described }) {
  const returns = ` → ${shortName(reply) || "()"}`;
  const result = { request: returns, view: `${returns}, live`, notify: ", no reply", push: ", sent by the server" }[kind];
  const comment = described && game.messages[message]?.comment;
  const signature = el("p", { class: "type", title: `protocol id ${module}:${id}` }, (shortName(message) || "()") + result);
  return el("header", {}, el("h2", {}, name), signature, comment && el("p", {}, comment));
}

/** Lists the fields that the client receives, and the module's error codes. @param {Game} game @param {Protocol} protocol */
function reference(game, protocol) {
  /** @type {(title: string, rows: string[][]) => HTMLElement[]} */
  const section = (title, rows) => {
    const items = rows.flatMap(([name, type, text]) => [
      el("dt", {}, el("span", { class: "name" }, name), el("span", { class: "type" }, type)),
      el("dd", { class: "comment" }, ...prose(text)),
    ]);
    return rows.length > 0 ? [el("h3", {}, title), el("dl", {}, ...items)] : [];
  };
  const push = protocol.kind === "push";
  const heading = protocol.kind === "view" ? "Value" : "Reply";
  const received = fieldsOf(game, push ? protocol.message : protocol.reply);
  const errors = push ? [] : (game.modules.find(({ id }) => id === protocol.module)?.errors ?? []);
  return [
    ...section(push ? "Fields" : heading, received.map((field) => [field.name, typeName(field), field.comment])),
    ...section("Errors of the module", errors.map(({ name, code, text }) => [name, String(code), text])),
  ];
}
