// @ts-check
/** The changelog's upgrade steps that the last release's templates and tutorial need, as changes of files. */

/** The commit of the last release. */
export const LAST_RELEASE = "1859de7";

/**
 * @typedef {object} Step
 * @property {string[]} quotes the words of the changelog's upgrade steps that ask for this change
 * @property {string} files a glob within a project
 * @property {RegExp} old
 * @property {string} [text] replaces `old`, which is otherwise deleted
 */

/** @type {Step[]} */
export const STEPS = [
  {
    quotes: ["replace `provider` at its end by `crates/linkstead`"],
    files: "Cargo.toml",
    old: /(?<=^linkstead = \{ path = ".*)provider(?=")/gm,
    text: "crates/linkstead",
  },
  {
    quotes: ["Delete `.defaults(…)` from the builder"],
    files: "src/**/*.rs",
    old: /\s*\.defaults\(linkstead::Defaults::\w+\)/g,
  },
  {
    quotes: ["Delete the date", "`defaults` from `game.toml`"],
    files: "game.toml",
    old: /^defaults = .*\n/gm,
  },
  {
    quotes: ["Delete the date", "`node.defaults` from the configuration"],
    files: "*.toml",
    old: /^node\.defaults = .*\n/gm,
  },
  {
    quotes: ["Delete the keys that selected old behaviour", "In `[linkd.websocket]`: `local_pages_only`"],
    files: "linkstead.toml",
    old: /^websocket\.local_pages_only = .*\n/gm,
  },
  {
    quotes: ["Add `[profile.production]` at the end of `linkstead.toml`"],
    files: "linkstead.toml",
    old: /(?![^])/g,
    text: "\n[profile.production]\n",
  },
  {
    quotes: ["Give each match of a script a `view`", "`view: (state, show) => show(0, state)`"],
    files: "src/duel.ts",
    old: /^(?= {2}deadline\()/gm,
    text: "  view: (state, show) => show(0, state),\n\n",
  },
  {
    quotes: ["Replace the program `linkstead-server` by `linkstead`", "the scripts of `package.json`, `Dockerfile`, `.dockerignore` and `.gitignore`"],
    files: "{package.json,Dockerfile,.dockerignore,.gitignore}",
    old: /linkstead-server/g,
    text: "linkstead",
  },
];
