//! The driver of the Rust client.

mod seat;
mod world;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, Result, bail};
use client::arena::MatchClient;
use client::{
    Ban, Cause, Client, Credential, Error, Event, FileStorage, Options, Reconnect, Rpc, Subscription,
};
use conformance::game::{Probe, Refusal};
use conformance::hex;
use conformance::items::Item;
use conformance::messages::{Everything, Note};
use conformance::tally::{Tally, Turns, Voice};
use linkstead::arena::Match;
use linkstead::data::GameData;
use parking_lot::Mutex;
use prost::Message;
use tokio::task::JoinHandle;

use crate::seat::Seat;
use crate::world::World;

#[derive(Default)]
struct Driver {
    client: Option<Client>,
    seat: Arc<Mutex<Option<Seat>>>,
    world: World,
    /// By command id, each with the task that prints its values.
    subscriptions: BTreeMap<String, (Subscription<Note>, JoinHandle<()>)>,
    first_retries_max: u32,
    credential: Option<(Credential, FileStorage)>,
    /// The ban that refused the first login.
    ban: Option<Ban>,
}

fn main() -> Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let mut driver = Driver::default();
    for line in std::io::stdin().lines() {
        runtime.block_on(Box::pin(driver.run(&line?.split(' ').collect::<Vec<_>>())))?;
    }
    Ok(())
}

impl Driver {
    async fn run(&mut self, words: &[&str]) -> Result<()> {
        match *words {
            ["connect", ref args @ ..] => self.connect(args).await?,
            ["credential", file, method, name, secret, code] => {
                let credential = Credential::new(text(method)?).with_name(text(name)?);
                let credential = credential.with_secret(text(secret)?).with_code(text(code)?);
                self.credential = Some((credential, FileStorage::new(text(file)?)));
            }
            ["is_new", id] => println!("reply {id} {}", self.client()?.is_new_account()),
            ["request", id, name, timeout, body] => {
                self.request(id, name, Duration::from_millis(timeout.parse()?), body)?;
            }
            ["recode", id, body] => match hex::decode_message::<Everything>(body) {
                Ok(message) => println!("reply {id} {}", hex::encode_message(&message)),
                Err(_) => println!("error {id} decode - 0"),
            },
            ["fields", id, body] => {
                println!("reply {id} {}", hex::decode_message::<Everything>(body)?.fields())
            }
            ["rows", id] => println!("reply {id} {}", rows(self.client()?).await?),
            ["join", id] => self.join(id, Tally::MODULE, 0)?,
            ["join_turns", id, match_id] => self.join(id, Turns::MODULE, match_id.parse()?)?,
            ["join_packets", id, match_id] => self.join(id, Voice::MODULE, match_id.parse()?)?,
            [command @ ("enter" | "resume"), name] => {
                self.world.enter(self.client()?.clone(), text(name)?, command == "resume", self.seat.clone());
            }
            ["leave", id] => self.world.leave(id.to_owned())?,
            ["input" | "predict" | "predicted" | "elapsed" | "sample", ..] => {
                self.seat.lock().as_ref().context("no match is joined")?.run(words)?;
            }
            ["packet", id, ref args @ ..] => {
                let game = self.seat.lock().as_ref().context("no match is joined")?.game.clone();
                let outcome = seat::send_packets(game, args).await?;
                println!("{}", outcome.map_or(format!("error {id} other - 0"), |()| format!("reply {id} -")));
            }
            ["subscribe", id, name, body] => self.subscribe(id, name, body).await?,
            ["current", id, of] => {
                let (subscription, _) = self.subscriptions.get(of).context("no such subscription")?;
                println!("reply {id} {}", hex::encode_message(&subscription.current()?));
            }
            ["unsubscribe", id] => {
                self.subscriptions.remove(id).context("no such subscription")?.1.abort();
                println!("reply {id} -");
            }
            ["retry_first_login"] => self.first_retries_max = 20,
            ["probe"] => self.client()?.probe(),
            ["reconnect"] => _ = self.client()?.reconnect(),
            ["account", id] => println!("reply {id} {}", hex::encode(self.client()?.account())),
            ["ban", id] => println!("reply {id} {}", self.describe_ban()?),
            ["close"] => self.client()?.close().await,
            _ => bail!("unknown command {words:?}"),
        }
        Ok(())
    }

    async fn connect(&mut self, args: &[&str]) -> Result<()> {
        let options = options(args, self.credential.take())?.retry_first_login(self.first_retries_max);
        match Client::connect(options).await {
            Ok(client) => {
                println!("connected");
                tokio::spawn(print_events(client.events()));
                self.client = Some(client);
            }
            Err(error) => {
                self.ban = error.ban();
                match (error.code(), error) {
                    (Some(code), _) => println!("closed code {}", code.name),
                    (None, Error::Refused { name, .. }) => println!("closed game {name}"),
                    (None, Error::NoToken(_)) => println!("closed storage -"),
                    (None, _) => println!("closed lost -"),
                }
            }
        }
        Ok(())
    }

    fn join(&self, id: &str, module: i32, match_id: u64) -> Result<()> {
        let client = self.client()?.clone();
        let seat = self.seat.clone();
        let id = id.to_owned();
        tokio::spawn(async move {
            match MatchClient::join_by_id(&client, module, match_id).await {
                Ok(game) => {
                    *seat.lock() = Some(Seat::new(game));
                    println!("reply {id} -");
                }
                Err(_) => println!("error {id} other - 0"),
            }
        });
        Ok(())
    }

    async fn subscribe(&mut self, id: &str, name: &str, body: &str) -> Result<()> {
        let client = self.client()?.clone();
        let subscribed = match name {
            "purse" => client.subscribe(Probe::PURSE, ()).await,
            _ => client.subscribe(Probe::BOARD, hex::decode_message(body)?).await,
        };
        match subscribed {
            Ok(subscription) => {
                let printer = tokio::spawn(print_values(client, id.to_owned(), subscription.clone()));
                self.subscriptions.insert(id.to_owned(), (subscription, printer));
            }
            Err(error) => println!("error {id} {}", describe(&client, &error)),
        }
        Ok(())
    }

    fn describe_ban(&self) -> Result<String> {
        let Some(ban) = self.ban.clone().or_else(|| self.client.as_ref()?.closed()?.ban()) else {
            return Ok("-".into());
        };
        let until = ban.until.unwrap_or(UNIX_EPOCH).duration_since(UNIX_EPOCH)?;
        Ok(format!("{} {}", until.as_secs(), hex::encode(ban.reason)))
    }

    fn client(&self) -> Result<&Client> {
        self.client.as_ref().context("the client is not connected")
    }

    fn request(&self, id: &str, name: &str, within: Duration, body: &str) -> Result<()> {
        let rpc = match name {
            "echo" => return self.spawn(id, Probe::ECHO, body, Some(within)),
            "add" => return self.spawn(id, Probe::ADD, body, None),
            "plain_add" => return self.spawn(id, Probe::ADD, body, Some(within)),
            "who" => Probe::WHO,
            "sleep" => Probe::SLEEP,
            "fail" => Probe::FAIL,
            "notify" => Probe::NOTIFY,
            "mail" => Probe::MAIL,
            "start" => Probe::START,
            _ => bail!("unknown protocol {name}"),
        };
        self.spawn(id, rpc, body, Some(within))
    }

    /// Without a deadline, it calls `request_once`.
    fn spawn<Q, A>(&self, id: &str, rpc: Rpc<Q, A>, body: &str, within: Option<Duration>) -> Result<()>
    where
        Q: Message + Default + 'static,
        A: Message + Default + 'static,
    {
        let (client, id, request) = (self.client()?.clone(), id.to_owned(), hex::decode_message(body)?);
        tokio::spawn(async move {
            let outcome = match within {
                Some(within) => client.request_within(rpc, request, within).await,
                None => client.request_once(rpc, request).await,
            };
            match outcome {
                Ok(reply) => println!("reply {id} {}", hex::encode_message(&reply)),
                Err(error) => println!("error {id} {}", describe(&client, &error)),
            }
        });
        Ok(())
    }
}

fn text(word: &str) -> Result<String> {
    Ok(String::from_utf8(hex::decode(word)?)?)
}

fn options(args: &[&str], credential: Option<(Credential, FileStorage)>) -> Result<Options> {
    let [url, account, token, resume, reconnect, keep_alive, ca] = *args else {
        bail!("connect has 7 arguments")
    };
    let (scheme, addr) = url.split_once("://").context("the URL has no scheme")?;
    let options = match credential {
        None => Options::new(addr, text(account)?).without_reconnect().token(text(token)?),
        Some((credential, storage)) if credential.method.is_empty() => {
            Options::guest(addr).without_reconnect().storage(storage)
        }
        Some((credential, storage)) => {
            Options::credential(addr, credential).without_reconnect().storage(storage)
        }
    };
    let mut options = options
        .keep_alive(Duration::from_millis(keep_alive.parse()?))
        .on_queued(|queued| println!("queued {}", queued.position));
    if resume == "1" {
        options = options.resumable();
    }
    options.reconnect = (reconnect == "1").then(Reconnect::default);
    match scheme {
        "tcp" => Ok(options),
        "tls" => Ok(options.tls(&std::fs::read_to_string(ca)?, "localhost")?),
        "quic" => Ok(options.tls(&std::fs::read_to_string(ca)?, "localhost")?.quic()?),
        _ => bail!("the Rust client does not support {scheme}"),
    }
}

fn describe(client: &Client, error: &Error) -> String {
    match (error, error.code()) {
        _ if error.is(Refusal::NotAllowed) => "game NOT_ALLOWED 0".into(),
        (Error::Refused { .. }, Some(code)) => {
            format!("code {} {}", code.name, client.retry_after(error).unwrap_or_default().as_millis())
        }
        (Error::Timeout(_), _) => "timeout - 0".into(),
        (Error::Lost(_) | Error::Closed(_), _) => "lost - 0".into(),
        (Error::BadReply { .. }, _) => "decode - 0".into(),
        _ => "other - 0".into(),
    }
}

async fn print_events(events: client::Events) {
    while let Some(event) = events.next().await {
        match event {
            Event::Push(push) => {
                if let Some(Ok(note)) = push.decode::<Note>() {
                    println!("push {}", hex::encode_message(&note));
                }
            }
            Event::Reconnected { .. } | Event::Resumed { .. } => println!("connected"),
            Event::Closed(Cause::BadFrame(_)) => println!("closed protocol -"),
            Event::Closed(Cause::Reported(report)) if report.code().is_none() => {
                println!("closed game {}", report.text)
            }
            Event::Closed(cause) => match cause.code() {
                Some(code) => println!("closed code {}", code.name),
                None => println!("closed lost -"),
            },
            _ => {}
        }
    }
}

async fn print_values(client: Client, id: String, mut subscription: Subscription<Note>) {
    let mut next = subscription.current();
    loop {
        match next {
            Ok(note) => println!("value {id} {}", hex::encode_message(&note)),
            Err(error) => return println!("error {id} {}", describe(&client, &error)),
        }
        next = subscription.changed().await;
    }
}

async fn rows(client: &Client) -> Result<String> {
    let mut items: Vec<Item> = Vec::new();
    for request in client.request(GameData::CURRENT, ()).await?.requests() {
        items.extend(client.request(GameData::FETCH, request).await?.rows()?);
    }
    Ok(items.iter().map(Item::word).collect::<Vec<_>>().join(" "))
}
