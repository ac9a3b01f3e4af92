//! Serves the page from the provider's HTTP port. Any static web server could do so instead.

use std::future::ready;

use linkstead::prelude::*;
use linkstead::routes::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use linkstead::routes::routing::get;
use linkstead::routes::{Json, Router};

const SCRIPT: &str = "text/javascript; charset=utf-8";
const DEFAULT_GATEWAY: &str = "ws://127.0.0.1:7711";
const POLICY: &str = "default-src 'self'; connect-src 'self' ws: wss:; frame-ancestors 'none'";

/// Path, content type and content.
const FILES: &[(&str, &str, &str)] = &[
    ("/", "text/html; charset=utf-8", include_str!("../web/index.html")),
    ("/style.css", "text/css; charset=utf-8", include_str!("../web/style.css")),
    ("/icon.svg", "image/svg+xml", include_str!("../web/icon.svg")),
    ("/sprites.svg", "image/svg+xml", include_str!("../web/sprites.svg")),
    ("/app.js", SCRIPT, include_str!("../web/app.js")),
    ("/village.js", SCRIPT, include_str!("../web/village.js")),
    ("/scene.js", SCRIPT, include_str!("../web/scene.js")),
    ("/walker.js", SCRIPT, include_str!("../web/walker.js")),
    ("/linkstead.js", SCRIPT, js_client::SOURCE),
    ("/login.js", SCRIPT, js_client::LOGIN_SOURCE),
    ("/match.js", SCRIPT, js_client::MATCH_SOURCE),
    ("/prediction.js", SCRIPT, js_client::PREDICTION_SOURCE),
    ("/view.js", SCRIPT, js_client::VIEW_SOURCE),
];

/// The section `[game.web]`.
#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct Settings {
    /// The WebSocket addresses that the page connects to. If empty: those of `dev`, or else the default one on loopback.
    gateways: Vec<String>,
}

pub fn routes(setup: &Setup) -> Result<Router> {
    let configured = setup.settings::<Settings>()?.gateways.clone();
    let gateways = if configured.is_empty() { setup.dev_gateways() } else { Some(configured) };
    let gateways = Json(gateways.unwrap_or_else(|| vec![DEFAULT_GATEWAY.to_owned()]));

    let mut router = Router::new().route("/gateways.json", get(move || ready(gateways)));
    for &(path, kind, text) in FILES {
        let headers = [(CONTENT_TYPE, kind), (CONTENT_SECURITY_POLICY, POLICY)];
        router = router.route(path, get(move || ready((headers, text))));
    }
    Ok(router)
}
