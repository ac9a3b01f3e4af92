//! A game's web page for `up`: embedded files, the gateway addresses and, if needed, tickets and the crash of a
//! match's host.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::extract::{DefaultBodyLimit, Path, State};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use dev::cluster::{Cluster, CrashableProviders};
use dev::web::{Page, PageListener};
use node::tickets::TicketIssuer;
use serde_json::json;

use crate::game::Game;

/// Where the page requests a ticket. The body of the request is the account.
const TICKET: &str = "ticket";
/// Where the page requests the crash of a host. The body of the request is the id of its match.
const CRASH: &str = "crash";
/// Larger than the longest account name.
const TICKET_REQUEST_BYTES_MAX: usize = 256;

/// The content type and the text of each file, by its path.
pub type Files = BTreeMap<&'static str, (&'static str, &'static str)>;

/// Returns the files of a game's page; none if it has no page.
pub fn files(game: Game) -> Files {
    match game {
        Game::Tavern => tavern::web::FILES.iter().map(|it| (it.path, (it.content_type, it.text))).collect(),
        Game::Skirmish => {
            skirmish::web::FILES.iter().map(|it| (it.path, (it.content_type, it.text))).collect()
        }
        Game::Bazaar | Game::Leaderboard => Files::new(),
    }
}

/// Serves the page; it connects to the gateways of `cluster`, with tickets of `issuer`.
pub fn serve(
    mut listener: PageListener,
    files: Files,
    cluster: &Cluster,
    issuer: Option<TicketIssuer>,
) -> Result<Page, dev::Error> {
    let services = cluster.services();
    let gateways = &services.ws_addrs();
    let urls: Vec<String> = gateways.iter().map(|gateway| format!("ws://{gateway}")).collect();
    let mut config = json!({ "gateways": urls });
    if let Some(hash) = services.quic_certificate_hash() {
        let urls: Vec<String> =
            services.client_addrs().iter().map(|addr| format!("https://{addr}")).collect();
        config["webTransport"] = json!({ "urls": urls, "certificateHash": hash });
        listener.allow(urls);
    }
    if issuer.is_some() {
        config["ticket"] = json!(TICKET);
    }
    let ticket = async move |account: String| match &issuer {
        Some(issuer) => issuer.issue(&account).map_err(|why| (StatusCode::BAD_REQUEST, why)),
        None => Err((StatusCode::NOT_FOUND, "this cluster does not use tickets\n".to_owned())),
    };

    let crashable = cluster.crashable();
    if crashable.is_some() {
        config["crash"] = json!(CRASH);
    }

    let actions = Router::new()
        .route(&format!("/{TICKET}"), post(ticket))
        .route(&format!("/{CRASH}"), post(crash))
        .with_state(crashable);
    let router = Router::new()
        .route("/", get(|files| file(files, Path(String::new()))))
        .route("/config.json", get(Json(config)))
        .route("/{file}", get(file))
        .with_state(Arc::new(files))
        .merge(listener.same_origin_only(actions))
        .layer(DefaultBodyLimit::max(TICKET_REQUEST_BYTES_MAX))
        .fallback(StatusCode::NOT_FOUND);
    listener.serve(gateways, router)
}

/// Responds with the name of the crashed provider.
async fn crash(State(providers): State<Option<Arc<CrashableProviders>>>, id: String) -> (StatusCode, String) {
    let Some(providers) = providers else {
        return (StatusCode::NOT_FOUND, "only `up --game skirmish` without bots crashes hosts\n".to_owned());
    };
    let Ok(id) = id.trim().parse() else {
        return (StatusCode::BAD_REQUEST, "the body must be a match id\n".to_owned());
    };

    match providers.crash_match_host(id).await {
        Ok(Some(node)) => (StatusCode::OK, node),
        Ok(None) => (StatusCode::CONFLICT, format!("no provider runs match {id}\n")),
        Err(error) => (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")),
    }
}

async fn file(State(files): State<Arc<Files>>, Path(path): Path<String>) -> Response {
    match files.get(path.as_str()) {
        Some(&(content_type, text)) => ([(header::CONTENT_TYPE, content_type)], text).into_response(),
        None => (StatusCode::NOT_FOUND, "there is no such file here\n").into_response(),
    }
}
