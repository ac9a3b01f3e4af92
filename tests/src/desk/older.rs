//! The version before the upgrade.

use linkstead::identifiers::ServerId;
use linkstead::named_services::{Nodes, Service};
use linkstead::{Builder, Cx, Result, Setup};
use serde::{Deserialize, Serialize};

use super::{ask_shop, done, no_thread};
use crate::talk::{self, Call, word};

pub struct Desk;

#[linkstead::module(id = 43, name = "Desk")]
impl Desk {
    #[redirect_to_server(version = 1)]
    async fn quote(&self, _cx: &Cx, _server: ServerId, item: String) -> Result<String> {
        Ok(format!("old {item}"))
    }

    #[redirect_to_server(version = 1)]
    async fn order(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Ok(())
    }

    #[redirect_to_server(version = 1)]
    async fn haggle(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Ok(())
    }
}

/// The service's request.
#[derive(Serialize, Deserialize)]
struct Item {
    item: String,
}

/// The program's provider.
pub fn provider() -> Builder {
    linkstead::provider("game").module(open)
}

fn open(setup: &Setup) -> Result<Desk> {
    let shop = Service::new().method("quote", |asked: Item| async move { Ok(format!("old {}", asked.item)) });
    setup.service("shop", shop)?;
    let (calls, cx, nodes) = (setup.redirect::<Desk>(), setup.cx(), setup.nodes());
    talk::listen(move |words| call(&calls, &cx, &nodes, words)).map_err(no_thread)?;
    Ok(Desk)
}

fn call(calls: &DeskCalls, cx: &Cx, nodes: &Nodes, words: &[&str]) -> Result<Call, String> {
    let (calls, cx) = (calls.clone(), cx.clone());
    let (verb, whom): (String, String) = (word(words, 0)?, word(words, 1)?);
    let item = || word(words, 2);
    if verb == "shop" {
        return Ok(ask_shop(nodes, &whom, Item { item: item()? }));
    }
    let server = ServerId(word(words, 1)?);
    match verb.as_str() {
        "quote" => {
            let item = item()?;
            Ok(Box::pin(async move { calls.quote(&cx, server, item).await }))
        }
        "order" => Ok(Box::pin(async move { done(calls.order(&cx, server).await) })),
        "haggle" => Ok(Box::pin(async move { done(calls.haggle(&cx, server).await) })),
        other => Err(format!("there is no call {other:?}")),
    }
}
