/** The console's shell: login, navigation, the scope selector, and routing by the URL's fragment. */

import { ApiError, auth, get, scoped, send } from "./api.js";
import { byId, el, fill } from "./dom.js";
import { select, show } from "./forms.js";
import { locale, preference, t, toggleLanguage } from "./language.js";
import { POLL_MS, loading, repeat, update } from "./live.js";
import { changePassword, loginForm, setupForm } from "./login.js";
import { startSampling } from "./overview.js";
import { Page, scopeName } from "./page.js";
import { VIEWS } from "./views.js";
import { action, card, empty, facts, failure, hint, icon, mono, row, stack } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Approval, Offered, Scope, Session } from "./types.js" */
/** @import { View } from "./views.js" */

const NO_SCOPE = { game: "", env: "" };
/** Consoles under different paths of a host share the browser's storage. */
const SCOPE_PREFERENCE = `scope${location.pathname.replace(/\/[^/]*$/, "")}`;
const THEMES = /** @type {const} */ (["auto", "light", "dark"]);
const PENDING_POLL_MS = 5_000;

const root = byId("app", HTMLElement);
const [main, navigation, scopeSlot] = [
  el("main", { class: "stack" }),
  el("nav", { id: "navigation" }),
  el("div", { class: "scope" }),
];
/** These end the polling of the login and of the view. */
let [loggedIn, viewing] = [new AbortController(), new AbortController()];
let theme = THEMES.find((it) => it === preference("theme")) ?? "auto";
/** The number of pending approvals in the scope. */
let pending = 0;
/** @type {View | undefined} */
let shown;

const brand = () =>
  el("div", { class: "brand" }, el("img", { src: "icon.svg", alt: "", width: "26", height: "26" }), "Linkstead");

function settings() {
  const language = action(
    t("otherLanguage"),
    async () => {
      toggleLanguage();
      await draw();
      byId("language", HTMLElement).focus();
    },
    { kind: "quiet" },
  );
  Object.assign(language, { id: "language", lang: locale() === "en" ? "zh-CN" : "en" });
  const colours = action(
    t(`theme.${theme}`),
    () => {
      theme = THEMES[(THEMES.indexOf(theme) + 1) % THEMES.length];
      document.documentElement.dataset.theme = preference("theme", theme) ?? theme;
      colours.textContent = t(`theme.${theme}`);
    },
    { kind: "quiet" },
  );
  return el("div", { class: "row settings" }, language, colours);
}

function closeDialogs() {
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
}

/** @param {Session} session */
function enter(session) {
  auth.session = session;
  loggedIn.abort();
  loggedIn = new AbortController();
  startSampling(loggedIn.signal);
  void draw();
}

function leave(notice = "") {
  auth.session = null;
  loggedIn.abort();
  void draw(notice);
}

/** Shows a page without the navigation. @param {Child[]} children */
function drawEntrance(...children) {
  fill(main);
  fill(
    root,
    el("main", { class: "entrance" }, brand(), el("div", { class: "card stack padded" }, ...children), settings()),
  );
  document.title = t("title");
  /** @type {HTMLElement | null} */ (root.querySelector("input:not([readonly])"))?.focus();
}

/** @param {Session} session */
function showAccount({ name, roles, instance, version }) {
  const logOut = () => send("POST", "/logout").then(() => leave());
  const granted = roles.map(({ role, game, env }) => `${role} (${game}/${env})`).join(", ");
  const summary = facts([
    [t("view.roles"), mono(granted)],
    [t("instance"), mono(instance)],
    [t("version"), mono(version)],
  ]);
  show(name, summary, row(action(t("changePassword"), changePassword), action(t("logOut"), logOut)));
}

/** Draws the whole page, in the current language. */
async function draw(notice = "") {
  viewing.abort();
  closeDialogs();
  Object.assign(document.documentElement, { lang: locale() }).dataset.theme = theme;
  const [link, session] = [new URLSearchParams(location.hash.slice(1)), auth.session];
  if (link.has("setup")) return drawEntrance(...setupForm(link, enter));
  if (!session) return drawEntrance(...loginForm(notice, enter));
  const menu = action(t("menu"), () => (menu.ariaExpanded = String(menu.ariaExpanded !== "true")), { kind: "menu" });
  menu.ariaExpanded = "false";
  menu.setAttribute("aria-controls", "sidebar");
  const skip = action(t("skip"), () => main.querySelector("h1")?.focus(), { kind: "skip" });
  const account = action(session.name, () => showAccount(session), { kind: "account" });
  account.ariaLabel = t("accountOf", session.name);
  navigation.ariaLabel = t("menu");
  const [header, sidebar] = [
    el("header", {}, menu, brand(), scopeSlot, account),
    el("aside", { id: "sidebar" }, navigation, settings()),
  ];
  fill(root, el("div", { class: "shell" }, skip, header, sidebar, main));
  shown = undefined;
  await route(session);
}

/** @param {Page} page @param {View} current */
function drawNavigation(page, current) {
  const offered = VIEWS.filter((it) => !it.optional || page.offers(it.needs ?? "", it.builtin));
  const entries = offered.filter((it) => !it.permission || page.session[it.permission]).flatMap((view) => {
    const count = view.name === "approvals" && pending > 0 && el("span", { class: "badge warn" }, String(pending));
    const attributes = { href: page.href(view.name), "aria-current": view === current ? "page" : "false" };
    return [
      view.section && el("p", {}, t(view.section)),
      el("a", attributes, icon(view.icon), t(`view.${view.name}`), count),
    ];
  });
  update(navigation, ...entries);
}

/** @param {Page} page @param {View} view @param {Scope[]} scopes */
function drawScopes(page, view, scopes) {
  const options = scopes.map((it) => /** @type {[string, string]} */ ([scopeName(it), `${it.game} / ${it.env}`]));
  const control = select(options, scopeName(page.scope), { name: "scope", "aria-label": t("scope") });
  if (!page.scope.game) control.selectedIndex = -1;
  control.addEventListener("change", () => page.go(view.name, { scope: control.value }));
  fill(scopeSlot, scopes.length > 0 && control);
}

/** Returns the content of a view, or the reason that it has none. @param {Page} page @param {View} view */
function contentOf(page, view) {
  if (view.permission && !page.session[view.permission]) return [hint(t("error.forbidden"))];
  if (!page.scope.game && !view.unscoped) {
    void repeat(page.signal, POLL_MS, async () => {
      const { scopes } = await get("/scopes").catch(() => ({ scopes: [] }));
      const wanted = page.parameter("scope");
      if (!page.signal.aborted && scopes.some((/** @type {Scope} */ it) => !wanted || scopeName(it) === wanted))
        void route(page.session);
    });
    return [
      card(null, null, empty(page.parameter("scope") ? t("unknownScope", page.parameter("scope")) : t("noScopes"))),
    ];
  }
  const refusal = view.needs && page.refusal(view.needs);
  return refusal ? [hint(refusal)] : view.render(page);
}

/** @param {Page} page @param {View} view */
async function countPending(page, view) {
  // The views report a failure.
  const reply = await get("/approvals", { ...page.scope, pending: true }).catch(() => null);
  if (!reply || page.signal.aborted) return;
  pending = /** @type {Approval[]} */ (reply.approvals).length;
  drawNavigation(page, view);
}

/** @param {Scope} scope @param {View} view */
async function functionsOf(scope, view) {
  try {
    return /** @type {{ functions: Offered[] }} */ (await get(scoped(scope, "functions"))).functions;
  } catch (error) {
    // Such a view needs them only for the navigation.
    if (view.unscoped) return [];
    throw error;
  }
}

/** Shows the view that the URL names. @param {Session} session */
async function route(session) {
  viewing.abort();
  const { signal } = (viewing = new AbortController());
  const { hash } = location;
  const [, name, query] = /^#\/(\w*)\??(.*)$/.exec(hash) ?? [];
  const [view, parameters] = [VIEWS.find((it) => it.name === name) ?? VIEWS[0], new URLSearchParams(query)];
  // A search or a selector reloads its own view, and keeps the focus.
  const focused = view === shown && document.activeElement?.getAttribute("name");
  const [heading, body] = [el("h1", { tabindex: "-1" }, t(`view.${view.name}`)), stack(loading())];
  closeDialogs();
  root.querySelector(".menu")?.setAttribute("aria-expanded", "false");
  document.title = `${t(`view.${view.name}`)} · ${t("title")}`;
  fill(main, el("header", {}, heading, el("p", { class: "muted" }, t(`about.${view.name}`))), body);
  heading.focus();
  shown = view;
  try {
    const { scopes } = /** @type {{ scopes: Scope[] }} */ (await get("/scopes"));
    // A link never falls back to another scope, where the same action would hit other players.
    const named = (/** @type {string | null} */ wanted) => scopes.find((it) => scopeName(it) === wanted);
    const scope =
      (parameters.has("scope") ? named(parameters.get("scope")) : (named(preference(SCOPE_PREFERENCE)) ?? scopes[0])) ??
      NO_SCOPE;
    const functions = scope.game ? await functionsOf(scope, view) : [];
    // The fragment changes before its event arrives. Completing the old address below would undo that navigation.
    if (signal.aborted || location.hash !== hash) return;
    const page = new Page(session, scope, functions, parameters, signal);
    drawNavigation(page, view);
    drawScopes(page, view, scopes);
    if (scope.game) {
      preference(SCOPE_PREFERENCE, scopeName(scope));
      history.replaceState(null, "", page.href(view.name, Object.fromEntries(parameters)));
      void repeat(signal, PENDING_POLL_MS, () => countPending(page, view));
    }
    fill(body, ...(await contentOf(page, view)));
    if (focused && document.activeElement === heading) document.getElementsByName(focused)[0]?.focus();
  } catch (error) {
    if (signal.aborted) return;
    if (!navigation.hasChildNodes()) drawNavigation(new Page(session, NO_SCOPE, [], parameters, signal), view);
    fill(body, failure(error), row(action(t("tryAgain"), () => route(session))));
  }
}

async function start() {
  try {
    enter(await get("/session"));
  } catch (error) {
    if (error instanceof ApiError && error.kind === "unauthenticated") await draw();
    else drawEntrance(failure(error), row(action(t("tryAgain"), start)));
  }
}

auth.onEnded = () => leave(t("error.unauthenticated"));
addEventListener("hashchange", () => {
  const isInside = auth.session && main.isConnected && !location.hash.startsWith("#setup=");
  void (auth.session && isInside ? route(auth.session) : draw());
});
void start();
