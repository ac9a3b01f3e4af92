/** The administration of operators, roles and API tokens. */

import { get, send } from "./api.js";
import { el } from "./dom.js";
import { checkbox, confirm, field, input, required, rowsEditor, select, show } from "./forms.js";
import { t, term } from "./language.js";
import { live } from "./live.js";
import { action, badge, card, hint, mono, muted, row, table, text, time, toast } from "./widgets.js";

/** @import { Page } from "./page.js" */
/** @import { Grant, Operator, Role, Token } from "./types.js" */

const PERMISSIONS = /** @type {const} */ (["approve", "audit", "admin", "personal_data"]);

/** @param {string} kind @param {string} name */
const pathOf = (kind, name) => `/${kind}/${encodeURIComponent(name)}`;
const allRoles = async () => /** @type {{ roles: Role[] }} */ (await get("/roles")).roles;

/**
 * Shows a secret that the server returns only once.
 * @param {string} title
 * @param {string} help
 * @param {string} secret
 */
function reveal(title, help, secret) {
  const control = input({ readonly: "", value: secret, class: "code" });
  // The clipboard API is missing on plain HTTP.
  show(title, hint(help), field(t("copyThis"), control));
  control.addEventListener("focus", () => control.select());
  control.select();
}

/**
 * The server may not know the address under which the operator reaches it.
 * @param {string} name
 * @param {string} link
 */
const revealLink = (name, link) =>
  reveal(t("linkTitle", name), t("linkHelp"), location.origin + location.pathname + link.slice(link.indexOf("#")));

/** @param {string} name @param {string} path @param {string} help @param {() => unknown} after */
const deleteButton = (name, path, help, after) =>
  action(
    t("delete"),
    () => {
      const submit = () => send("DELETE", path).then(() => toast(t("deletedName", name)));
      confirm({ title: t("deleteTitle", name), verb: t("delete"), danger: true, submit, after }, el("p", {}, help));
    },
    { kind: "danger" },
  );

/** @param {Operator | undefined} operator @param {() => unknown} refresh */
async function editOperator(operator, refresh) {
  const options = (await allRoles()).map(({ name }) => /** @type {[string, string]} */ ([name, name]));
  const grants = rowsEditor(t("view.roles"), operator?.roles ?? [{ role: "viewer", game: "*", env: "*" }], (grant) => {
    const [role, game, env] = [
      select(options, grant?.role ?? "viewer"),
      input({ value: grant?.game ?? "*" }),
      input({ value: grant?.env ?? "*" }),
    ];
    const element = el(
      "div",
      { class: "pair" },
      field(t("role"), role),
      field(t("game"), game),
      field(t("environment"), env),
    );
    return { element, read: () => ({ role: role.value, game: required(game).trim(), env: required(env).trim() }) };
  });
  const [name, disabled] = [input(), checkbox(operator?.disabled ?? false)];
  let link = "";
  async function submit() {
    if (operator)
      return send("PUT", pathOf("operators", operator.name), { roles: grants.read(), disabled: disabled.checked }).then(
        () => toast(t("saved")),
      );
    link = /** @type {{ setup_link: string }} */ (
      await send("POST", "/operators", { name: required(name).trim(), roles: grants.read() })
    ).setup_link;
  }
  function after() {
    refresh();
    if (link) revealLink(name.value.trim(), link);
  }
  const title = operator ? t("editName", operator.name) : t("inviteOperator");
  const parts = [
    !operator && field(t("name"), name, t("nameHelp")),
    grants.element,
    muted(t("grantHelp")),
    operator && field(t("disableOperator"), disabled),
  ];
  confirm({ title, verb: t(operator ? "save" : "invite"), submit, after }, ...parts);
}

/** @param {Operator} operator */
function resetPassword({ name }) {
  let link = "";
  const submit = async () =>
    (link = /** @type {{ setup_link: string }} */ (await send("POST", `${pathOf("operators", name)}/reset`))
      .setup_link);
  confirm(
    { title: `${t("resetPassword")}: ${name}`, verb: t("resetPassword"), submit, after: () => revealLink(name, link) },
    el("p", {}, t("resetHelp")),
  );
}

/** @param {Grant} grant */
const grantView = ({ role, game, env }) =>
  el("span", { class: "badge plain" }, game === "*" && env === "*" ? role : `${role} · ${game}/${env}`);

/** @param {Page} page */
export const operators = (page) => [
  live(page.signal, async (refresh) => [
    row(action(t("inviteOperator"), () => editOperator(undefined, refresh), { kind: "primary" })),
    card(
      null,
      null,
      table(
        /** @type {{ operators: Operator[] }} */ (await get("/operators")).operators,
        (it) => it.name,
        t("nothing"),
        [
          [t("name"), (it) => text(it.name)],
          [t("state"), (it) => badge(it.disabled ? "disabled" : it.has_password ? "active" : "invited")],
          [t("view.roles"), (it) => row(...it.roles.map(grantView))],
          [t("created"), (it) => time(it.created_ms)],
          [
            "",
            (it) =>
              row(
                action(t("edit"), () => editOperator(it, refresh)),
                action(t("resetPassword"), () => resetPassword(it)),
                deleteButton(it.name, pathOf("operators", it.name), t("deleteOperatorHelp"), refresh),
              ),
          ],
        ],
      ),
    ),
  ]),
];

/** @param {Role | undefined} role @param {Role[]} existing @param {() => unknown} after */
function editRole(role, existing, after) {
  const [name, description] = [input(), input({ value: role?.description ?? "" })];
  const rules = rowsEditor(t("view.functions"), role?.functions ?? [], (rule) => {
    const pattern = input({ value: rule?.pattern ?? "", placeholder: "mail.*" });
    const risk = select(
      ["read", "write", "danger"].map((it) => [it, term(it)]),
      rule?.risk,
    );
    const element = el("div", { class: "pair" }, field(t("pattern"), pattern), field(t("highestRisk"), risk));
    return { element, read: () => ({ pattern: required(pattern).trim(), risk: risk.value }) };
  });
  const boxes = PERMISSIONS.map((it) => checkbox(role?.permissions.includes(it) ?? false));
  async function submit() {
    const id = role?.name ?? required(name).trim();
    // The API would replace the existing role.
    if (!role && existing.some((it) => it.name === id)) throw new Error(t("roleExists", id));
    await send("PUT", pathOf("roles", id), {
      description: description.value,
      functions: rules.read(),
      permissions: PERMISSIONS.filter((_, at) => boxes[at].checked),
    });
    toast(t("saved"));
  }
  const permissions = el(
    "fieldset",
    {},
    el("legend", {}, t("permissions")),
    ...PERMISSIONS.map((it, at) => field(t(`permission.${it}`), boxes[at])),
  );
  const parts = [
    !role && field(t("name"), name, t("nameHelp")),
    field(t("description"), description),
    rules.element,
    permissions,
  ];
  confirm({ title: role ? t("editName", role.name) : t("newRole"), verb: t("save"), submit, after }, ...parts);
}

/** @param {Page} page */
export const roles = (page) => [
  live(page.signal, async (refresh) => {
    const all = await allRoles();
    return [
      row(action(t("newRole"), () => editRole(undefined, all, refresh), { kind: "primary" })),
      card(
        null,
        null,
        table(all, (it) => it.name, t("nothing"), [
          [t("role"), (it) => el("div", {}, el("strong", {}, it.name), el("p", { class: "comment" }, it.description))],
          [
            t("view.functions"),
            (it) => row(...it.functions.flatMap(({ pattern, risk }) => [mono(pattern), badge(risk)])),
          ],
          [t("permissions"), (it) => row(...it.permissions.map(badge))],
          [
            "",
            (it) =>
              it.builtin
                ? muted(t("builtIn"))
                : row(
                    action(t("edit"), () => editRole(it, all, refresh)),
                    deleteButton(it.name, pathOf("roles", it.name), t("deleteRoleHelp"), refresh),
                  ),
          ],
        ]),
      ),
    ];
  }),
];

/** @param {() => unknown} refresh */
function newToken(refresh) {
  const [name, readOnly, days] = [
    input(),
    checkbox(false),
    select(
      [7, 30, 90, 365].map((it) => [String(it), t("days", it)]),
      "90",
    ),
  ];
  let secret = "";
  async function submit() {
    const body = { name: required(name).trim(), read_only: readOnly.checked, days: Number(days.value) };
    secret = /** @type {{ secret: string }} */ (await send("POST", "/tokens", body)).secret;
  }
  function after() {
    refresh();
    reveal(t("newToken"), t("tokenHelp"), secret);
  }
  confirm(
    { title: t("newToken"), verb: t("create"), submit, after },
    field(t("name"), name, t("nameHelp")),
    field(t("validFor"), days),
    field(t("readOnly"), readOnly),
  );
}

/** @param {Page} page */
export const tokens = (page) => [
  live(page.signal, async (refresh) => [
    row(action(t("newToken"), () => newToken(refresh), { kind: "primary" })),
    card(
      null,
      null,
      table(/** @type {{ tokens: Token[] }} */ (await get("/tokens")).tokens, (it) => it.id, t("noTokens"), [
        [t("name"), (it) => row(text(it.name), it.read_only && badge("read_only"))],
        [t("filter.actor"), (it) => text(it.owner)],
        [t("expires"), (it) => time(it.expires_ms)],
        ["", (it) => deleteButton(it.name, pathOf("tokens", it.id), t("deleteTokenHelp"), refresh)],
      ]),
    ),
  ]),
];
