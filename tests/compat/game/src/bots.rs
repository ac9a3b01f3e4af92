//! The game's client and its load test.

use std::time::Duration;

use client::bots::{Bot, Failure, Plan, Scenario, Summary};
use client::{Cause, Client, Error, Event, Options, Reconnect, Report, Token};

use crate::lobby::Lobby;
use crate::messages::{Chat, Number, Transfer};

pub fn options(addr: &str, account: &str) -> Options {
    let second = Duration::from_secs(1);
    Options {
        addrs: vec![addr.to_owned()],
        account: account.to_owned(),
        token: Token::from("guest"),
        app_version: "1.0.0.0".to_owned(),
        queue_token: base::Secret::default(),
        connect_timeout: second,
        deadline: second,
        in_flight_max: 16,
        events_max: 64,
        payload_bytes_max: 65_536,
        outbox_bytes_max: 1 << 20,
        handshake: true,
        reconnect: Some(Reconnect { first_wait: second, wait_max: second, tries_max: 3 }),
        tls: None,
    }
}

/// Sends a request and a notification, and returns the first event as text.
pub async fn play(addr: &str) -> Result<String, Error> {
    let client = Client::connect(Options::new(addr, "alice").token("guest")).await?;
    let rank: wire::Rpc<Number, Number> = Lobby::RANK;
    client.request(rank, Number::default()).await?;
    client.notify(Lobby::CHAT, Chat { text: "hello".to_owned() })?;
    let text = match client.events().next().await {
        Some(Event::Push(push)) => format!("{:?}", push.decode::<Chat>()),
        Some(Event::Report(Report { from, number, text })) => format!("{from} {number} {text}"),
        Some(Event::Reconnected { addr, tries }) => format!("{addr} {tries}"),
        Some(Event::Lost(cause) | Event::Closed(cause)) => cause.to_string(),
        _ => String::new(),
    };
    client.close().await;
    Ok(text)
}

pub fn should_retry(error: &Error) -> bool {
    match error {
        Error::Refused { code, name: _ } => *code == client::code::NO_ROOM.result(),
        Error::Closed(cause) | Error::Lost(cause) => match cause {
            Cause::ByServer | Cause::Silent(_) | Cause::Broken(_) => true,
            Cause::ByUs | Cause::Reported(_) | Cause::BadFrame(_) => false,
        },
        Error::Unreachable { addr: _, reason: _ }
        | Error::ConnectTimeout { addr: _, within: _ }
        | Error::Reconnecting
        | Error::Timeout(_)
        | Error::Busy { waiting: _ } => true,
        Error::BadOptions(_)
        | Error::Unproven { addr: _, reason: _ }
        | Error::NotLinkd { addr: _, reason: _ }
        | Error::NoToken(_)
        | Error::TooLarge { bytes: _, bytes_max: _ }
        | Error::BadReply { name: _, reason: _ } => false,
    }
}

struct Trader;

impl Scenario for Trader {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let transfer = Transfer { request: bot.round, to: bot.account_of(0), coins: bot.random.below(10) };
        let receipt = bot.request_patiently(Lobby::TRANSFER, transfer, 3).await?;
        bot.check(receipt.value > 0, "receipt IDs start at 1")?;
        bot.push::<Chat>(Duration::from_secs(1)).await?;
        bot.think().await;
        Ok(())
    }
}

pub async fn load_test(addr: &str) -> Summary {
    client::bots::run(Trader, Plan { bots: 10, seconds: 1, ..Plan::new(addr) }).await
}
