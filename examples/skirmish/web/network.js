/** The network panel of a match: the round trip, the host, the switches, and the crash of the host. */

import { byId, inputOf, setText, showText } from "./dom.js";
import { Lobby } from "./skirmish.js";

/** @import { Client } from "./linkstead.js" */
/** @import { Match } from "./play.js" */

const POLL_MS = 1000;

export const addedDelayMs = () => inputOf("delay").valueAsNumber;
export const isPredicting = () => inputOf("prediction").checked;

export class NetworkPanel {
  #client;
  #crashPath;
  /** The two sentences about the latest failover. Either may be known first. */
  #report = { crash: "", takeover: "" };

  /** @param {Client} client @param {string} [crashPath] only `dev --crashable` has one */
  constructor(client, crashPath = "") {
    this.#client = client;
    this.#crashPath = crashPath;
    byId("crash").hidden = !crashPath;
    byId("delay").oninput = () => setText("delay-value", `${addedDelayMs()} ms`);
    // After a click, Space and the arrow keys must control the fighter again.
    byId("network").onpointerup = () => setTimeout(() => byId("canvas").focus({ preventScroll: true }));
  }

  /** @param {Match} match @param {AbortSignal} signal ends the updates */
  follow(match, signal) {
    const { matchId } = match;
    void poll("round-trip", signal, async () => `${Math.round(await this.#client.ping())} ms`);
    void poll("host", signal, async () => (await this.#client.request(Lobby.host, { matchId })).node);
    this.#show({ crash: "", takeover: "" });
    byId("crash").onclick = () => this.#crash(matchId);

    let last = match.state;
    let lastAt = performance.now();
    match.on("state", (state) => {
      if (last && state.epoch > last.epoch) {
        const seconds = ((performance.now() - lastAt) / 1000).toFixed(1);
        const crash = this.#report.takeover ? "" : this.#report.crash;
        this.#show({ crash, takeover: `The match resumed at tick ${state.tick}, after ${seconds}\u00a0s.` });
      }
      last = state;
      lastAt = performance.now();
    });
  }

  /** @param {bigint} matchId */
  async #crash(matchId) {
    inputOf("crash").disabled = true;
    this.#show({ crash: "Crashing…", takeover: "" });
    try {
      const response = await fetch(`${this.#crashPath}/${matchId}`, { method: "DELETE" });
      const text = (await response.text()).trim();
      if (!response.ok) throw new Error(text);
      this.#show({ crash: `${text} crashed.` });
    } catch (error) {
      this.#show({ crash: `Failed to crash the host: ${error instanceof Error ? error.message : error}.` });
    }
    inputOf("crash").disabled = false;
  }

  /** @param {{ crash: string, takeover?: string }} change */
  #show(change) {
    const { crash, takeover } = Object.assign(this.#report, change);
    showText("failover", `${crash} ${takeover}`.trim());
  }
}

/**
 * Keeps the text of an element current, with one request at a time.
 * @param {string} id @param {AbortSignal} signal @param {() => Promise<string>} read
 */
async function poll(id, signal, read) {
  setText(id, "…");
  while (!signal.aborted) {
    const text = await read().catch(() => "…");
    if (!signal.aborted) setText(id, text);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
