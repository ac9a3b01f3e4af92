/** The conformance driver of the TypeScript SDK. docs/guides/clients.md describes its commands and events. */

import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createInterface } from "node:readline";

import { LinksteadError, connect, decodeMessage, encodeMessage } from "linkstead";
import type { Cause, Client, Input, Login, MessageType, Rpc } from "linkstead";
import { credential, guest } from "linkstead/login.js";
import { MatchError, enterZone, joinMatch } from "linkstead/match.js";
import type { Match, ZoneClient } from "linkstead/match.js";
import { InterpolationBuffer, Predictor, ServerClock } from "linkstead/prediction.js";
import { subscribe } from "linkstead/view.js";
import type { Subscription } from "linkstead/view.js";

import { GameData, Probe, errors, matches, messages, rejections } from "./conformance.js";
import type { Amount, Note, Piece } from "./conformance.js";

let client: Client;
let login: Login | undefined;
let retryFirstLogin = false;
let match: Match<Amount, Amount, Piece, unknown>;
let world: ZoneClient<Amount, Amount, Piece, unknown>;
let clock: ServerClock;
/** It and the predictor hold the match's sum. */
let buffer: InterpolationBuffer<bigint>;
let predictor: Predictor<bigint, bigint>;
const subscriptions = new Map<string, Subscription<Note>>();

const print = (...words: unknown[]) => console.log(words.join(" "));
const hex = (data: Uint8Array | string) => Buffer.from(data).toString("hex") || "-";
const bytes = (word: string) => Buffer.from(word === "-" ? "" : word, "hex");
const encode = <T>(type: MessageType<T>, message: T) => hex(encodeMessage(type, message as Input<T>));

function describe(error: unknown): string {
  if (!(error instanceof LinksteadError)) return "other - 0";
  if (error.is(errors.Probe.NOT_ALLOWED)) return "game NOT_ALLOWED 0";
  if (error.kind === "refused") return `code ${error.codeName} ${error.retryAfterMs}`;
  if (error.kind === "timeout") return "timeout - 0";
  if (error.kind === "lost" || error.kind === "closed") return "lost - 0";
  return error.kind === "bad_reply" || error.kind === "bad_message" ? "decode - 0" : "other - 0";
}

function describeEnd({ kind, name, gameName }: Cause): string {
  if (gameName) return `game ${gameName}`;
  if (kind === "no_token") return "storage -";
  if (kind === "bad_bytes") return "protocol -";
  return name ? `code ${name}` : "lost -";
}

function setCredential(words: string[]) {
  const [file, method, name, secret, code] = words.map((word) => bytes(word).toString());
  const storage = {
    load: async () => (existsSync(file) ? readFileSync(file, "utf8") : null),
    save: (text: string) => writeFileSync(file, text),
  };
  login = method ? credential({ method, name, secret, code }, storage) : guest(storage);
}

function open([url, account, token, resume, reconnect, keepAliveMs]: string[]) {
  client = connect({
    url,
    login,
    account: bytes(account).toString(),
    token: bytes(token).toString(),
    resume: resume === "1",
    reconnect: reconnect === "1",
    keepAliveMs: Number(keepAliveMs),
    queueNotices: true,
    retryFirstLogin,
  });
  client.on("state", ({ state }) => state === "open" && print("connected"));
  client.on("queued", ({ position }) => print("queued", position));
  client.on("closed", (cause) => print("closed", describeEnd(cause)));
  client.on("error", (error) => {
    if (error.kind !== "bad_push") process.exitCode = 1;
  });
  client.on(Probe.Note, (note) => print("push", encode(messages.Note, note)));
}

async function request([name, timeout, body]: string[]): Promise<string> {
  const options = { timeoutMs: Number(timeout) };
  const call = async <Q, A>(rpc: Rpc<Q, A>, method: "request" | "requestOnce") => {
    const reply = await client[method](rpc, decodeMessage(rpc.request, bytes(body)) as Input<Q>, options);
    return encode(rpc.reply as MessageType<A>, reply);
  };
  if (name === "echo") return call(Probe.echo, "request");
  if (name === "plain_add") return call(Probe.add, "request");
  if (name === "add") return call(Probe.add, "requestOnce");
  return call(Probe[name as "who" | "sleep" | "fail" | "notify" | "mail" | "start"], "request");
}

async function rows(): Promise<string> {
  const { hash, pages } = await client.request(GameData.current);
  const items = [];
  for (let page = 0; page < pages; page++) items.push(...(await client.request(GameData.fetch, { hash, page })).items);
  return items.map(({ id, name, levels }) => `${id}:${hex(name)}:${levels.join(",")}`).join(" ");
}

async function join(type: typeof matches.Tally, matchId: bigint): Promise<string> {
  const joined = await joinMatch(client, type, { matchId });
  play(joined);
  // A later join ends this one with an error.
  joined.ended().then(({ summary }) => summary && print("ended", encode(messages.Amount, summary)), () => {});
  return "-";
}

async function enter(name: string, resume: boolean): Promise<Error> {
  const begin = (visit: typeof world.visit) => {
    print("visit", hex(visit.zone), hex(visit.reason));
    play(visit);
  };
  world = await enterZone(client, matches.Room, name, { resume });
  begin(world.visit);
  world.on("visit", begin);
  return world.ended();
}

function printZoneEnd(end: Error) {
  print("zone_ended", end instanceof MatchError ? `${end.refusal || end.kind.toUpperCase()} ${hex(end.reason)}` : end);
}

function play(joined: typeof match) {
  match = joined;
  clock = new ServerClock(match.tickRate);
  buffer = new InterpolationBuffer();
  predictor = new Predictor(0n, (sum, amount: bigint) => sum + amount);
  match.on("state", printState);
  if (match.state) printState(match.state);
  match.on("packet", ({ seat, channel, isPrivate, isReliable, data }) => {
    print("packet", seat, channel, Number(isPrivate), Number(isReliable), hex(data));
  });
  match.on("gap", ({ seat }) => print("gap", seat ?? "-"));
  match.on("throttled", (count) => print("throttled", count));
}

async function sendPackets([recipients, reliable, channel, data, count = "1"]: string[]): Promise<string> {
  const to = recipients === "all" ? undefined : recipients === "leader" ? "leader" : recipients.split(",").map(Number);
  for (let sent = 0; sent < Number(count); sent++) match.sendPacket(Number(channel), bytes(data), { to, unreliable: reliable === "0" });
  return "-";
}

function printState(state: NonNullable<typeof match.state>) {
  const sorted = [...state.entities].sort(([a], [b]) => a - b);
  const sum = sorted[0][1].value;
  // A mini game has no `performance`.
  clock.observe(Date.now(), state);
  buffer.add(state, sum);
  predictor.reconcile(sum, state.processed);
  print("state", ...sorted.map(([id, piece]) => `${id}:${encode(messages.Piece, piece)}`));
}

function describeInput({ code, reply }: Awaited<ReturnType<typeof match.input>>): string {
  if (code === rejections.Tally.NOT_ALLOWED) return "rejected NOT_ALLOWED";
  if (!reply) throw new Error("the match rejected the input");
  return encode(messages.Amount, reply);
}

function watch([id, name, body]: string[]) {
  const subscription =
    name === "purse" ? subscribe(client, Probe.purse) : subscribe(client, Probe.board, decodeMessage(messages.Note, bytes(body)));
  subscriptions.set(id, subscription);
  subscription.on("change", (note) => print("value", id, encode(messages.Note, note)));
  subscription.on("ended", (error) => print("error", id, describe(error)));
}

const withOutcome: Record<string, (args: string[]) => Promise<string>> = {
  request,
  rows,
  join: () => join(matches.Tally, 0n),
  join_turns: ([matchId]) => join(matches.Turns, BigInt(matchId)),
  join_packets: ([matchId]) => join(matches.Voice, BigInt(matchId)),
  packet: sendPackets,
  leave: () => world.leave().then(() => "-"),
  account: async () => hex(client.account),
  is_new: async () => String(client.isNewAccount),
  current: async ([id]) => encode(messages.Note, await subscriptions.get(id)!.ready()),
  async ban() {
    const ban = client.closed?.ban;
    return ban ? `${(ban.until?.getTime() ?? 0) / 1000} ${hex(ban.reason)}` : "-";
  },
  recode: async ([body]) => encode(messages.Everything, decodeMessage(messages.Everything, bytes(body))),
  async fields([body]) {
    const it = decodeMessage(messages.Everything, bytes(body));
    const numbers = [it.anInt32, it.anInt64, it.aUint32, it.aUint64, it.aSint32, it.aSint64, it.aFixed64, it.anSfixed64];
    return [...numbers, hex(it.text)].join(" ");
  },
  input: ([body]) => match.input(decodeMessage(messages.Amount, bytes(body))).then(describeInput),
  predict([amount, seenTick]) {
    const reply = match.input({ value: BigInt(amount) }, { seenTick: BigInt(seenTick) });
    predictor.predict(match.sequence, BigInt(amount));
    return reply.then(describeInput);
  },
  predicted: async () => String(predictor.state),
  elapsed: async () => clock.elapsedMs(Date.now()).toFixed(0),
  async sample([tick]) {
    const { from, to, fraction } = buffer.sample(Number(tick))!;
    return `${from} ${to} ${(100 * fraction).toFixed(0)}`;
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [command, ...args] = line.split(" ");
  if (command === "connect") open(args);
  else if (command === "credential") setCredential(args);
  else if (command === "enter") enter(bytes(args[0]).toString(), false).then(printZoneEnd, printZoneEnd);
  else if (command === "resume") enter(bytes(args[0]).toString(), true).then(printZoneEnd, printZoneEnd);
  else if (command === "subscribe") watch(args);
  else if (command === "unsubscribe") {
    subscriptions.get(args[0])!.close();
    print("reply", args[0], "-");
  } else if (command === "retry_first_login") retryFirstLogin = true;
  else if (command === "close" || command === "probe" || command === "reconnect") client![command]();
  else {
    withOutcome[command](args.slice(1)).then(
      (words) => print("reply", args[0], words),
      (error) => print("error", args[0], describe(error)),
    );
  }
}
process.stdout.write("", () => process.exit());
