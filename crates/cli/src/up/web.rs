//! The tavern's web page for `up`: embedded files, the gateway addresses and, if needed, tickets.

use std::net::SocketAddr;

use axum::extract::{DefaultBodyLimit, Path};
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use axum::{Json, Router};
use dev::web::{Page, PageListener};
use node::tickets::TicketIssuer;
use serde_json::json;
use tavern::web::FILES;

/// Where the page requests a ticket. The body of the request is the account.
const TICKET: &str = "ticket";
/// Larger than the longest account name.
const TICKET_REQUEST_BYTES_MAX: usize = 256;

/// Serves the page; it connects to `gateways`, in this order, with tickets of `issuer`.
pub fn serve(
    listener: PageListener,
    gateways: &[SocketAddr],
    issuer: Option<TicketIssuer>,
) -> Result<Page, dev::Error> {
    let urls: Vec<String> = gateways.iter().map(|gateway| format!("ws://{gateway}")).collect();
    let mut config = json!({ "gateways": urls });
    if issuer.is_some() {
        config["ticket"] = json!(TICKET);
    }
    let ticket = async move |account: String| match &issuer {
        Some(issuer) => issuer.issue(&account).map_err(|why| (StatusCode::BAD_REQUEST, why)),
        None => Err((StatusCode::NOT_FOUND, "this cluster does not use tickets\n".to_owned())),
    };
    let tickets = Router::new().route(&format!("/{TICKET}"), post(ticket));
    let router = Router::new()
        .route("/", get(|| file(Path(String::new()))))
        .route("/config.json", get(Json(config)))
        .route("/{file}", get(file))
        .merge(listener.same_origin_only(tickets))
        .layer(DefaultBodyLimit::max(TICKET_REQUEST_BYTES_MAX))
        .fallback(StatusCode::NOT_FOUND);
    listener.serve(gateways, router)
}

async fn file(Path(path): Path<String>) -> Response {
    match FILES.iter().find(|file| file.path == path) {
        Some(file) => ([(header::CONTENT_TYPE, file.content_type)], file.text).into_response(),
        None => (StatusCode::NOT_FOUND, "there is no such file here\n").into_response(),
    }
}
