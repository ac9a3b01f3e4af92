//! HTTP routes, as actions. Each request is matched with the routes of the current code, so a publication changes them.
//! `js/routes.js` checks their secrets.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::prelude::DbExt;
use linkstead::routes::body::Bytes;
use linkstead::routes::http::request::Parts;
use linkstead::routes::http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, header};
use linkstead::routes::response::{IntoResponse, Response};
use linkstead::routes::{Json, Router};
use linkstead::{Error, code};
use serde::Deserialize;
use serde_json::json;

use crate::actions::Cause;
use crate::fault::exception;
use crate::fetch::header_texts;
use crate::manifest::Route;
use crate::program::Program;
use crate::provider::{Own, Provider};
use crate::settings::SECTION;
use crate::transaction::Sender;

/// The guides use it for development, and a reader may copy it to production.
const EXAMPLE_SECRET: &str = "only-for-development";
const METHODS: [&str; 6] = ["GET", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// The keys of each path's functions, by method.
#[derive(Default)]
pub(crate) struct Paths(matchit::Router<BTreeMap<String, String>>);

/// A response, as `js/routes.js` describes it.
#[derive(Deserialize)]
struct Described {
    status: u16,
    pairs: Vec<(String, String)>,
    r#type: String,
    text: Option<String>,
    hex: Option<String>,
}

impl Paths {
    pub fn new(routes: &[Route]) -> Result<Self, String> {
        let mut methods = BTreeMap::<_, BTreeMap<_, _>>::new();
        for route in routes {
            let Route { method, path, .. } = route;
            if !METHODS.contains(&method.as_str()) {
                return Err(format!("{}: the method is one of {}", route.key(), METHODS.join(", ")));
            }

            let is_plain = path.bytes().all(|byte| byte.is_ascii_graphic() && !b"?#".contains(&byte));
            if !path.starts_with('/') || !is_plain || path.contains("/:") || path.contains("/*") {
                let form = "/orders/{id} or /files/{*rest}, in ASCII and without a query";
                return Err(format!("{}: write the path as {form}", route.key()));
            }
            methods.entry(path).or_default().insert(method.clone(), route.key());
        }

        let mut paths = Self::default();
        for (path, methods) in methods {
            paths.0.insert(path, methods).map_err(|error| format!("route {path}: {error}"))?;
        }
        Ok(paths)
    }
}

/// The routes are a fallback, so that a route in Rust can take a script's place.
pub(crate) fn router(provider: &Arc<Provider>) -> Router {
    let own = Own::of(provider);
    Router::new().fallback(async move |head: Parts, body: Bytes| respond(own.get()?, &head, &body).await)
}

/// Fails if the provider lacks the secret of a route.
pub(crate) fn check_secrets(provider: &Provider, program: &Program) -> Result<(), Error> {
    for route in &program.manifest.routes {
        let Some(name) = &route.secret else { continue };
        let remedy = match provider.settings.secret(name) {
            None => "set it",
            Some(EXAMPLE_SECRET) if !provider.setup.is_development() => {
                "replace the value of the manual's example"
            }
            Some(_) => continue,
        };
        let why = format!("{} needs game.scripts.secrets.{name}; {remedy}", route.key());
        return Err(StartError::from(BadSetting::new(SECTION, "secrets", why)).into());
    }
    Ok(())
}

async fn respond(provider: Arc<Provider>, head: &Parts, body: &[u8]) -> Result<Response, Error> {
    let program = provider.db.transact(|tx| provider.version(tx)).await?.program;
    let Ok(found) = program.paths.0.at(head.uri.path()) else {
        return Ok((StatusCode::NOT_FOUND, "no route has this path\n").into_response());
    };

    let method = if head.method == Method::HEAD { &Method::GET } else { &head.method };
    let Some(key) = found.value.get(method.as_str()) else {
        let allowed = Vec::from_iter(found.value.keys().map(String::as_str)).join(", ");
        return Ok((StatusCode::METHOD_NOT_ALLOWED, [(header::ALLOW, allowed)]).into_response());
    };

    // The script's `headers` has a method of that name.
    let headers = header_texts(&head.headers).filter(|(name, _)| *name != "get");
    let request = json!({
        "method": head.method.as_str(),
        "path": head.uri.path(),
        "params": BTreeMap::from_iter(found.params.iter()),
        "query": head.uri.query().unwrap_or_default(),
        "headers": BTreeMap::from_iter(headers),
        "body": String::from_utf8_lossy(body),
        "hex": hex::encode(body),
    });

    let acted = provider.act(Cause::Route, key, &Sender::default(), request.to_string().as_bytes()).await;
    let invalid = |why| exception(format_args!("the response of {key}: {why}"));
    match acted.and_then(|described| response(&described).map_err(invalid)) {
        // As after a panic in Rust.
        Err(Error::Framework { code, text }) if *code == code::EXCEPTION => {
            tracing::error!(function = key, cause = text, "a route failed; responding with 500");
            let mut body = json!({ "error": code.name });
            if provider.process.is_development.load(Ordering::Relaxed) {
                body["message"] = text.into();
            }
            Ok((StatusCode::INTERNAL_SERVER_ERROR, Json(body)).into_response())
        }
        // The caller has no generated types that name the code.
        Err(Error::Game { code, text }) => {
            let body = json!({ "code": code, "name": text.split([':', ' ']).next() });
            Ok((StatusCode::UNPROCESSABLE_ENTITY, Json(body)).into_response())
        }
        result => result,
    }
}

fn response(described: &[u8]) -> Result<Response, String> {
    let described: Described = serde_json::from_slice(described)
        .map_err(|_| "the status is a number, and each header a name with a text")?;
    let status = StatusCode::from_u16(described.status).ok().filter(|it| (200..600).contains(&it.as_u16()));
    let status = status.ok_or("the status is 200 to 599")?;

    let mut headers = HeaderMap::new();
    for (name, value) in &described.pairs {
        let pair = name.parse::<HeaderName>().ok().zip(HeaderValue::from_bytes(value.as_bytes()).ok());
        let (name, value) = pair.ok_or_else(|| format!("the header {name:?} has an invalid character"))?;
        if name == header::CONTENT_LENGTH || name == header::TRANSFER_ENCODING {
            return Err(format!("the server sets the header {name}"));
        }
        headers.try_append(name, value).map_err(|error| error.to_string())?;
    }

    // A browser must not take a player's text for a page.
    let kind = described.r#type.parse().map_err(|_| "the type is invalid")?;
    headers.entry(header::CONTENT_TYPE).or_insert(kind);
    headers.entry(header::X_CONTENT_TYPE_OPTIONS).or_insert(HeaderValue::from_static("nosniff"));

    let body = match described.hex {
        Some(digits) => hex::decode(digits).map_err(|error| error.to_string())?,
        None => described.text.unwrap_or_default().into_bytes(),
    };
    Ok((status, headers, body).into_response())
}
