/** The records panel: a page of a table or one record, read-only and refreshed while it is shown. */

import { code, visible } from "./code.js";
import { byId, el, fill } from "./dom.js";

/** @typedef {{ name: string, key: string, internal: boolean }} Table */
/** @typedef {{ key: string, value: string }} Row the texts to show */
/** @typedef {{ rows: Row[], next: string | null, error?: string }} Page */

const FETCH_TIMEOUT_MS = 10_000;

const [select, key] = [byId("table", HTMLSelectElement), byId("key", HTMLInputElement)];
const [next, result] = [byId("next", HTMLButtonElement), byId("rows", HTMLElement)];

/** Returns null while the game is not running. @param {string} path @returns {Promise<unknown>} */
async function fetchJson(path) {
  try {
    const response = await fetch(path, { signal: AbortSignal.timeout(FETCH_TIMEOUT_MS) });
    const text = await response.text();
    return response.ok ? JSON.parse(text) : { error: text || `failed to read records: HTTP ${response.status}` };
  } catch {
    return null;
  }
}

export class RecordsPanel {
  /** @type {Table[] | undefined} */
  #tables;
  /** The request whose result is shown. @type {{ path: "scan" | "get", parameters: Record<string, string> }} */
  #query = { path: "scan", parameters: {} };
  /** The last result of that request. @type {Page | undefined} */
  #page;
  #fetching = false;
  #stale = false;

  constructor() {
    byId("query", HTMLFormElement).addEventListener("submit", (event) => {
      event.preventDefault();
      this.#ask("get", { key: key.value });
    });
    byId("scan", HTMLButtonElement).addEventListener("click", () => {
      this.#ask("scan", key.value ? { prefix: key.value } : {});
    });
    next.addEventListener("click", () => {
      const after = this.#page?.next;
      if (typeof after === "string") this.#ask("scan", { ...this.#query.parameters, after });
    });
    select.addEventListener("change", () => this.#tableChanged());
  }

  /** Repeats the current request. At most one is in flight. */
  async refresh() {
    this.#stale = true;
    if (this.#fetching) return;
    this.#fetching = true;
    while (this.#stale) {
      this.#stale = false;
      this.#showTables(await fetchJson("tables"));
      if (!select.value) continue;
      const query = this.#query;
      const page = await fetchJson(`${query.path}?${new URLSearchParams({ table: select.value, ...query.parameters })}`);
      if (page && query === this.#query) this.#show(/** @type {Page} */ (page));
    }
    this.#fetching = false;
  }

  /** @param {"scan" | "get"} path @param {Record<string, string>} parameters */
  #ask(path, parameters) {
    this.#query = { path, parameters };
    this.#page = undefined;
    void this.refresh();
  }

  #tableChanged() {
    key.value = "";
    key.placeholder = `key: ${this.#tables?.find(({ name }) => name === select.value)?.key}`;
    this.#ask("scan", {});
  }

  /** @param {unknown} fetched */
  #showTables(fetched) {
    if (!Array.isArray(fetched) || JSON.stringify(fetched) === JSON.stringify(this.#tables)) return;
    const tables = (this.#tables = /** @type {Table[]} */ (fetched));
    const chosen = select.value;
    /** @param {boolean} wanted */
    const options = (wanted) =>
      tables.filter(({ internal }) => internal === wanted).map(({ name }) => el("option", { value: name }, name));
    fill(select, ...options(false), el("optgroup", { label: "framework" }, ...options(true)));
    byId("query", HTMLFormElement).hidden = tables.length === 0;
    // The names of the framework's tables begin with `_`, and bans alone open some of them.
    if (tables.every(({ name }) => name.startsWith("_"))) {
      select.value = "";
      fill(result, el("p", { class: "muted" }, "This game has no tables."));
    } else if (tables.some(({ name }) => name === chosen)) select.value = chosen;
    else this.#tableChanged();
  }

  /** @param {Page} page */
  #show(page) {
    const before = this.#page;
    // Redrawing an unchanged result would clear the user's selection.
    if (JSON.stringify(page) === JSON.stringify(before)) return;
    this.#page = page;
    next.disabled = typeof page.next !== "string";
    if (page.error) return fill(result, el("p", { class: "problem", role: "alert" }, visible(page.error)));
    const none = this.#query.path === "get" ? "No record has this key." : "No records.";
    if (page.rows.length === 0) return fill(result, el("p", { class: "muted" }, none));
    const rows = page.rows.map(({ key, value }) => {
      const changed = before?.rows?.every((row) => row.key !== key || row.value !== value);
      return el("tr", changed ? { class: "changed" } : {}, el("td", {}, code(key)), el("td", {}, code(value)));
    });
    const head = el("tr", {}, el("th", { scope: "col" }, "key"), el("th", { scope: "col" }, "value"));
    fill(result, el("table", {}, el("thead", {}, head), el("tbody", {}, ...rows)));
  }
}
