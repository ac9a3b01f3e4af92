//! The commands and events of a zone client. Each visit becomes the driver's seat.

use std::convert::Infallible;
use std::sync::Arc;

use anyhow::{Context, Result};
use client::arena::{MatchClient, MatchError, ZoneClient};
use client::{Client, ErrorCode};
use conformance::hex;
use conformance::room::Room;
use linkstead::arena::Match;
use parking_lot::Mutex;

use crate::seat::Seat;

#[derive(Clone, Default)]
pub(crate) struct World(Arc<Mutex<Option<Arc<ZoneClient>>>>);

impl World {
    pub fn enter(&self, client: Client, name: String, resume: bool, seat: Arc<Mutex<Option<Seat>>>) {
        let world = self.clone();
        tokio::spawn(async move {
            let Err(end) = world.follow(&client, &name, resume, &seat).await;
            match end {
                MatchError::NoZone(reason) => println!("zone_ended NO_ZONE {}", hex::encode(reason)),
                MatchError::Refused(refusal) => println!("zone_ended {} -", refusal.describe().name),
                MatchError::Left => println!("zone_ended LEFT -"),
                other => println!("zone_ended {other}"),
            }
        });
    }

    pub fn leave(&self, id: String) -> Result<()> {
        let world = self.0.lock().clone().context("no zone is entered")?;
        tokio::spawn(async move {
            match world.leave().await {
                Ok(()) => println!("reply {id} -"),
                Err(_) => println!("error {id} other - 0"),
            }
        });
        Ok(())
    }

    async fn follow(
        &self,
        client: &Client,
        name: &str,
        resume: bool,
        seat: &Mutex<Option<Seat>>,
    ) -> Result<Infallible, MatchError> {
        let world = Arc::new(if resume {
            ZoneClient::resume(client, Room::MODULE, name).await?
        } else {
            ZoneClient::enter(client, Room::MODULE, name).await?
        });
        *self.0.lock() = Some(world.clone());

        let mut visit = world.visit();
        loop {
            *seat.lock() = Some(Seat::new(MatchClient::clone(&visit)));
            println!("visit {} {}", hex::encode(visit.zone()), hex::encode(visit.reason()));
            visit = world.next_visit().await?;
        }
    }
}
