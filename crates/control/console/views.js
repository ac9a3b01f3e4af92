/** The table of views, in the order of the navigation. */

import { operators, roles, tokens } from "./access.js";
import { analytics } from "./analytics.js";
import { approvals } from "./approvals.js";
import { audit } from "./audit.js";
import { contention, rollout, topology } from "./cluster.js";
import { data } from "./data.js";
import { economy } from "./economy.js";
import { erasures } from "./erasures.js";
import { functions } from "./functions.js";
import { guilds } from "./guilds.js";
import { leaderboards } from "./leaderboards.js";
import { mail } from "./mail.js";
import { matches } from "./matches.js";
import { overview } from "./overview.js";
import { players } from "./players.js";
import { profiles } from "./profiles.js";
import { records } from "./records.js";
import { reports } from "./reports.js";
import { tasks } from "./tasks.js";
import { zones } from "./zones.js";

/** @import { Child } from "./dom.js" */
/** @import { Key } from "./language.js" */
/** @import { Page } from "./page.js" */

/**
 * @typedef {object} View
 * @property {Key extends infer K ? (K extends `about.${infer Name}` ? Name : never) : never} name
 * @property {(page: Page) => Child[] | Promise<Child[]>} render
 * @property {string} icon an SVG path
 * @property {Key} [section] the heading that precedes it in the navigation
 * @property {boolean} [unscoped] whether it works before a game has connected
 * @property {"admin" | "audit"} [permission] hides it from other operators
 * @property {string} [needs] the function without which it shows nothing
 * @property {boolean} [optional] whether it is hidden in a game without that function
 * @property {boolean} [builtin] whether it is also hidden if the game has its own function with that id
 */

/** @type {View[]} */
export const VIEWS = [
  { name: "overview", render: overview, icon: "M3 12h4l3-8 4 16 3-8h4" },
  {
    name: "players",
    render: (page) => (page.refusal("support.player.search") ? players(page) : profiles(page)),
    section: "section.game",
    icon: "M12 4a4 4 0 1 0 0 8 4 4 0 0 0 0-8M4 21c0-4 3-6 8-6s8 2 8 6",
  },
  {
    name: "guilds",
    render: guilds,
    needs: "support.guild.search",
    optional: true,
    icon: "M6 3h12v18l-6-4-6 4zM10 9h4",
  },
  {
    name: "leaderboards",
    render: leaderboards,
    needs: "support.board.list",
    optional: true,
    icon: "M9 20V5h6v15M3 20v-9h6M15 14h6v6H3",
  },
  {
    name: "reports",
    render: reports,
    needs: "support.report.list",
    optional: true,
    icon: "M4 4h16v13H9l-5 4zM12 7v4M12 14h.01",
  },
  {
    name: "mail",
    render: mail,
    needs: "support.mail.list",
    optional: true,
    icon: "M3 5h18v14H3zM3 6l9 7 9-7",
  },
  {
    name: "economy",
    render: economy,
    needs: "economy.history",
    optional: true,
    icon: "M4 7c0-4 16-4 16 0S4 11 4 7v10c0 4 16 4 16 0V7M4 12c0 4 16 4 16 0",
  },
  { name: "analytics", render: analytics, needs: "analytics.daily", optional: true, icon: "M4 4v16h16M8 15l4-5 3 3 5-7" },
  {
    name: "erasures",
    render: erasures,
    needs: "support.erasure.list",
    optional: true,
    icon: "M4 7h16M9 7V4h6v3M6 7l1 14h10l1-14",
  },
  { name: "data", render: data, needs: "data.list", optional: true, icon: "m12 3 9 5-9 5-9-5zM3 12l9 5 9-5M3 16l9 5 9-5" },
  { name: "records", render: records, needs: "record.tables", icon: "M4 5h16v14H4zM4 10h16M4 14.5h16M10 10v9" },
  { name: "functions", render: functions, icon: "M13 3 5 14h6l-1 7 9-11h-7z" },
  { name: "tasks", render: tasks, icon: "M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18M12 7v5l3 3" },
  { name: "approvals", render: approvals, icon: "M12 3 4 6v6c0 5 4 8 8 9 4-1 8-4 8-9V6zM9 12l2 2 4-4" },
  { name: "matches", render: matches, needs: "match.list", icon: "M5 21V4h14l-3 4 3 5H5" },
  {
    name: "zones",
    render: zones,
    needs: "zone.list",
    optional: true,
    builtin: true,
    icon: "m3 6 6-2 6 2 6-2v14l-6 2-6-2-6 2zM9 4v14M15 6v14",
  },
  {
    name: "topology",
    render: topology,
    section: "section.cluster",
    unscoped: true,
    icon: "M9 3h6v5H9zM3 16h6v5H3zM15 16h6v5h-6zM12 8v4M6 16v-4h12v4",
  },
  { name: "rollout", render: rollout, icon: "M4 11a8 8 0 0 1 15-3M20 3v5h-5M20 13a8 8 0 0 1-15 3M4 21v-5h5" },
  { name: "contention", render: contention, needs: "record.scan", icon: "M5 11h14v10H5zM8 11V7a4 4 0 0 1 8 0v4" },
  {
    name: "tokens",
    render: tokens,
    section: "section.access",
    unscoped: true,
    icon: "M8 12a4 4 0 1 0 0 8 4 4 0 0 0 0-8M11 13l9-9M16 8l3 3",
  },
  {
    name: "operators",
    render: operators,
    unscoped: true,
    permission: "admin",
    icon: "M9 5a3 3 0 1 0 0 6 3 3 0 0 0 0-6M3 20c0-7 12-7 12 0M16 5c4 0 4 6 0 6M18 15c2 1 3 2 3 5",
  },
  { name: "roles", render: roles, unscoped: true, permission: "admin", icon: "M3 4h9l9 9-8 8-10-9zM8 9h.01" },
  { name: "audit", render: audit, unscoped: true, permission: "audit", icon: "M6 3h9l4 4v14H6zM9 11h7M9 16h7" },
];
