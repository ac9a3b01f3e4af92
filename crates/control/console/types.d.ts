// The JSON of the HTTP API, as far as the console reads it.

export type Scope = { game: string; env: string };
export type Risk = "read" | "write" | "danger";
export type Grant = { role: string; game: string; env: string };
export type Session = {
  name: string;
  roles: Grant[];
  admin: boolean;
  audit: boolean;
  approve: boolean;
  csrf: string | null;
  instance: string;
  version: string;
};

export type Schema = {
  $ref?: string;
  type?: string | string[];
  title?: string;
  description?: string;
  format?: string;
  default?: unknown;
  const?: unknown;
  enum?: unknown[];
  oneOf?: Schema[];
  anyOf?: Schema[];
  allOf?: Schema[];
  properties?: Record<string, Schema>;
  required?: string[];
  additionalProperties?: Schema | boolean;
  items?: Schema;
  prefixItems?: Schema[];
  minItems?: number;
  maxItems?: number;
  minimum?: number | bigint;
  maximum?: number | bigint;
  minLength?: number;
  maxLength?: number;
};
export type Offered = {
  id: string;
  risk: Risk;
  description: string;
  input: Schema | boolean;
  task: boolean;
  builtin: boolean;
  agents: string[];
  allowed: boolean;
};
export type Reply<T = unknown> = { agent: string; owner: string; forwarded: boolean; replayed: boolean; result: T };
export type Broadcast<T = unknown> = { replies: Reply<T>[]; failures: { agent: string; message: string }[]; warning?: string };

export type Task = {
  id: string;
  function: string;
  arguments: unknown;
  caller: { name: string; reason: string; approved_by: string | null };
  state: string;
  agent: string | null;
  attempt: number;
  retries: number;
  cancel_requested: boolean;
  dead_letter: boolean;
  done: number | bigint;
  total: number | bigint;
  message: string;
  result: unknown;
  error: string | null;
  events: number;
  created_ms: number;
};
export type TaskEvent = {
  seq: number;
  attempt: number;
  at_ms: number;
  type: string;
  agent?: string;
  message?: string;
  dropped?: number;
  done?: number | bigint;
  total?: number | bigint;
  failure?: { message: string };
};
export type Approval = {
  id: string;
  scope: Scope;
  function: string;
  action: string;
  arguments: unknown;
  agent: string | null;
  reason: string;
  requested_by: string;
  created_ms: number;
  expires_ms: number;
  state: string;
  decided_by: string | null;
  comment: string;
  result: Reply | Broadcast | Task | null;
  error: { message: string } | null;
  can_approve: boolean;
};

export type Sample = {
  players: number;
  requests: number;
  errors: number;
  shed: number;
  p50_us: number;
  p99_us: number;
  overload: number;
  matches: number;
  draining: boolean;
  uptime_ms: number;
};
export type Agent = {
  scope: Scope;
  id: string;
  version: string;
  live: boolean;
  owner: string | null;
  connected_to: string[];
  reported_owner: string | null;
  drift: boolean;
  sample: Sample | null;
};
export type Instance = { id: string; address: string; version: string; agents: number; warnings: string[] };
export type Topology = { instance: string; instances: Instance[]; agents: Agent[] };
export type Raft = { part: string; leader: string | null; term: string; applied: number; silent: string[] };
export type ClusterNode = {
  node: string;
  role: string;
  host: string;
  ops: string;
  version: string | null;
  reachable: boolean;
  error: string | null;
  raft: Raft | null;
  drain: Record<string, number | string> | null;
  status: { online?: number; sessions?: number; started_at?: string; lifecycle?: { ready: boolean } } | null;
};
export type Nodes = { nodes: ClusterNode[]; error: string | null };
export type Lock = {
  table: number;
  table_name: string | null;
  key: string;
  decoded_key?: unknown;
  per_second: number;
  mode: string;
  holders: { node: string }[];
  waiting_count: number;
};

export type Table = { name: string; key: string; durability: string; history: boolean; internal: boolean };
export type Stored = { key: unknown; value: unknown; omitted?: boolean };
export type TableJob = {
  table: string;
  kind: string;
  name: string;
  state: string;
  records: number;
  waiting_for: string | null;
  error: string | null;
  duplicates: { value: string; keys: [string, string] }[];
};
export type Change = {
  time: string;
  position: string;
  account: string | null;
  handler: string | null;
  operator: string | null;
  reason: string | null;
  value: unknown;
  omitted?: boolean;
};
export type Player = {
  account: string;
  session: Record<string, unknown> | null;
  ban: { reason: string; by: string; until_ms: number | null } | null;
  records: { table: string; key: string; value: unknown; omitted?: boolean }[];
  unreached: string[];
  truncated: boolean;
};
export type MatchHost = {
  node: string;
  build: string;
  matches: number;
  capacity: number;
  available: boolean;
  slow: boolean;
};
export type Match = {
  id: number | bigint;
  state: string;
  node: string;
  tick: number;
  build: string;
  wake_ms: number | bigint | null;
  migration: { from: string } | null;
  zone?: string | null;
};
export type MatchQueue = {
  name: string;
  parties: number;
  players: number;
  lobby_players: number;
  median_wait_ms: number | null;
  longest_wait_ms: number | null;
};
export type MatchType = { type: string; total: number; hosts: MatchHost[]; matches: Match[]; queues: MatchQueue[] | null };
export type MatchSeat = { account: string; team?: number; bot?: boolean };
export type MatchDetail = {
  type: string;
  allocation: { state: string; seats: MatchSeat[]; queue: string; turn: string[] } | null;
  head: Match | null;
  result: { players: MatchSeat[]; aborted: string | null; winners: number[]; summary?: unknown } | null;
};
export type MatchView = { tick: number; total: number; entities: { id: number; value: unknown }[] };

export type Zone = {
  name: string;
  id: number | bigint;
  state: string;
  players: number;
  node: string | null;
  build: string | null;
  tick_us: number | null;
  waiting: number;
  closed: string | null;
};
export type ZoneType = { type: string; module: number; zones: Zone[]; more: boolean };
export type ZoneDetail = Zone & {
  snapshot_bytes: number | null;
  undelivered: number;
  refused_events: number;
  failure: string | null;
  accounts: string[];
  set_aside: string[];
};

export type Entry = {
  seq: number;
  at_ms: number;
  instance: string;
  actor: string;
  token: string | null;
  address: string;
  action: string;
  outcome: string;
  scope: Scope | null;
  function: string | null;
  forwarded: boolean;
  detail: Record<string, unknown>;
  text_sha256?: string;
  text_salt?: string;
};
export type Verdict = { ok: boolean; entries: number; head: string; problem: { seq: number; message: string } | null };
export type Operator = { name: string; roles: Grant[]; disabled: boolean; has_password: boolean; created_ms: number };
export type Role = {
  name: string;
  description: string;
  builtin: boolean;
  functions: { pattern: string; risk: Risk }[];
  permissions: string[];
};
export type Token = { id: string; name: string; owner: string; read_only: boolean; expires_ms: number };

// The results of the kit's functions. A field of a part that the game has not enabled is absent.

export type Named = { account: string; name: string };
export type ProfileSummary = Named & {
  created_ms: number;
  seen_ms: number;
  is_online: boolean;
  is_being_erased: boolean;
  former_name?: string;
};
export type Mute = { until_ms: number | bigint; reason: string };
export type Access = {
  identities: { method: string; subject: string; is_verified: boolean }[];
  devices: { label: string; method: string; used_ms: number }[];
  logins: { at_ms: number; method: string; address: string; client_version: string }[];
};
export type Profile = ProfileSummary & {
  data: string;
  erasure_ms: number;
  former_names?: { name: string; until_ms: number }[];
  is_name_locked?: boolean;
  ban: Player["ban"];
  matches: { type: string; id: number | bigint }[];
  access?: Access;
  guild?: { id: number | bigint; name: string } | null;
  mute?: Mute | null;
};
export type Letter = {
  id: number | bigint;
  sender: string;
  subject: string;
  body: string;
  attachments: { kind: string; amount: number | bigint }[];
  sent_ms: number;
  expires_ms: number;
  is_read: boolean;
  is_claimed: boolean;
};
export type Guild = {
  id: number | bigint;
  name: string;
  description: string;
  access: number;
  leader: string;
  member_count: number;
  members_max: number;
  ranks: { name: string }[];
  data: string;
  created_ms: number;
};
export type GuildMember = Named & { rank: number; since_ms: number };
export type ChatLine = Named & { number: number; text: string; sent_ms: number; is_deleted: boolean };
export type Report = {
  id: number | bigint;
  author: Named;
  reporter: Named;
  kind: string;
  conversation_id: string;
  number: number;
  text: string;
  reason: string;
  reported_ms: number;
  is_closed: boolean;
};

/** The data tables, or one section of live settings. */
export interface DataSubject {
  subject: string;
  current: string;
  versions: DataVersion[];
  scheduled: (DataVersion & { failure: string; base?: string })[];
  bundles: { hash: string; bytes: number; at_ms: number; by: string }[];
  settings: LiveSettings | null;
  release: { waiting: { node: string; why: string; bundle: string }[]; conflicts: string[]; refusal?: string };
}

export interface DataVersion {
  number: number;
  hash: string;
  at_ms: number;
  by: string;
  approved_by: string;
  note: string;
  parts?: string[];
}

export interface LiveSettings {
  schema: Schema;
  configured: Record<string, unknown>;
  overrides: Record<string, unknown>;
  effective: Record<string, unknown>;
}

export type DataFinding = { file: string; sheet: string; row: number; column: string; text: string };

export interface DataReport {
  hash: string | null;
  error_count: number;
  errors: DataFinding[];
  warnings: DataFinding[];
  notes?: DataFinding[];
  ignored: string[];
  kept: string[];
}

export interface DataDiff {
  base?: Record<string, string>;
  steps?: string[];
  harms?: { name: string; text: string }[];
  refusals?: string[];
  warnings?: string[];
  tables: { table: string; added: number; removed: number; changed: number }[];
  rows: {
    table: string;
    key: string;
    change: string;
    cells: { column: string; before: string | null; after: string | null }[];
  }[];
  next: number | null;
}

export interface Goods {
  asset: string;
  amount: number | bigint;
  item: number | bigint;
  data: string;
}

export interface Posting {
  posting: { holder: string; server: number; number: number };
  change: Omit<Goods, "data"> & {
    number: number;
    entry: number | bigint;
    balance: number | bigint;
    counterpart: string;
    reason: string;
    reference: string;
    at_ms: number;
  };
}

export interface Trade {
  id: number | bigint;
  sides: { account: string; goods: Goods[]; is_confirmed: boolean }[];
  expires_ms: number;
}

export interface Purchase {
  id: number | bigint;
  store: string;
  transaction: string;
  product: string;
  goods: (Omit<Goods, "data"> & { refunded: number | bigint; taken_back: number | bigint; left_behind: number | bigint })[];
  is_sandbox: boolean;
  is_refunded: boolean;
  granted_ms: number;
}

export interface LedgerAudit {
  started_ms: number;
  postings: number;
  items: number;
  mismatch_count: number;
  mismatches: { holder: string; problem: string }[];
}
