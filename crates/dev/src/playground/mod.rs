//! The playground's HTTP routes: the files of `crates/dev/playground`, the game's description, and read-only
//! access to records. Players connect to the gateways directly. [`web`](crate::web) adds the security headers.

mod description;
mod records;

use std::future::ready;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;
use bytes::Bytes;
use client_types::Game;
use node::lock::Mutex;
pub use records::Records;
use serde_json::Value;

use crate::watch::Watched;

const SCRIPT: &str = "text/javascript; charset=utf-8";

/// Path, content type and content.
const FILES: &[(&str, &str, &str)] = &[
    ("/", "text/html; charset=utf-8", include_str!("../../playground/index.html")),
    ("/style.css", "text/css; charset=utf-8", include_str!("../../playground/style.css")),
    ("/app.js", SCRIPT, include_str!("../../playground/app.js")),
    ("/build.js", SCRIPT, include_str!("../../playground/build.js")),
    ("/form.js", SCRIPT, include_str!("../../playground/form.js")),
    ("/format.js", SCRIPT, include_str!("../../playground/format.js")),
    ("/game.js", SCRIPT, include_str!("../../playground/game.js")),
    ("/guests.js", SCRIPT, include_str!("../../playground/guests.js")),
    ("/log.js", SCRIPT, include_str!("../../playground/log.js")),
    ("/matches.js", SCRIPT, include_str!("../../playground/matches.js")),
    ("/player.js", SCRIPT, include_str!("../../playground/player.js")),
    ("/records.js", SCRIPT, include_str!("../../playground/records.js")),
    ("/request.js", SCRIPT, include_str!("../../playground/request.js")),
    ("/scalars.js", SCRIPT, include_str!("../../playground/scalars.js")),
    ("/views.js", SCRIPT, include_str!("../../playground/views.js")),
    ("/linkstead.js", SCRIPT, js_client::SOURCE),
    ("/login.js", SCRIPT, js_client::LOGIN_SOURCE),
    ("/match.js", SCRIPT, js_client::MATCH_SOURCE),
    ("/view.js", SCRIPT, js_client::VIEW_SOURCE),
];

/// The playground of one game.
pub struct Playground {
    description: GameDescription,
    has_guests: bool,
    /// The state of the latest build under `--watch`, as JSON.
    status_file: Option<PathBuf>,
}

/// The modules and messages that a playground shows. Its page notices a change.
#[derive(Clone)]
pub struct GameDescription(Arc<Mutex<Value>>);

impl GameDescription {
    pub fn replace(&self, game: Game) {
        let description = description::of(game);
        *self.0.lock() = description;
    }
}

impl Playground {
    /// Describes the game. Missing or unusable descriptors become a hint on the page.
    pub fn new(game: Game, has_guests: bool, watched: Option<&Watched>) -> Self {
        let description = GameDescription(Arc::new(Mutex::new(description::of(game))));
        Self { description, has_guests, status_file: watched.map(|watched| watched.status_file.clone()) }
    }

    pub fn description(&self) -> GameDescription {
        self.description.clone()
    }

    /// Returns the routes. `gateways` are WebSocket addresses, and the panel of records reads `records`.
    pub fn router(self, gateways: &[SocketAddr], records: Arc<dyn Records>) -> Router {
        let Self { description, has_guests, status_file } = self;
        let gateways: Value = gateways.iter().map(|gateway| format!("ws://{gateway}")).collect();
        let is_watched = status_file.is_some();
        let game = move || {
            let mut game = description.0.lock().clone();
            game["guests"] = has_guests.into();
            game["watched"] = is_watched.into();
            game["gateways"] = gateways.clone();
            ready(([(CONTENT_TYPE, "application/json")], game.to_string()))
        };

        let status = move || {
            let status = status_file.and_then(|file| std::fs::read_to_string(file).ok());
            ready(([(CONTENT_TYPE, "application/json")], status.unwrap_or_else(|| "null".to_owned())))
        };
        let router =
            records::router(records).route("/game.json", get(game)).route("/build.json", get(status));

        let files = FILES
            .iter()
            .chain(js_client::UI_FILES)
            .map(|&(path, kind, text)| (path, kind, Bytes::from(text)));
        files.fold(router, |router, (path, kind, body)| {
            router.route(path, get(move || ready(([(CONTENT_TYPE, kind)], body.clone()))))
        })
    }
}
