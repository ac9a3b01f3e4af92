//! Tests of zones on the paused clock, and a client for them. A provider without capacity serves its requests.

mod counters;
mod crossings;
mod dates;
mod failures;
mod game;
mod lifetime;
mod payments;
mod refused_events;

use std::time::Duration;

use prost::Message;
use serde_json::Value;
use tables::Table;
use tokio::time::timeout;
use wire::arena::message::{Input, Join};
use wire::arena::zone::{Enter, Exit, ZoneTicket};

use super::world::{World, eventually};
use crate::host::{Connection, Host, MatchType};
use crate::{Config, Error, Refusal, Zones};
use game::{HookRuns, Room};

const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(1);

struct Land {
    world: World,
    router: Host,
    zones: Zones<Room>,
    runs: Table<String, HookRuns>,
}

impl Land {
    /// Starts the host `a`.
    fn new() -> Self {
        Self::with(World::new(|_| {}))
    }

    fn with(world: World) -> Self {
        let runs = world.db.table().unwrap();
        let router = start::<1>(&world, &runs, "router", 0);
        let land = Self { zones: router.zones_of().unwrap(), router, world, runs };
        land.start::<1>("a");
        land
    }

    fn start<const BUILD: u8>(&self, name: &str) -> Host {
        start::<BUILD>(&self.world, &self.runs, name, Config::default().capacity)
    }

    async fn enter(&self, account: &'static str, zone: &str) -> Visitor<'_> {
        self.log_in(account, zone, false).await.unwrap()
    }

    async fn log_in(&self, account: &'static str, zone: &str, resume: bool) -> Result<Visitor<'_>, Error> {
        let connection = self.world.connection();
        let mut enter = Enter::default();
        enter.zone = zone.to_owned();
        enter.resume = resume;
        enter.client = connection.sid.0;

        let mut visitor =
            Visitor { land: self, account, connection, enter, ticket: Default::default(), sent: 0 };
        visitor.try_follow().await.map(|()| visitor)
    }

    async fn message(&self, zone: &str, text: &str) -> Result<(), Error> {
        self.world.run(|tx| self.zones.message(tx, zone, &text.to_owned())).await
    }

    async fn hook_runs(&self, key: &str) -> String {
        self.world
            .db
            .run(|tx| self.runs.get(tx, &key.to_owned()))
            .await
            .unwrap()
            .unwrap_or_default()
            .lines
            .join(", ")
    }

    async fn until_runs(&self, key: &str, lines: &str) {
        let equal = eventually(async || (self.hook_runs(key).await == lines).then_some(()));
        if timeout(Duration::from_secs(20), equal).await.is_err() {
            assert_eq!(self.hook_runs(key).await, lines);
        }
    }

    async fn until(&self, zone: &str, field: &str, value: impl Into<Value>) -> Value {
        let value = value.into();
        eventually(async || Some(self.router.zone(zone).await.unwrap()).filter(|row| row[field] == value))
            .await
    }

    async fn check(&self) {
        eventually(async || (self.router.check_zones().await == Ok(None)).then_some(())).await;
    }
}

fn start<const BUILD: u8>(world: &World, runs: &Table<String, HookRuns>, name: &str, capacity: u32) -> Host {
    let host = world.host_with(name, |game, resources| {
        *game = MatchType::of_zone::<Room<BUILD>>();
        resources.config.capacity = capacity;
    });
    host.set_zone_hooks(game::hooks(runs)).unwrap();
    host.start();
    host
}

/// Repeats a request as a client does.
async fn repeat<T>(mut request: impl AsyncFnMut() -> Result<T, Error>) -> Result<T, Error> {
    let is_final = |result: &Result<T, Error>| {
        !matches!(result, Err(Error::Refused(Refusal::Recovering | Refusal::NotJoined, _)))
    };
    eventually(async || timeout(ATTEMPT_TIMEOUT, request()).await.ok().filter(is_final)).await
}

#[derive(Clone)]
struct Visitor<'a> {
    land: &'a Land,
    account: &'static str,
    connection: Connection,
    enter: Enter,
    ticket: ZoneTicket,
    sent: u64,
}

impl Visitor<'_> {
    async fn try_follow(&mut self) -> Result<(), Error> {
        self.sent = 0;
        loop {
            self.enter.after = self.ticket.session;
            self.ticket = repeat(async || self.land.router.enter(self.account, &self.enter).await).await?;
            if self.ticket.match_id == 0 {
                return Ok(());
            }
            match repeat(async || self.join().await).await {
                Err(Error::Refused(Refusal::Ended, _)) => {}
                joined => return joined.map(drop),
            }
        }
    }

    /// Returns the next zone, and the reason if there is one.
    async fn follow(&mut self) -> [&str; 2] {
        self.try_follow().await.unwrap();
        [&self.ticket.zone, &self.ticket.reason]
    }

    /// Returns the zone's host.
    async fn join(&self) -> Result<Host, Error> {
        let join = Join {
            match_id: self.ticket.match_id,
            token: self.ticket.token.clone(),
            client: self.enter.client,
        };
        self.land.router.join(&self.connection, self.account, join).await?;

        let network = &self.land.world.network;
        let node = network.routes.lock()[&self.connection].clone();
        Ok(network.hosts.lock().get(&node).cloned().ok_or(Refusal::Recovering)?)
    }

    fn input(&self, sequence: u64, command: &str) -> Input {
        let ZoneTicket { match_id, session, .. } = self.ticket;
        Input {
            match_id,
            session,
            sequence,
            body: command.to_owned().encode_to_vec().into(),
            ..Input::default()
        }
    }

    async fn try_send(&mut self, command: &str) -> Result<String, Error> {
        self.sent += 1;
        let send = async || self.join().await?.input(&self.connection, self.input(self.sent, command)).await;
        Ok(String::decode(repeat(send).await?.reply).unwrap())
    }

    async fn send(&mut self, command: &str) -> String {
        self.try_send(command).await.unwrap()
    }

    async fn go(&mut self, zone: &str) -> [&str; 2] {
        if let Err(error) = self.try_send(&format!("go {zone}")).await {
            assert_eq!(error.refusal(), Some(Refusal::Ended));
            assert_eq!(self.processed().await, self.sent);
        }
        self.follow().await
    }

    /// Returns the number of applied inputs of a visit that has ended.
    async fn processed(&self) -> u64 {
        let result = self.land.router.result(self.account, self.ticket.match_id).await.unwrap();
        assert_eq!(result.players[0].session, self.ticket.session);
        result.players[0].processed
    }

    async fn leave(&self) {
        let mut exit = Exit::default();
        exit.client = self.enter.client;
        repeat(async || self.land.router.exit(&self.connection, self.account, &exit).await).await.unwrap();
    }
}
