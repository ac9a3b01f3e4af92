//! Answers a `fetch` without the outside service: in a simulation by the script's stand-in, and under the test kit by
//! that of the test. Both get and return the same JSON.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::crates::net::Network;
use linkstead::crates::net::machine::simulator;
use linkstead::crates::node::fetch::Url;
use linkstead::routes::http::{Request, Response};
use linkstead::{Error, code};
use rquickjs::{Ctx, Value};
use serde::Deserialize;

use crate::fault::{Result, misuse};
use crate::fetch::{TIMEOUT, header_texts, response};
use crate::runtime::entry;
use crate::task::{Outcome, outcome};
use crate::values::{is_absent, random_below, text};

const LATENCY_MS_MAX: u64 = 50;
/// Under the fault, one of this many requests fails.
const FAILS_ONE_IN: u64 = 10;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Answer {
    status: u16,
    #[serde(default)]
    headers: BTreeMap<String, String>,
    #[serde(default)]
    body: String,
}

pub(crate) async fn of_script(origin: String, request: &Request<String>) -> Outcome {
    // Sleep: the service's latency, in virtual time.
    tokio::time::sleep(Duration::from_millis(1 + random_below(LATENCY_MS_MAX))).await;
    let fails = simulator().is_some_and(|it| it.step_faults().delays) && random_below(FAILS_ONE_IN) == 0;

    let request = describe(&origin, request);
    outcome(move |ctx| {
        let answer = entry(ctx, "askStandIn", (&*origin, request))?;
        if is_absent(&answer) {
            return Err(unavailable(format!(
                "a simulation has no outside services; add a `standIn` for {origin}"
            ))
            .into());
        }
        if fails {
            return Err(unavailable(format!("the simulated response of {origin} was lost")).into());
        }
        read(ctx, &origin, text(&answer)?.as_bytes())
    })
}

pub(crate) async fn of_test(port: u16, origin: String, request: &Request<String>) -> Outcome {
    let ask = async {
        let test = Url::new(&format!("http://127.0.0.1:{port}"), None).map_err(|error| error.to_string())?;
        let request =
            Request::post("/fetch").body(describe(&origin, request)).map_err(|error| error.to_string())?;
        test.request(&Network::tcp(), request, TIMEOUT, |_| true).await
    };
    let answer = ask.await.map_err(unavailable);
    outcome(move |ctx| read(ctx, &origin, answer?.body()))
}

fn describe(origin: &str, request: &Request<String>) -> String {
    let described = serde_json::json!({
        "url": format!("{origin}{}", request.uri()),
        "method": request.method().as_str(),
        "headers": BTreeMap::from_iter(header_texts(request.headers())),
        "body": request.body(),
    });
    described.to_string()
}

fn read<'js>(ctx: &Ctx<'js>, origin: &str, answer: &[u8]) -> Result<Value<'js>> {
    if answer == br#""unreachable""# {
        return Err(unavailable(format!("the stand-in of {origin} is unreachable")).into());
    }

    let bad =
        |why: &dyn std::fmt::Display| misuse(format_args!("the answer of the stand-in of {origin}: {why}"));
    let Answer { status, headers, body } = serde_json::from_slice(answer).map_err(|error| bad(&error))?;
    if !(200..600).contains(&status) {
        return Err(bad(&"use a status of 200 to 599"));
    }

    let head = headers
        .iter()
        .fold(Response::builder().status(status), |head, (name, value)| head.header(name, value.as_bytes()));
    response(ctx, &head.body(body.into_bytes()).map_err(|error| bad(&error))?)
}

pub(crate) fn unavailable(why: String) -> Error {
    Error::framework(&code::UNAVAILABLE, why)
}
