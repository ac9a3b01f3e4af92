/** Each marked line must fail to compile, which shows that the declarations are not `any`. */

import type { Client } from "linkstead";
import type { Match } from "linkstead/match.js";
import { subscribe } from "linkstead/view.js";

import { Probe, withModules } from "./conformance.js";

export async function misuse(client: Client) {
  // @ts-expect-error The message has no such field.
  await client.request(Probe.who, { txet: "" });
  // @ts-expect-error A push is not a request.
  await client.request(Probe.Note, {});
  // @ts-expect-error A 64-bit number is a bigint.
  const number: number = (await client.request(Probe.who, {})).number;
  // @ts-expect-error The push has no such field.
  client.on(Probe.Note, (note) => note.txet);
  // @ts-expect-error A request is not a view.
  subscribe(client, Probe.who);
  // @ts-expect-error The view's value has no such field.
  subscribe(client, Probe.board, { text: "" }).on("change", (note) => note.txet);
  await client.request(Probe.board, { text: "" });
  return number;
}

export async function misuseMethods(plain: Client) {
  const client = withModules(plain);
  // @ts-expect-error The message has no such field.
  await client.Probe.add({ amuont: 1n });
  // @ts-expect-error The push has no such field.
  client.Probe.onNote((note) => note.txet);
  // @ts-expect-error A one-way message has no reply.
  client.reconnect_.delete().then();
  // @ts-expect-error A 64-bit number is a bigint.
  const number: number = (await client.Probe.purse()).number;
  return client.reconnect() && number;
}

export function misusePackets(match: Match<unknown, unknown, unknown, unknown>) {
  // @ts-expect-error The recipients are the leader or seats.
  match.sendPacket(1, new Uint8Array(), { to: "all" });
  // @ts-expect-error A gap may have no seat.
  match.on("gap", ({ seat }) => seat.toFixed());
  match.on("packet", ({ seat, data }) => match.sendPacket(1, data, { to: [seat], unreliable: true }));
}
