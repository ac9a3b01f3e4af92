//! The HTTP routes by which the test kit controls a provider. Only `dev --test-kit-port` has them.

use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::prelude::{DbExt, DbTx, Setup};
use linkstead::raw::TestKit;
use linkstead::routes::Router;
use linkstead::routes::extract::Path;
use linkstead::routes::http::StatusCode;
use linkstead::routes::routing::post;
use linkstead::transactions::Durability;
use rquickjs::{Ctx, Value};
use serde::de::DeserializeOwned;

use crate::fault::{Result, exception};
use crate::program::{Program, cause_of};
use crate::provider::Provider;
use crate::runtime::entry;
use crate::transaction::{Call, Sender};
use crate::values::text;

/// The page of a scan.
const ROWS_MAX: usize = 1_000;

pub(crate) fn add_routes(setup: &Setup, provider: &Arc<Provider>) {
    let Some(kit) = setup.test_kit() else { return };

    let provider = provider.clone();
    let controls = kit.clone();
    let control = async move |Path(control): Path<String>, values: String| {
        serve(&provider, &controls, &control, &values).await.map_err(|error| match error {
            Error::Game { .. } => (StatusCode::UNPROCESSABLE_ENTITY, cause_of(error)),
            _ => (StatusCode::BAD_REQUEST, cause_of(error)),
        })
    };
    kit.add_routes(Router::new().route("/dev/test-kit/{control}", post(control)));
}

/// Takes a JSON array of values, and returns one that has the result, if there is any.
async fn serve(provider: &Provider, kit: &TestKit, control: &str, values: &str) -> Result<String, Error> {
    let version = provider.db.transact(|tx| provider.version(tx)).await?;
    match control {
        "call" => transact(provider, |ctx| Ok(entry(ctx, "testCall", (values,))?)).await,
        "table" => {
            let (message, name): (String, String) = parse(values)?;
            Ok(serde_json::json!([find_table(&version.program, &message, &name)?]).to_string())
        }
        "scan" => {
            let (_, name): (String, String) = parse(values)?;
            let table = version.table(&name)?;
            let rows = table.raw.scan(&[], None, ROWS_MAX).await?;
            if rows.len() == ROWS_MAX {
                return Err(exception(format_args!("{name} has {ROWS_MAX} records or more; use `get`")));
            }
            transact(provider, |ctx| Ok(entry(ctx, "testResult", (table.rows(ctx, &rows)?,))?)).await
        }
        "rooms" => Ok(serde_json::json!([crate::rooms::for_test_kit(&version.data)]).to_string()),
        "advance" => {
            let by = parse(values).map(|(millis,)| Duration::from_millis(millis))?;
            kit.advance(by).await.map(|()| "[]".to_owned())
        }
        _ => Err(exception(format_args!("there is no control {control}; run `linkstead test-kit`"))),
    }
}

fn parse<T: DeserializeOwned>(values: &str) -> Result<T, Error> {
    serde_json::from_str(values).map_err(exception)
}

/// It waits for the storage, so that a crash keeps what the test has written.
async fn transact(
    provider: &Provider,
    work: impl for<'js> Fn(&Ctx<'js>) -> Result<Value<'js>>,
) -> Result<String, Error> {
    let attempt = |tx: &mut DbTx| {
        tx.require(Durability::Sync);
        let version = &provider.version(tx)?;
        Call { provider, version, sender: &Sender::default(), key: "the test" }
            .run(tx, |ctx| text(&work(ctx)?))
    };
    provider.db.transact(attempt).await
}

/// An empty `name` matches any table.
fn find_table<'a>(program: &'a Program, message: &str, name: &str) -> Result<&'a str, Error> {
    let of_message = program.manifest.tables.iter().filter(|table| table.message == message);
    let names: Vec<_> = of_message.map(|table| table.name.as_str()).collect();

    match names[..] {
        [] => Err(exception(format_args!("no table has the message {message}"))),
        [only] if name.is_empty() => Ok(only),
        _ => names.iter().copied().find(|it| *it == name).ok_or_else(|| {
            exception(format_args!("name one of the tables of {message}: {}", names.join(", ")))
        }),
    }
}
