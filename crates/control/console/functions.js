/** The list of functions, and the form that calls one. */

import { Idempotent } from "./api.js";
import { prose } from "./code.js";
import { el, fill } from "./dom.js";
import { acknowledgement, checkbox, field, form, input, reasonField, select, submitButton } from "./forms.js";
import { t } from "./language.js";
import { jsonEditor, schemaEditor } from "./schema.js";
import {
  action,
  badge,
  card,
  empty,
  failure,
  hint,
  json,
  link,
  mono,
  muted,
  padded,
  row,
  stack,
  text,
} from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Approval, Broadcast, Offered, Reply, Task } from "./types.js" */

/** The target that selects every provider. It is no valid node id. */
const EVERY = "*";

/** @param {Reply} reply */
const replyView = ({ agent, owner, forwarded, replayed, result }) =>
  stack(
    row(badge("succeeded"), mono(agent), forwarded && muted(t("forwardedTo", owner)), replayed && muted(t("replayed"))),
    typeof Object(result).warning === "string" && hint(text(Object(result).warning)),
    json(result),
  );

/** Shows the result of a call. @param {Page} page @param {Reply | Broadcast | Task} result */
export function resultView(page, result) {
  if ("state" in result) return row(link(page.href("tasks", { id: result.id }), t("openTask")));
  if (!("replies" in result)) return replyView(result);
  return stack(
    result.warning && hint(t("broadcastRepeated", result.replies.length)),
    ...result.failures.map((it) => row(badge("failed"), mono(it.agent), text(it.message))),
    ...result.replies.map(replyView),
  );
}

/** Returns an editor that switches between the form and JSON, and carries the values along. @param {Offered} offered */
function argumentsEditor({ input: schema }) {
  let editor = schemaEditor(schema);
  const [slot, raw] = [stack(editor.element), checkbox(false)];
  raw.addEventListener("change", () => {
    let value;
    try {
      value = editor.read();
    } catch (error) {
      // An incomplete form opens as empty JSON, but text that was typed as JSON is not discarded.
      if (!raw.checked) {
        raw.checked = true;
        return fill(slot, editor.element, failure(error));
      }
    }
    editor = raw.checked ? jsonEditor(t("asJson", t("arguments")), value ?? {}) : schemaEditor(schema, value);
    fill(slot, editor.element);
  });
  return { element: stack(slot, field(t("editAsJson"), raw)), read: () => editor.read() };
}

/** @param {Page} page @param {Offered} offered */
function callForm(page, offered) {
  const { id, risk, task, agents } = offered;
  const [args, reason, once] = [argumentsEditor(offered), reasonField(risk === "danger"), new Idempotent()];
  /** @type {[string, string][]} */
  const targets = [["", t("anyProvider")], ...agents.map((it) => /** @type {[string, string]} */ ([it, it]))];
  const target = select(task ? targets : [...targets, [EVERY, t("everyProvider")]]);
  const outcome = el("div", { class: "stack", role: "status" });
  const caution = stack();
  /** @type {ReturnType<typeof acknowledgement> | null} */
  let repetition = null;
  function warnOfRepetition() {
    const repeats = target.value === EVERY && risk !== "read";
    repetition = repeats ? acknowledgement(t("broadcastWarning"), t("runOnEach", agents.length)) : null;
    fill(caution, repetition?.element);
  }
  target.addEventListener("change", warnOfRepetition);
  // Other arguments need a new confirmation.
  args.element.addEventListener("input", warnOfRepetition);
  const again = () => {
    once.reset();
    element.requestSubmit();
  };
  async function submit() {
    const verb = task ? "start" : target.value === EVERY ? "broadcast" : "invoke";
    const body = {
      arguments: args.read(),
      reason: reason.read(),
      agent: verb === "broadcast" ? undefined : target.value || undefined,
    };
    repetition?.check();
    if (risk === "read" && !task) once.reset();
    // The old result is hidden but keeps its space, or the page would move between the clicks of a double click.
    outcome.classList.add("outdated");
    /** @type {Reply | Broadcast | Task | { approval: Approval }} */
    const result = await once.post(page.path("functions", id, verb), body);
    if ("state" in result) return page.signal.aborted || page.go("tasks", { id: result.id });
    const view =
      "approval" in result
        ? hint(t("approvalRequested"), " ", link(page.href("approvals"), t("view.approvals")))
        : resultView(page, result);
    fill(outcome, card(t("result"), risk !== "read" && action(t("runAgain"), again), padded(view)));
    outcome.classList.remove("outdated");
    outcome.scrollIntoView({ block: "nearest", behavior: "smooth" });
  }
  const verb = risk === "danger" ? t("requestApproval") : task ? t("startTask") : t("run");
  const options = el("div", { class: "pair options" }, field(t("runOn"), target), reason.element);
  const element = form([args.element, options, caution], [submitButton(verb)], submit);
  return { element, outcome };
}

/** @param {Page} page @param {Offered} offered */
function detail(page, offered) {
  const call = offered.allowed ? callForm(page, offered) : undefined;
  const body = padded(
    offered.description && el("p", {}, ...prose(offered.description)),
    offered.agents.length === 0 && hint(t("error.no_live_agent")),
    call && offered.risk === "danger" && hint(t("dangerHelp")),
    call?.element ?? hint(page.refusal(offered.id)),
  );
  return stack(card(offered.id, row(offered.task && badge("task"), badge(offered.risk)), body), call?.outcome);
}

/** @param {Page} page */
export function functions(page) {
  const chosen = page.functions.find((it) => it.id === page.parameter("id"));
  const [filter, list] = [
    input({ type: "search", "aria-label": t("filterFunctions"), placeholder: t("filterFunctions") }),
    el("div", { class: "choices" }),
  ];
  /** @param {Offered} it */
  const entry = (it) =>
    el(
      "a",
      { href: page.href("functions", { id: it.id }), "aria-current": String(it === chosen) },
      mono(it.id),
      badge(it.allowed ? it.risk : "locked"),
    );
  function draw() {
    const found = page.functions.filter((it) =>
      `${it.id} ${it.description}`.toLowerCase().includes(filter.value.trim().toLowerCase()),
    );
    const groups = [false, true].flatMap((builtin) => {
      const own = found.filter((it) => it.builtin === builtin);
      return own.length > 0 ? [el("h2", {}, t(builtin ? "builtIn" : "gameFunctions")), ...own.map(entry)] : [];
    });
    fill(list, ...groups, found.length === 0 && empty(t("noFunctions")));
  }
  filter.addEventListener("input", draw);
  draw();
  const side = el("nav", { class: "card", "aria-label": t("view.functions") }, filter, list);
  const main = chosen
    ? detail(page, chosen)
    : card(null, null, empty(page.parameter("id") ? page.refusal(page.parameter("id")) : t("chooseFunction")));
  return [el("div", { class: "split" }, main, side)];
}
