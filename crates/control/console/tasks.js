/** The lists of tasks and dead letters, and one task with its live events. */

import { Idempotent, get, url } from "./api.js";
import { el } from "./dom.js";
import { confirm, reasonField } from "./forms.js";
import { parse } from "./json.js";
import { clock, number, t, term } from "./language.js";
import { POLL_MS, live, pager } from "./live.js";
import {
  badge,
  card,
  facts,
  failure,
  json,
  link,
  mono,
  muted,
  padded,
  progress,
  row,
  table,
  tabs,
  text,
  time,
  toast,
} from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Task, TaskEvent } from "./types.js" */

/** The events that the log shows, counted from the newest. */
const EVENTS_MAX = 500;
const TASK_POLL_MS = 1_000;

/** @param {Task} task */
const isActive = (task) => task.state === "queued" || task.state === "running";

/** @param {Task} task */
const taskState = (task) =>
  row(
    badge(isActive(task) && task.cancel_requested ? "cancelling" : task.state),
    task.dead_letter && badge("dead_letter"),
  );

/** @param {Task} task */
function taskProgress(task) {
  if (!task.total && !isActive(task)) return "–";
  return el(
    "div",
    { class: "meter" },
    progress(t("progress"), task.done, task.total),
    task.total > 0 && muted(`${number(task.done)} / ${number(task.total)}`),
  );
}

/** @param {Page} page @param {Task} task @param {() => unknown} after */
function taskButtons(page, task, after) {
  const isDanger = page.functions.find((it) => it.id === task.function)?.risk === "danger";
  /** @param {"cancel" | "retry" | "dismiss"} verb */
  const button = (verb) =>
    page.action(task.function, t(`task.${verb}`), () => {
      const [reason, once, label] = [reasonField(verb === "retry" && isDanger), new Idempotent(), t(`task.${verb}`)];
      async function submit() {
        const reply = Object(await once.post(page.path("tasks", task.id, verb), { reason: reason.read() }));
        toast(
          t(reply.approval ? "approvalRequested" : reply.changed === false ? "taskUnchanged" : `task.${verb}.done`),
        );
        if (verb === "retry" && reply.id) page.go("tasks", { id: reply.id });
      }
      confirm(
        { title: `${label}: ${task.function}`, verb: label, danger: verb === "cancel", submit, after },
        el("p", {}, t(`task.${verb}.help`)),
        reason.element,
      );
    });
  return row(
    isActive(task) && !task.cancel_requested && button("cancel"),
    task.dead_letter && button("retry"),
    task.dead_letter && button("dismiss"),
  );
}

/** @param {Page} page */
function list(page) {
  const dead = page.parameter("list") === "dead";
  const region = live(
    page.signal,
    async (refresh) => {
      /** @type {{ tasks: Task[], next: string | null }} */
      const { tasks: all, next } = await get(page.path(dead ? "dead-letters" : "tasks"), {
        after: page.parameter("after"),
      });
      return [
        card(
          null,
          null,
          table(all, (it) => it.id, t(dead ? "noDeadLetters" : "noTasks"), [
            [t("function"), (it) => link(page.href("tasks", { id: it.id }), mono(it.function))],
            [t("state"), taskState],
            dead ? [t("error"), (it) => text(it.error)] : [t("progress"), taskProgress],
            [t("startedBy"), (it) => text(it.caller.name)],
            [t("startedAt"), (it) => time(it.created_ms)],
            ["", (it) => taskButtons(page, it, refresh)],
          ]),
        ),
        pager(page, "tasks", next),
      ];
    },
    POLL_MS,
  );
  return [
    tabs([
      [page.href("tasks"), t("allTasks"), !dead],
      [page.href("tasks", { list: "dead" }), t("deadLetters"), dead],
    ]),
    region,
  ];
}

/** @param {TaskEvent} event */
function eventLine({ type, at_ms: at, agent, message, failure: error, done, total, dropped }) {
  const parts = [
    agent,
    total ? `${done} / ${total}` : "",
    message,
    error?.message,
    dropped && t("eventsDropped", dropped),
  ].filter(Boolean);
  return el("li", {}, el("time", {}, clock(at)), muted(term(type)), parts.length > 0 && text(parts.join("  ")));
}

/** Streams a task's events into a log. @param {Page} page @param {string} id */
function eventLog(page, id) {
  const element = el("ol", { class: "events", tabindex: "0", "aria-label": t("events") });
  /** @type {EventSource | undefined} */
  let source;
  let seen = 0;
  /** Opens the stream unless it is open. A browser gives up after a load balancer's error page. */
  function follow() {
    if (page.signal.aborted || (source && source.readyState !== EventSource.CLOSED)) return;
    source = new EventSource(url(page.path("tasks", id, "stream"), { after: seen }));
    source.addEventListener("end", () => source?.close());
    source.onmessage = ({ data }) => {
      const event = /** @type {TaskEvent} */ (parse(data));
      if (event.seq <= seen) return;
      seen = event.seq;
      element.prepend(eventLine(event));
      if (element.childElementCount > EVENTS_MAX) element.lastChild?.remove();
    };
  }
  page.signal.addEventListener("abort", () => source?.close());
  return { element, catchUp: (/** @type {number} */ last) => last > seen && follow() };
}

/** @param {Page} page @param {string} id */
function detail(page, id) {
  const log = eventLog(page, id);
  const region = live(
    page.signal,
    async (refresh) => {
      const task = /** @type {Task} */ (await get(page.path("tasks", id)));
      log.catchUp(task.events);
      const summary = facts([
        [t("state"), el("div", { role: "status" }, taskState(task))],
        [t("provider"), mono(task.agent)],
        [t("attempt"), String(task.attempt)],
        [t("startedBy"), text(task.caller.name)],
        [t("approvedBy"), task.caller.approved_by],
        [t("startedAt"), time(task.created_ms)],
        [t("reason"), task.caller.reason && text(task.caller.reason)],
      ]);
      const values = facts([
        [t("arguments"), json(task.arguments)],
        [t("result"), task.result !== null && json(task.result)],
      ]);
      const meter = (task.total > 0 || isActive(task)) && taskProgress(task);
      const body = padded(
        summary,
        meter,
        task.message && muted(text(task.message)),
        task.error && failure(task.error),
        values,
      );
      return [card(el("span", {}, task.function, " ", muted(mono(task.id))), taskButtons(page, task, refresh), body)];
    },
    TASK_POLL_MS,
  );
  return [row(link(page.href("tasks"), t("allTasks"))), region, card(t("events"), null, log.element)];
}

/** @param {Page} page */
export const tasks = (page) => (page.parameter("id") ? detail(page, page.parameter("id")) : list(page));
