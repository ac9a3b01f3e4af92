//! The HTTP requests of actions. They reach only the configured origins.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::crates::net::{Tcp, machine};
use linkstead::crates::node::fetch::Url;
use linkstead::embedding::BadSetting;
use linkstead::routes::http::{Request, Response, Uri};
use rquickjs::{Ctx, Object, Value};

use crate::fault::{Result, misuse};
use crate::settings::SECTION;
use crate::values::{Arguments, elements, text};

const TIMEOUT: Duration = Duration::from_secs(10);
/// The connection sets these itself.
const RESERVED_HEADERS: [&str; 4] = ["host", "content-length", "transfer-encoding", "connection"];

/// By origin.
pub(crate) struct Hosts(BTreeMap<String, Arc<Url>>);

/// A request that may be sent.
pub(crate) struct Fetch {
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

    /// Reads the URL, the method, the headers and the body.
    pub fn prepare(&self, arguments: &Arguments<'_, '_>) -> Result<Fetch> {
        let uri: Uri =
            arguments.text(0)?.parse().map_err(|error| misuse(format_args!("the URL: {error}")))?;
        let unlisted = || misuse(format_args!("add {} to game.scripts.hosts", origin(&uri)));
        let host = self.0.get(&origin(&uri)).ok_or_else(unlisted)?.clone();

        let path =
            format!("{}{}", uri.path(), uri.query().map(|query| format!("?{query}")).unwrap_or_default());
        let mut request =
            Request::builder().method(arguments.text(1)?.to_ascii_uppercase().as_str()).uri(path);
        for header in elements(&arguments.at(2))? {
            let pair = elements(&header?)?.map(|part| text(&part?)).collect::<Result<Vec<_>>>()?;
            if let [name, value] = &pair[..]
                && !RESERVED_HEADERS.contains(&name.to_ascii_lowercase().as_str())
            {
                request = request.header(name, value);
            }
        }
        Ok(Fetch { host, request: request.body(arguments.text(3)?).map_err(misuse)? })
    }
}

impl Fetch {
    pub async fn send(self) -> Result<Response<Vec<u8>>, String> {
        if machine::simulator().is_some() {
            return Err("a simulation has no outside services".to_owned());
        }
        self.host.request(&Tcp, self.request, TIMEOUT, |_| true).await
    }
}

pub(crate) fn response<'js>(ctx: &Ctx<'js>, response: &Response<Vec<u8>>) -> Result<Value<'js>> {
    let headers = Object::new_proto(ctx.clone(), None)?;
    for name in response.headers().keys() {
        let values = response.headers().get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()));
        headers.set(name.as_str(), values.collect::<Vec<_>>().join(", "))?;
    }

    let object = Object::new(ctx.clone())?;
    object.set("status", response.status().as_u16())?;
    object.set("headers", headers)?;
    object.set("body", &*String::from_utf8_lossy(response.body()))?;
    Ok(object.into_value())
}

fn origin(uri: &Uri) -> String {
    let scheme = uri.scheme_str().unwrap_or_default();
    let usual_port = if scheme == "https" { 443 } else { 80 };
    let port = uri.port_u16().filter(|port| *port != usual_port).map(|port| format!(":{port}"));
    format!("{scheme}://{}{}", uri.host().unwrap_or_default(), port.unwrap_or_default()).to_ascii_lowercase()
}
