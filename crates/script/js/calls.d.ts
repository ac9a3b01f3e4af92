// src/host_calls.rs writes this file. Change its table, and run its test with UPDATE_EXPECT=1.

export interface Calls {
  // What most hosts serve, each in its own way.
  account(): string;
  node(): string;
  now(): number;
  /** Only a list may be empty. */
  below(bound: unknown, isCrypto?: boolean, isList?: boolean): number;
  log(level: string, text: string): void;
  /** Returns whether the attempt can no longer commit, as after a cache miss. */
  hasFailed(): boolean;

  // The standard library.
  encodeUtf8(text: string): Uint8Array;
  decodeUtf8(bytes: unknown, isFatal: boolean): string;
  areEqual(one: unknown, other: unknown): boolean;
  sha256(data: unknown): Uint8Array;
  hmacSha256(key: unknown, data: unknown): Uint8Array;
  timingSafeEqual(one: unknown, other: unknown): boolean;
  /** Returns nothing for an invalid one. */
  parseUrl(address: string, base?: string): Record<string, string>;
  changeUrl(address: string, part: string, value: string): Record<string, string>;
  parseQuery(query: string): string[][];
  formatQuery(pairs: unknown): string;
  zoned(millis: unknown, zone: string): Record<string, never> | undefined;

  // The designers' tables.
  row(table: string, key: unknown): object | undefined;
  rows(table: string, first: unknown): object[];

  // The records of a transaction.
  get(table: string, key: unknown): object | undefined;
  has(table: string, key: unknown): boolean;
  /** Returns the defaults for an absent record. */
  edit(table: string, key: unknown): object;
  put(table: string, key: unknown, record: unknown): void;
  remove(table: string, key: unknown): boolean;
  isStored(table: string, key: unknown, record: unknown): boolean;
  find(table: string, index: string, value: unknown): { key: unknown; value: object } | undefined;
  query(table: string, index: string, range: unknown): { rows: { key: unknown; value: object }[] };

  // The other calls of a transaction.
  kit(name: string, ...values: unknown[]): unknown;
  /** Its result returns false once the present part of the transaction is undone. */
  watchSavepoint(): () => boolean;
  nextId(): bigint;
  refreshAt(time: number): void;
  millis(delay: unknown): number;
  push(kind: string, message: unknown): void;
  pushTo(accounts: readonly string[], kind: string, message: unknown): void;
  publish(channel: string, kind: string, message: unknown): void;
  broadcast(kind: string, message: unknown): void;
  join(account: string, channel: string): void;
  leave(account: string, channel: string): void;
  isOnline(account: string): boolean;

  // The work that a transaction stores for later.
  schedule(timer: string, time: number, message: unknown): string;
  cancelTimer(timer: string, id: string): boolean;
  sendEntry(outbox: string, message: unknown): string;
  startJob(job: string, state: unknown): boolean;
  jobState(job: string): object | undefined;
  cancelJob(job: string): boolean;

  // A transaction's calls on a match type.
  enqueue(game: string, queue: string, party: unknown): void;
  dequeue(game: string, player: string): boolean;
  queueStatus(game: string, player: string): object | undefined;
  accept(game: string, player: string): void;
  openLobby(game: string, queue: string, party: unknown): string;
  joinLobby(game: string, code: string, party: unknown): void;
  editLobby(game: string, leader: string, details: unknown): void;
  setReady(game: string, player: string, isReady: boolean): void;
  removeFromLobby(game: string, leader: string, options: unknown): void;
  startLobby(game: string, leader: string, options: unknown): bigint;
  lobby(game: string, code: string): object | undefined;
  lobbies(game: string, queue: string, settings: unknown): object[];
  startMatch(game: string, id: string, options: unknown): bigint;
  currentMatch(game: string, player: string): bigint | undefined;
  openMatches(game: string, player: string): object[];
  addPlayer(game: string, id: bigint | number, player: string): number;
  ticket(game: string, id: bigint | number, player: string): Uint8Array;
  sendToMatch(game: string, id: bigint | number, message: unknown): void;

  // The rules of a match.
  elapsed(): number;
  setDeadline(key: number, delay: unknown): void;
  cancelDeadline(key: number): void;
  startTurn(seats: unknown): void;
  removePlayer(seat: unknown): void;
  emit(event: unknown): void;
  finish(summary: unknown, winners: unknown): void;
  show(id: number, entity: unknown, ...viewers: unknown[]): void;
  showAt(id: number, entity: unknown, x: unknown, y: unknown, ...viewers: unknown[]): void;
  watch(viewer: unknown, x: unknown, y: unknown, radius: unknown): void;

  // What only a room's worker serves.
  tick(): number;
  seenTick(): number;
  entityAt(..._values: unknown[]): unknown;
  entitiesAt(..._values: unknown[]): [number, unknown][];
  pushToViewers(..._values: unknown[]): void;

  // The end of an async function.
  resolve(result: unknown): void;
  reject(error: unknown): void;

  // An action. A number is that of an operation which Rust settles later.
  key(): string;
  secret(name: string): string;
  nodes(service: string): string[];
  transact(): number;
  fetch(url: string, method: string, headers: unknown, body?: string, isForm?: boolean): number;
  callService(service: string, method: string, json: string, options: unknown): number;
  sendToService(service: string, method: string, json: string): number;
  queryLater(table: string, index: string, range: unknown): number;
  scan(table: string, range: unknown): number;

  // A bot, whose operations are numbered too.
  index(): number;
  otherAccount(): string;
  entities(): [number, object][];
  request(request: string, message: unknown, resend: boolean): number;
  think(): number;
  joinMatch(game: string): number;
  input(input: unknown): number;
  leaveMatch(): number;
}
