/** The views of the cluster: topology, rollout progress and contended records. */

import { get } from "./api.js";
import { el } from "./dom.js";
import { checkbox, confirm, field, reasonField } from "./forms.js";
import { keyText } from "./json.js";
import { number, t, term } from "./language.js";
import { POLL_MS, live } from "./live.js";
import { scopeName } from "./page.js";
import { badge, card, hint, link, mono, muted, padded, progress, row, stack, table, text, time } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { ClusterNode, Lock, Nodes, Topology } from "./types.js" */

/** The order of a rollout. */
const ROLES = ["directory", "arbiter", "linkd", "provider"];

/** @param {Page} page */
async function nodesOf(page) {
  const { nodes, error } = /** @type {Nodes} */ (await get(page.path("nodes")));
  nodes.sort(
    (a, b) => ROLES.indexOf(a.role) - ROLES.indexOf(b.role) || a.node.localeCompare(b.node, "en", { numeric: true }),
  );
  return { nodes, warning: error && hint(t("staleNodes"), " ", text(error)) };
}

/** @param {ClusterNode} node */
function stateOf({ reachable, drain, status }) {
  if (!reachable) return "unreachable";
  if (drain)
    return (drain.stage ? drain.stage === "drained" : !drain.sessions && !drain.matches) ? "drained" : "draining";
  return status?.lifecycle?.ready === false ? "not_ready" : "ready";
}

/** @param {ClusterNode} node */
const nodeState = (node) => row(badge(stateOf(node)), node.error && muted(text(node.error)));

/** @param {ClusterNode} node */
function raftState({ raft }) {
  if (!raft) return "–";
  const problem = !raft.leader ? t("noLeader") : raft.silent.length > 0 && t("silentMembers", raft.silent.join(", "));
  return row(
    badge(raft.part),
    muted(t("raftPosition", raft.term, raft.applied)),
    problem && el("span", { class: "problem" }, problem),
  );
}

/** @param {Page} page */
async function controlPlane(page) {
  const { instance, instances, agents } = /** @type {Topology} */ (await get("/topology"));
  const own = agents.filter((it) => scopeName(it.scope) === scopeName(page.scope));
  return [
    card(
      t("controlInstances"),
      null,
      table(instances, (it) => it.id, t("nothing"), [
        [t("instance"), (it) => row(mono(it.id), it.id === instance && badge("serving"))],
        [t("address"), (it) => mono(it.address)],
        [t("version"), (it) => mono(it.version)],
        [t("agents"), (it) => number(it.agents)],
        [t("warnings"), (it) => (it.warnings.length > 0 ? stack(...it.warnings.map((warning) => hint(warning))) : "–")],
      ]),
    ),
    card(
      t("agents"),
      null,
      own.some((it) => it.drift) && padded(hint(t("driftHelp"))),
      table(own, (it) => it.id, t("noAgents"), [
        [t("provider"), (it) => mono(it.id)],
        [t("state"), (it) => row(badge(it.live ? "live" : "disconnected"), it.drift && badge("drift"))],
        [t("version"), (it) => mono(it.version)],
        [t("registeredOwner"), (it) => mono(it.owner)],
        [t("reportedOwner"), (it) => mono(it.reported_owner)],
        [t("connectedTo"), (it) => mono(it.connected_to.join(", "))],
      ]),
    ),
  ];
}

/** @param {Page} page */
async function nodeList(page) {
  const { nodes, warning } = await nodesOf(page);
  return [
    warning,
    card(
      t("nodes"),
      null,
      table(nodes, (it) => it.node, t("noNodes"), [
        [t("node"), (it) => mono(it.node)],
        [t("nodeRole"), (it) => term(it.role)],
        [t("state"), nodeState],
        [t("version"), (it) => mono(it.version)],
        [t("opsAddress"), (it) => mono(it.ops)],
        ["Raft", raftState],
      ]),
    ),
  ];
}

/** @param {Page} page */
export const topology = (page) => [
  live(page.signal, () => controlPlane(page), POLL_MS),
  page.scope.game && live(page.signal, () => nodeList(page), POLL_MS),
];

/** @param {Page} page @param {ClusterNode} node @param {() => unknown} after */
function drainButton(page, { node, role, drain }, after) {
  if (role !== "provider") return null;
  const [id, verb] = drain ? ["provider.undrain", t("undrain")] : ["provider.drain", t("drain")];
  return page.action(id, verb, () => {
    const [move, reason, write] = [checkbox(false), reasonField(false), page.writer(id, node)];
    const submit = () =>
      write(drain ? {} : { move_sessions: move.checked }, reason.read(), t(drain ? "undrained" : "drainStarted", node));
    const help = el("p", {}, t(drain ? "undrainHelp" : "drainHelp"));
    confirm(
      { title: `${verb} ${node}`, verb, submit, after },
      help,
      !drain && field(t("moveSessions"), move),
      reason.element,
    );
  });
}

/** Shows how many of a role's nodes run each version. @param {ClusterNode[]} nodes */
function versions(nodes) {
  const names = [...new Set(nodes.flatMap((it) => it.version ?? []))].sort((a, b) =>
    b.localeCompare(a, "en", { numeric: true }),
  );
  const bars = names.map((version) => {
    const count = nodes.filter((it) => it.version === version).length;
    return el(
      "div",
      { class: "meter" },
      mono(version),
      progress(version, count, nodes.length),
      muted(t("nodesOf", count, nodes.length)),
    );
  });
  return bars.length > 0 && padded(...bars);
}

/** @param {ClusterNode} node */
function remaining({ drain }) {
  const names = ["sessions", "moving", "matches", "in_flight"].filter((name) => drain?.[name] !== undefined);
  return names.map((name) => `${term(name)} ${drain?.[name]}`).join(" · ") || "–";
}

/** @param {Page} page */
export const rollout = (page) => [
  live(
    page.signal,
    async (refresh) => {
      const { nodes, warning } = await nodesOf(page);
      const cards = [...new Set(nodes.map((it) => it.role))].reverse().map((role) => {
        const own = nodes.filter((it) => it.role === role);
        const ready = muted(t("readyOf", own.filter((it) => stateOf(it) === "ready").length, own.length));
        return card(
          term(role),
          ready,
          versions(own),
          table(own, (it) => it.node, "", [
            [t("node"), (it) => mono(it.node)],
            [t("state"), nodeState],
            [t("version"), (it) => mono(it.version)],
            [t("startedAt"), (it) => (it.status?.started_at ? time(Number(it.status.started_at) / 1000) : "–")],
            [t("sessions"), (it) => String(it.status?.online ?? it.status?.sessions ?? "–")],
            [t("drainRemaining"), remaining],
            ["", (it) => drainButton(page, it, refresh)],
          ]),
        );
      });
      return [
        warning,
        nodes.length === 0 && hint(t("noNodes")),
        el("div", { class: "stack aligned", "data-key": "roles" }, ...cards),
      ];
    },
    POLL_MS,
  ),
];

/** @param {Page} page @param {Lock} lock */
function lockedRecord(page, { table_name: name, decoded_key: key = null, key: encoded }) {
  return name && key !== null
    ? link(page.href("records", { table: name, key: keyText(key) }), mono(keyText(key)))
    : mono(encoded);
}

/** @param {Page} page */
export const contention = (page) => [
  live(
    page.signal,
    async () => {
      const { records, errors } = /** @type {{ records: Lock[], errors: string[] }} */ (
        await get(page.path("locks"), { count: 50 })
      );
      const peak = Math.max(...records.map((it) => it.per_second));
      return [
        ...errors.map((error) => hint(text(error))),
        card(
          null,
          null,
          table(records, (it) => `${it.table}/${it.key}`, t("noContention"), [
            [t("table"), (it) => mono(it.table_name ?? it.table)],
            [t("key"), (it) => lockedRecord(page, it)],
            [
              t("conflictsPerSecond"),
              (it) =>
                el(
                  "div",
                  { class: "meter even" },
                  peak > 0 && progress(t("conflictsPerSecond"), it.per_second, peak),
                  muted(number(it.per_second)),
                ),
            ],
            [
              t("holders"),
              (it) =>
                it.holders.length > 0 ? row(badge(it.mode), mono(it.holders.map(({ node }) => node).join(", "))) : "–",
            ],
            [t("waiting"), (it) => number(it.waiting_count)],
          ]),
        ),
      ];
    },
    POLL_MS,
  ),
];
