//! The browser client and its routes. The page also fetches `config.json`, which lists the gateways:
//! `{"gateways": ["ws://127.0.0.1:7711"]}`. With `"ticket": "PATH"`, the page POSTs the player's name to that
//! path to get a login ticket. With `"webTransport": {"urls": ["https://127.0.0.1:7710"]}`, which has one URL per
//! gateway and may have a `certificateHash`, the page prefers WebTransport. With `"crash": "PATH"`, the page
//! has a button that sends `DELETE PATH/MATCH_ID` to crash the match's host.

use std::future::ready;

use linkstead::Setup;
use linkstead::routes::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE, X_CONTENT_TYPE_OPTIONS};
use linkstead::routes::routing::get;
use linkstead::routes::{Json, Router};

/// One file of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct File {
    /// The URL path without the leading `/`; empty for the page itself.
    pub path: &'static str,
    pub content_type: &'static str,
    pub text: &'static str,
}

const JS: &str = "text/javascript; charset=utf-8";

const fn file(path: &'static str, content_type: &'static str, text: &'static str) -> File {
    File { path, content_type, text }
}

/// All files of the page. The client library comes from `clients/js`.
pub const FILES: &[File] = &[
    file("", "text/html; charset=utf-8", include_str!("../web/index.html")),
    file("style.css", "text/css; charset=utf-8", include_str!("../web/style.css")),
    file("icon.svg", "image/svg+xml", include_str!("../web/icon.svg")),
    file("app.js", JS, include_str!("../web/app.js")),
    file("controls.js", JS, include_str!("../web/controls.js")),
    file("delay.js", JS, include_str!("../web/delay.js")),
    file("dom.js", JS, include_str!("../web/dom.js")),
    file("movement.js", JS, include_str!("../web/movement.js")),
    file("network.js", JS, include_str!("../web/network.js")),
    file("play.js", JS, include_str!("../web/play.js")),
    file("playback.js", JS, include_str!("../web/playback.js")),
    file("scene.js", JS, include_str!("../web/scene.js")),
    file("skirmish.js", JS, include_str!("../web/skirmish.js")),
    file("linkstead.js", JS, js_client::SOURCE),
    file("match.js", JS, js_client::MATCH_SOURCE),
    file("prediction.js", JS, js_client::PREDICTION_SOURCE),
    file("webtransport.js", JS, js_client::WEBTRANSPORT_SOURCE),
];

/// The content of `config.json`.
#[derive(Clone, serde::Serialize)]
struct Config {
    gateways: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    crash: Option<&'static str>,
}

/// Returns the routes that serve the page with the gateways of `dev`. `is_crashable` is its flag `--crashable`.
pub fn routes(setup: &Setup, is_crashable: bool) -> Router {
    let gateways = setup.dev_gateways().unwrap_or_default();
    // The page's URL may name a port for WebTransport.
    let policy = format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self' {} https://127.0.0.1:*; \
         base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
        gateways.join(" ")
    );
    let config = Json(Config { gateways, crash: is_crashable.then_some("dev/hosts") });

    let mut router = Router::new().route("/config.json", get(move || ready(config)));
    for file in FILES {
        let headers = [
            (CONTENT_TYPE, file.content_type.to_owned()),
            (CONTENT_SECURITY_POLICY, policy.clone()),
            (X_CONTENT_TYPE_OPTIONS, "nosniff".to_owned()),
        ];
        router = router.route(&format!("/{}", file.path), get(move || ready((headers, file.text))));
    }
    router
}

#[cfg(test)]
mod tests {
    use expect_test::expect_file;

    use super::*;

    /// `UPDATE_EXPECT=1` rewrites the file.
    #[test]
    fn browser_types_match_the_modules() {
        expect_file!["../web/skirmish.js"].assert_eq(&crate::provider().types_js().unwrap());
    }

    /// Players choose their names, so the page must render them only as text.
    #[test]
    fn page_never_builds_html_from_strings() {
        for file in FILES {
            for bad in ["innerHTML", "outerHTML", "insertAdjacentHTML", "document.write", "eval("] {
                assert!(!file.text.contains(bad), "{} has {bad}", file.path);
            }
        }
    }
}
