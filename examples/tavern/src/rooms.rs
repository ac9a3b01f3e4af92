//! Module `Rooms`. Every request is routed by its room name, so a room is hosted on one provider regardless
//! of its guests' gateways. The module is dynamic: entering a room does not bind a session to that provider.

use linkstead::prelude::*;
use parking_lot::Mutex;

use crate::codes::{self, Refusal};
use crate::hall::{Departure, Hall};
use crate::messages::{Enter, Entered, Heard, Joined, Leave, Left, Members, Said, Say, Who};
use crate::seats::Seats;

/// The rooms: in records if the tavern has sessions, and otherwise in this provider's memory.
#[derive(Debug, Default)]
pub struct Rooms {
    hall: Mutex<Hall<LinkRef>>,
    seats: Option<Seats>,
}

impl Rooms {
    pub(crate) fn new(setup: &Setup) -> Result<Self> {
        Ok(Self { seats: setup.has_sessions().then(|| Seats::new(setup)).transpose()?, ..Self::default() })
    }
}

/// The hall's pushes are queued under its lock. Queuing never blocks, and all members of a room see the same order.
#[module(id = 2, dynamic, choice = "hash_account", pushes(Said, Joined, Left), errors(Refusal))]
impl Rooms {
    /// Entering a room again is not an error. From another session, it moves the member to that session.
    #[handler(route_by = "room")]
    async fn enter(&self, cx: &Cx, request: Enter) -> Result<Entered> {
        if let Some(seats) = &self.seats {
            return Ok(Entered { members: seats.enter(cx, &request.room).await? });
        }
        let account = cx.account().as_str();
        let mut hall = self.hall.lock();
        let entry = hall.join(&request.room, account, &cx.link())?;
        cx.push_all(&entry.told, &Joined { room: request.room, account: account.to_owned() });
        Ok(Entered { members: entry.members })
    }

    #[handler(route_by = "room")]
    async fn leave(&self, cx: &Cx, request: Leave) -> Result<()> {
        if let Some(seats) = &self.seats {
            return seats.leave(cx, &request.room).await;
        }
        let mut hall = self.hall.lock();
        let left = hall.depart(&request.room, cx.account().as_str(), &cx.link())?;
        notify_departure(cx, left);
        Ok(())
    }

    /// Chat messages may be shed when the provider is overloaded.
    #[handler(route_by = "room", level = "sheddable")]
    async fn say(&self, cx: &Cx, request: Say) -> Result<Heard> {
        codes::validate_text(&request.text)?;
        let from = cx.account().as_str();
        let said = Said { room: request.room, from: from.to_owned(), text: request.text };
        if let Some(seats) = &self.seats {
            return Ok(Heard { by: seats.say(cx, &said).await? as u32 });
        }
        let hall = self.hall.lock();
        let audience = hall.recipients(&said.room, from, &cx.link())?;
        Ok(Heard { by: cx.push_all(&audience, &said) as u32 })
    }

    /// Lists the members. The caller need not be one.
    #[handler(route_by = "room", level = "sheddable")]
    async fn who(&self, _cx: &Cx, request: Who) -> Result<Members> {
        if let Some(seats) = &self.seats {
            return Ok(Members { members: seats.who(&request.room).await? });
        }
        Ok(Members { members: self.hall.lock().who(&request.room) })
    }

    /// Removes a disconnected guest from every room of the hall.
    #[on_broken]
    async fn disconnected(&self, cx: &Cx) {
        let mut hall = self.hall.lock();
        for left in hall.broken(cx.account().as_str(), &cx.link()) {
            notify_departure(cx, left);
        }
    }
}

fn notify_departure(cx: &Cx, left: Departure<LinkRef>) {
    let Departure { room, account, told } = left;
    cx.push_all(&told, &Left { room, account });
}
