/** The dialog that uploads a designer's files, and shows the result of their check. */

import { scoped, send } from "./api.js";
import { el, fill } from "./dom.js";
import { FieldError, field, form, input, modal, submitButton } from "./forms.js";
import { randomId } from "./json.js";
import { number, t } from "./language.js";
import { paragraph } from "./support.js";
import { action, hint, progress, row, table, text } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { DataFinding, DataReport, Reply } from "./types.js" */

/** In base64, a piece must fit into the 512 KiB of a call's arguments. */
const PIECE_BYTES = 360 * 1024;
const UPLOAD_BYTES_MAX = 32 * 1024 * 1024;
const FILES_MAX = 1000;

/** @param {Blob} piece */
async function base64(piece) {
  // The browser refuses to read a file that was saved again after it was chosen.
  const bytes = await piece.arrayBuffer().catch(() => Promise.reject(new Error(t("data.chooseAgain"))));
  return btoa(Array.from(new Uint8Array(bytes), (byte) => String.fromCharCode(byte)).join(""));
}

/**
 * Sends the files to one provider, and returns its report.
 * @param {Page} page
 * @param {File[]} files
 * @param {(bytes: number) => void} onSent
 */
async function upload(page, files, onSent) {
  const id = randomId();
  /** @type {string | undefined} */
  let agent;
  /** @param {string} name @param {object} args */
  async function call(name, args) {
    const body = { arguments: { upload: id, ...args }, agent };
    /** @type {Reply} */
    const reply = await send("POST", scoped(page.scope, "functions", name, "invoke"), body);
    agent = reply.agent;
    return reply.result;
  }

  for (const file of files) {
    for (let offset = 0; offset === 0 || offset < file.size; offset += PIECE_BYTES) {
      const piece = file.slice(offset, offset + PIECE_BYTES);
      await call("data.upload", { file: file.name, offset, base64: await base64(piece) });
      onSent(piece.size);
    }
  }
  return /** @type {DataReport} */ (await call("data.check", { files: files.length }));
}

/** @param {DataFinding} finding */
const place = ({ file, sheet, row: at, column }) =>
  [file, sheet && t("data.sheet", sheet), at > 0 && t("data.row", at), column && t("data.column", column)]
    .filter(Boolean)
    .join(", ");

/** @param {DataFinding[]} findings */
const findingsTable = (findings) =>
  findings.length > 0 &&
  table(findings, place, "", [
    [t("data.place"), (it) => paragraph(place(it))],
    [t("data.finding"), (it) => el("div", { lang: "en" }, paragraph(it.text))],
  ]);

/** @param {DataReport} report @param {(hash: string) => void} compare */
function result({ hash, error_count, errors, warnings, notes, ignored, kept }, compare) {
  if (!hash) {
    const more = error_count > errors.length && hint(t("data.firstErrors", errors.length));
    const summary = el("p", { class: "failure", role: "alert" }, t("data.errors", number(error_count)));
    return [summary, more, findingsTable(errors)];
  }
  return [
    el("p", { role: "status" }, el("strong", {}, t("data.valid"))),
    kept.length > 0 && el("p", {}, t("data.kept"), " ", text(kept.join(", "))),
    ignored.length > 0 && hint(t("data.ignored"), " ", text(ignored.join("; "))),
    findingsTable(warnings),
    findingsTable(notes ?? []),
    row(action(t("data.compare"), () => compare(hash), { kind: "primary" })),
  ];
}

/** @param {Page} page @param {() => unknown} refresh */
function openDialog(page, refresh) {
  const control = input({ type: "file", multiple: "" });
  const outcome = el("div", { class: "stack wide" });
  control.addEventListener("change", () => fill(outcome));

  /** @param {() => void} close */
  async function check(close) {
    const files = [...(control.files ?? [])];
    const total = files.reduce((sum, file) => sum + file.size, 0);
    if (files.length === 0) throw new FieldError(control, t("required", t("data.files")));
    if (total > UPLOAD_BYTES_MAX || files.length > FILES_MAX) throw new FieldError(control, t("data.tooLarge"));
    if (new Set(files.map((it) => it.name)).size < files.length) throw new FieldError(control, t("data.sameName"));

    let sent = 0;
    const showProgress = (bytes = 0) => fill(outcome, progress(t("data.upload"), (sent += bytes), total));
    showProgress();
    const report = await upload(page, files, showProgress).finally(() => {
      fill(outcome);
      // The designer will correct the files, and choosing the same ones again must read them again.
      control.value = "";
    });
    /** @param {string} to */
    function compare(to) {
      close();
      page.go("data", { subject: "tables", to });
    }
    fill(outcome, ...result(report, compare));
    refresh();
  }

  modal(t("data.upload"), (close) => [
    form(
      [field(t("data.files"), control, t("data.filesHelp")), outcome],
      [action(t("close"), close), submitButton(t("data.check"))],
      () => check(close),
    ),
  ]);
}

/** @param {Page} page @param {() => unknown} refresh */
export const uploadAction = (page, refresh) =>
  action(t("data.upload"), () => openDialog(page, refresh), {
    kind: "primary",
    refusal: page.refusal("data.upload") || page.refusal("data.check"),
  });
