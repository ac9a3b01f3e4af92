/** The login and set-up forms, and the change of a password. */

import { auth, get, send } from "./api.js";
import { el } from "./dom.js";
import { FieldError, confirm, field, form, input, required, submitButton } from "./forms.js";
import { t } from "./language.js";
import { hint, stack, toast } from "./widgets.js";

/** @import { Session } from "./types.js" */

const PASSWORD_LENGTH_MIN = 12;

/** Returns the two fields of a new password. */
function newPassword() {
  const [first, second] = [0, 1].map(() => input({ type: "password", autocomplete: "new-password" }));
  function read() {
    if ([...first.value].length < PASSWORD_LENGTH_MIN)
      throw new FieldError(first, t("passwordTooShort", PASSWORD_LENGTH_MIN));
    if (first.value !== second.value) throw new FieldError(second, t("passwordsDiffer"));
    return first.value;
  }
  return {
    element: stack(
      field(t("newPassword"), first, t("passwordHelp", PASSWORD_LENGTH_MIN)),
      field(t("repeatPassword"), second),
    ),
    read,
  };
}

/** @param {URLSearchParams} link the parameters of a set-up link @param {(session: Session) => void} enter */
export function setupForm(link, enter) {
  const fixed = link.get("name");
  const [name, password] = [
    input({ autocomplete: "username", ...(fixed && { value: fixed, readonly: "" }) }),
    newPassword(),
  ];
  async function submit() {
    /** @type {Session} */
    const session = await send("POST", "/setup", {
      token: link.get("setup"),
      name: required(name).trim(),
      password: password.read(),
    });
    // The token must not stay in the browser's history.
    history.replaceState(null, "", "#/overview");
    enter(session);
  }
  return [
    el("h1", {}, t(fixed ? "choosePassword" : "setupTitle")),
    !fixed && el("p", { class: "muted" }, t("setupHelp")),
    form(
      [field(t("name"), name, fixed ? "" : t("nameHelp")), password.element],
      [submitButton(t(fixed ? "setPassword" : "createAdmin"))],
      submit,
    ),
  ];
}

/** @param {string} notice @param {(session: Session) => void} enter */
export function loginForm(notice, enter) {
  const [name, password] = [
    input({ autocomplete: "username" }),
    input({ type: "password", autocomplete: "current-password" }),
  ];
  const submit = async () =>
    enter(
      await send("POST", "/login", { name: required(name).trim(), password: required(password) }, { readOnly: true }),
    );
  const notes = stack(notice && hint(notice));
  // A login attempt reports an unreachable server.
  get("/info").then(
    (info) => Object(info).setup_needed && notes.append(hint(t("setupNeeded"))),
    () => {},
  );
  return [
    el("h1", {}, t("logIn")),
    notes,
    form([field(t("name"), name), field(t("password"), password)], [submitButton(t("logIn"))], submit),
  ];
}

export function changePassword() {
  const [current, password] = [input({ type: "password", autocomplete: "current-password" }), newPassword()];
  async function submit() {
    auth.session = await send("POST", "/password", { current: required(current), new: password.read() });
    toast(t("passwordChanged"));
  }
  confirm(
    { title: t("changePassword"), verb: t("save"), submit },
    field(t("currentPassword"), current),
    password.element,
  );
}
