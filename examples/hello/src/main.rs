//! The smallest game: one request and one response. `dev` runs it with a cluster of its own.
//!
//! ```text
//! cargo run -p hello -- dev
//! cargo run -p hello -- dev --bots 20 --seconds 5
//! cargo run -p hello -- --set provider.server_id=2
//! cargo run -p hello -- protocols
//! ```

use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::prelude::*;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Greet {
    #[prost(string, tag = "1")]
    pub name: String,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Greeting {
    #[prost(string, tag = "1")]
    pub text: String,
}

#[derive(ErrorCode)]
pub enum Refusal {
    /// A greeting needs a name.
    NoName = 1,
}

pub struct Hello;

#[module(id = 7, choice = "hash_account", errors(Refusal))]
impl Hello {
    /// A client sends `Hello::GREET` and receives a greeting, or `NO_NAME`.
    #[handler]
    async fn greet(&self, cx: &Cx, request: Greet) -> Result<Greeting> {
        if request.name.is_empty() {
            return Err(Refusal::NoName.into());
        }
        Ok(Greeting { text: format!("Hello, {}! You are {} here.", request.name, cx.account()) })
    }
}

/// A bot that checks its greeting.
struct Visitor;

impl Scenario for Visitor {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let greeting = bot.request(Hello::GREET, Greet { name: "Ann".into() }).await?;
        bot.think().await;
        bot.check(greeting.text.contains(bot.account()), "the greeting names the account")
    }
}

fn provider() -> Builder {
    linkstead::provider("hello").module(|_| Ok(Hello)).bots(|| Visitor)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    linkstead::run(provider).await
}
