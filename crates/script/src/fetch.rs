//! The HTTP requests of actions. They reach only the configured origins.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::crates::net::{Network, machine};
use linkstead::crates::node::fetch::Url;
use linkstead::embedding::BadSetting;
use linkstead::routes::http::{HeaderMap, HeaderValue, Method, Request, Response, Uri, header};
use rquickjs::{Ctx, Object, Value};

use crate::fault::{Result, misuse};
use crate::settings::SECTION;
use crate::stand_in;
use crate::task::{Outcome, outcome};
use crate::values::{pairs, text};

pub(crate) const TIMEOUT: Duration = Duration::from_secs(10);
/// The connection sets these itself.
const RESERVED_HEADERS: [&str; 4] = ["host", "content-length", "transfer-encoding", "connection"];

/// By origin.
pub(crate) struct Hosts(BTreeMap<String, Arc<Url>>);

/// A request that may be sent.
pub(crate) struct Fetch {
    origin: String,
    host: Arc<Url>,
    request: Request<String>,
}

impl Hosts {
    pub fn new(origins: &[String]) -> Result<Self, BadSetting> {
        let open = |text: &String| {
            let bad =
                |why: &dyn std::fmt::Display| BadSetting::new(SECTION, "hosts", format!("{text}: {why}"));
            let url = Url::new(text, None).map_err(|error| bad(&error))?;
            let uri: Uri = text.trim().parse().map_err(|error| bad(&error))?;

            if url.is_exposed() || uri.path() != "/" || uri.query().is_some() {
                return Err(bad(
                    &"use an origin without a path, such as https://api.example.com; `http` only on loopback",
                ));
            }
            Ok((origin(&uri), Arc::new(url)))
        };
        origins.iter().map(open).collect::<Result<_, _>>().map(Self)
    }

    pub fn prepare(
        &self,
        url: &str,
        method: &str,
        headers: &Value<'_>,
        body: Option<String>,
        is_form: bool,
    ) -> Result<Fetch> {
        let url = url::Url::parse(url).map_err(|error| misuse(format_args!("the URL: {error}")))?;
        if !url.username().is_empty() || url.password().is_some() {
            return Err(misuse("the URL has a login; send it in the header `authorization`"));
        }
        let origin = url.origin().ascii_serialization();
        let unlisted = || misuse(format_args!("add {origin} to game.scripts.hosts"));
        let host = self.0.get(&origin).ok_or_else(unlisted)?.clone();

        let method = method.to_ascii_uppercase();
        let path = &url[url::Position::BeforePath..url::Position::AfterQuery];
        let mut request = Request::builder().method(method.as_str()).uri(path);
        for (name, value) in pairs(headers)? {
            if !RESERVED_HEADERS.contains(&name.to_ascii_lowercase().as_str()) {
                request = request
                    .header(&name, text(&value).map_err(|fault| fault.within(&name))?.trim().as_bytes());
            }
        }

        let has_body = body.is_some();
        let mut request = request.body(body.unwrap_or_default()).map_err(misuse)?;
        add_standard_headers(&mut request, has_body, is_form);
        Ok(Fetch { origin, host, request })
    }
}

fn add_standard_headers(request: &mut Request<String>, has_body: bool, is_form: bool) {
    let needs_length = matches!(*request.method(), Method::POST | Method::PUT | Method::PATCH);
    let is_empty = request.body().is_empty();
    let headers = request.headers_mut();
    headers.entry(header::ACCEPT).or_insert(HeaderValue::from_static("*/*"));

    // The connection omits a length of 0.
    if needs_length && is_empty {
        headers.insert(header::CONTENT_LENGTH, HeaderValue::from(0));
    }
    if has_body {
        let kind = if is_form {
            "application/x-www-form-urlencoded;charset=UTF-8"
        } else {
            "text/plain;charset=UTF-8"
        };
        headers.entry(header::CONTENT_TYPE).or_insert(HeaderValue::from_static(kind));
    }
}

impl Fetch {
    pub async fn send(self, test_kit_port: Option<u16>) -> Outcome {
        if machine::simulator().is_some() {
            return stand_in::of_script(self.origin, &self.request).await;
        }
        if let Some(port) = test_kit_port {
            return stand_in::of_test(port, self.origin, &self.request).await;
        }

        let received = self.host.request(&Network::tcp(), self.request, TIMEOUT, |_| true).await;
        outcome(move |ctx| response(ctx, &received.map_err(stand_in::unavailable)?))
    }
}

pub(crate) fn response<'js>(ctx: &Ctx<'js>, response: &Response<Vec<u8>>) -> Result<Value<'js>> {
    let headers = Object::new_proto(ctx.clone(), None)?;
    for (name, value) in header_texts(response.headers()) {
        headers.set(name, value)?;
    }

    let object = Object::new(ctx.clone())?;
    object.set("status", response.status().as_u16())?;
    object.set("ok", response.status().is_success())?;
    object.set("headers", headers)?;
    let body = String::from_utf8_lossy(response.body());
    object.set("body", body.strip_prefix('\u{feff}').unwrap_or(&body))?;
    Ok(object.into_value())
}

fn origin(uri: &Uri) -> String {
    let scheme = uri.scheme_str().unwrap_or_default();
    let usual_port = if scheme == "https" { 443 } else { 80 };
    let port = uri.port_u16().filter(|port| *port != usual_port).map(|port| format!(":{port}"));
    format!("{scheme}://{}{}", uri.host().unwrap_or_default(), port.unwrap_or_default()).to_ascii_lowercase()
}

/// Returns each header's name once, with its values joined as scripts get them.
pub(crate) fn header_texts(headers: &HeaderMap) -> impl Iterator<Item = (&str, String)> {
    headers.keys().map(|name| {
        let values = headers.get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
        (name.as_str(), values.collect::<Vec<_>>().join(", "))
    })
}
