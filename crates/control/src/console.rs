//! The files of the web console, embedded in the binary. They contain no inline script or style. The HTTP layer
//! serves them and adds the security headers.

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Path, content type and content.
const FILES: &[(&str, &str, &str)] = &[
    ("/index.html", "text/html; charset=utf-8", include_str!("../console/index.html")),
    ("/style.css", "text/css; charset=utf-8", include_str!("../console/style.css")),
    ("/access.js", SCRIPT, include_str!("../console/access.js")),
    ("/analytics.js", SCRIPT, include_str!("../console/analytics.js")),
    ("/api.js", SCRIPT, include_str!("../console/api.js")),
    ("/app.js", SCRIPT, include_str!("../console/app.js")),
    ("/approvals.js", SCRIPT, include_str!("../console/approvals.js")),
    ("/audit.js", SCRIPT, include_str!("../console/audit.js")),
    ("/chart.js", SCRIPT, include_str!("../console/chart.js")),
    ("/cluster.js", SCRIPT, include_str!("../console/cluster.js")),
    ("/data-changes.js", SCRIPT, include_str!("../console/data-changes.js")),
    ("/data-upload.js", SCRIPT, include_str!("../console/data-upload.js")),
    ("/data.js", SCRIPT, include_str!("../console/data.js")),
    ("/economy.js", SCRIPT, include_str!("../console/economy.js")),
    ("/en.js", SCRIPT, include_str!("../console/en.js")),
    ("/erasures.js", SCRIPT, include_str!("../console/erasures.js")),
    ("/forms.js", SCRIPT, include_str!("../console/forms.js")),
    ("/functions.js", SCRIPT, include_str!("../console/functions.js")),
    ("/guilds.js", SCRIPT, include_str!("../console/guilds.js")),
    ("/holdings.js", SCRIPT, include_str!("../console/holdings.js")),
    ("/json.js", SCRIPT, include_str!("../console/json.js")),
    ("/language.js", SCRIPT, include_str!("../console/language.js")),
    ("/leaderboards.js", SCRIPT, include_str!("../console/leaderboards.js")),
    ("/ledger.js", SCRIPT, include_str!("../console/ledger.js")),
    ("/live.js", SCRIPT, include_str!("../console/live.js")),
    ("/load.js", SCRIPT, include_str!("../console/load.js")),
    ("/jobs.js", SCRIPT, include_str!("../console/jobs.js")),
    ("/login.js", SCRIPT, include_str!("../console/login.js")),
    ("/mail.js", SCRIPT, include_str!("../console/mail.js")),
    ("/matches.js", SCRIPT, include_str!("../console/matches.js")),
    ("/overview.js", SCRIPT, include_str!("../console/overview.js")),
    ("/page.js", SCRIPT, include_str!("../console/page.js")),
    ("/players.js", SCRIPT, include_str!("../console/players.js")),
    ("/profiles.js", SCRIPT, include_str!("../console/profiles.js")),
    ("/progression.js", SCRIPT, include_str!("../console/progression.js")),
    ("/records.js", SCRIPT, include_str!("../console/records.js")),
    ("/reports.js", SCRIPT, include_str!("../console/reports.js")),
    ("/schema.js", SCRIPT, include_str!("../console/schema.js")),
    ("/support.js", SCRIPT, include_str!("../console/support.js")),
    ("/tasks.js", SCRIPT, include_str!("../console/tasks.js")),
    ("/terms.js", SCRIPT, include_str!("../console/terms.js")),
    ("/views.js", SCRIPT, include_str!("../console/views.js")),
    ("/widgets.js", SCRIPT, include_str!("../console/widgets.js")),
    ("/zh.js", SCRIPT, include_str!("../console/zh.js")),
    ("/zones.js", SCRIPT, include_str!("../console/zones.js")),
];

/// Returns the content type and the content of the file at a URL's path, such as `/index.html`.
pub fn file(path: &str) -> Option<(&'static str, &'static str)> {
    let mut files = FILES.iter().chain(js_client::UI_FILES);
    files.find(|(name, ..)| *name == path).map(|&(_, kind, text)| (kind, text))
}
