//! Drives the ticks of one match by hand, so that a test decides which input falls into which tick.

use std::sync::Arc;

use prost::Message;
use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::{Applied, Joined};

use super::world::{Player, World};
use crate::Error;
use crate::host::Host;
use crate::running::opening::{self, Opening};
use crate::running::runner::{Runner, Stop};
use crate::running::ticking::Ticking;
use crate::shared::inbox::Inbox;
use crate::storage::records::Head;

pub struct Owner {
    pub host: Host,
    pub runner: Box<Runner>,
    driver: Ticking,
}

fn list(host: &Host, id: u64) -> Arc<Inbox> {
    let inbox = Arc::<Inbox>::default();
    host.0.matches.lock().insert(id, inbox.clone());
    inbox
}

pub async fn head(host: &Host, id: u64) -> Head {
    host.0.store.head(id).await.unwrap().unwrap().head
}

/// Returns the tick, and the bullets left or the rejection.
pub fn shown(applied: Result<Applied, Error>) -> Result<(u64, Result<u32, i32>), Refusal> {
    let Applied { tick, code, reply, .. } = applied.map_err(|error| error.refusal().unwrap())?;
    Ok((tick, if code == 0 { Ok(u32::decode(reply).unwrap()) } else { Err(code) }))
}

impl Owner {
    fn of(host: &Host, opening: Opening) -> Self {
        let Opening::Running(runner) = opening else { panic!("the match is not running") };
        Self { host: host.clone(), driver: Ticking::new(&runner), runner }
    }

    pub async fn start(host: &Host, id: u64) -> Self {
        Self::of(host, Box::pin(opening::start(&host.0, &list(host, id), id)).await)
    }

    pub async fn take_over(host: &Host, id: u64) -> Self {
        let old = host.0.store.head(id).await.unwrap().unwrap();
        Self::of(host, Box::pin(opening::take_over(&host.0, &list(host, id), &old, None)).await)
    }

    pub async fn try_tick(&mut self) -> Result<(), Stop> {
        self.runner.tick(&mut self.driver, Instant::now(), 1).await.map(drop)
    }

    pub async fn tick(&mut self) {
        assert!(self.try_tick().await.is_ok(), "the match has stopped");
    }

    /// Runs a request that takes one tick.
    pub async fn during_tick<T>(&mut self, request: impl Future<Output = T>) -> T {
        tokio::join!(biased; request, self.tick()).0
    }

    pub async fn join(&mut self, player: &mut Player) -> Result<Joined, Refusal> {
        let host = self.host.clone();
        let joined =
            self.during_tick(host.join(&player.connection, player.account, player.join.clone())).await;
        joined.inspect(|joined| player.session = joined.session).map_err(|error| error.refusal().unwrap())
    }

    /// Starts a match and joins `ann` in tick 1.
    pub async fn with_ann(world: &World, host: &Host, id: u64) -> (Self, Player) {
        let mut owner = Self::start(host, id).await;
        let mut ann = world.player(host, "ann", id).await;
        owner.join(&mut ann).await.unwrap();
        (owner, ann)
    }

    pub fn submit(
        &self,
        player: &Player,
        sequence: u64,
        action: u32,
    ) -> impl Future<Output = Result<Applied, Error>> + use<> {
        self.host.input(&player.connection, player.input(sequence, action))
    }

    /// Runs a tick with one input.
    pub async fn play(
        &mut self,
        player: &Player,
        sequence: u64,
        action: u32,
    ) -> Result<(u64, Result<u32, i32>), Refusal> {
        let applied = self.submit(player, sequence, action);
        shown(self.during_tick(applied).await)
    }

    /// Runs a tick with one input that the rules must accept.
    pub async fn accept(&mut self, player: &Player, sequence: u64, action: u32) {
        self.play(player, sequence, action).await.unwrap().1.unwrap();
    }
}
