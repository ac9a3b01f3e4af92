//! The version after the upgrade.

use linkstead::identifiers::ServerId;
use linkstead::named_services::{Nodes, Service};
use linkstead::{Builder, Cx, Result, Setup};
use serde::{Deserialize, Serialize};

use super::{ask_shop, done, no_thread};
use crate::talk::{self, Call, word};

pub struct Desk;

#[linkstead::module(id = 43, name = "Desk")]
impl Desk {
    #[redirect_to_server(version = 2, version_min = 1)]
    async fn quote(
        &self,
        _cx: &Cx,
        _server: ServerId,
        item: String,
        #[default] pieces: u32,
    ) -> Result<String> {
        Ok(format!("new {item} x{pieces}"))
    }

    #[redirect_to_server(version = 2)]
    async fn order(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Ok(())
    }

    #[redirect_to_server(version = 2)]
    async fn refund(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Ok(())
    }
}

/// The service's request.
#[derive(Serialize, Deserialize)]
struct Item {
    item: String,
    #[serde(default)]
    pieces: u32,
}

/// The program's provider.
pub fn provider() -> Builder {
    linkstead::provider("game").module(open)
}

fn open(setup: &Setup) -> Result<Desk> {
    let shop = Service::new()
        .method("quote", |asked: Item| async move { Ok(format!("new {} x{}", asked.item, asked.pieces)) });
    setup.service("shop", shop)?;
    let (calls, cx, nodes) = (setup.redirect::<Desk>(), setup.cx(), setup.nodes());
    talk::listen(move |words| call(&calls, &cx, &nodes, words)).map_err(no_thread)?;
    Ok(Desk)
}

fn call(calls: &DeskCalls, cx: &Cx, nodes: &Nodes, words: &[&str]) -> Result<Call, String> {
    let (calls, cx) = (calls.clone(), cx.clone());
    let (verb, whom): (String, String) = (word(words, 0)?, word(words, 1)?);
    let item = || Ok::<_, String>((word(words, 2)?, word(words, 3)?));
    if verb == "shop" {
        let (item, pieces) = item()?;
        return Ok(ask_shop(nodes, &whom, Item { item, pieces }));
    }
    let server = ServerId(word(words, 1)?);
    match verb.as_str() {
        "quote" => {
            let (item, pieces) = item()?;
            Ok(Box::pin(async move { calls.quote(&cx, server, item, pieces).await }))
        }
        "order" => Ok(Box::pin(async move { done(calls.order(&cx, server).await) })),
        "refund" => Ok(Box::pin(async move { done(calls.refund(&cx, server).await) })),
        other => Err(format!("there is no call {other:?}")),
    }
}
