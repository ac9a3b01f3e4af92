//! The requests of clients and of other hosts. A request for a match that runs elsewhere goes to the owner in its head.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use net::InOrder;
use prost::Message;
use tables::Tx;
use tokio::sync::oneshot;
use tokio::time::Instant;
use wire::arena::Refusal;
use wire::arena::message::{Ack, Applied, Input, Join, Joined, Leave, MatchResult, Ticket};
use wire::arena::packets::Batch;
use wire::arena::timed::{PacketJoin, PacketJoined, TimedInput};

use super::{Connection, Host, PeerReply, PeerRequest, Shared};
use crate::allocation::seats::TicketLives;
use crate::config::duration;
use crate::environment::PeerAction;
use crate::error::Error;
use crate::shared::inbox::{Applicant, Command, Inbox, InputReply, Responder, received};
use crate::storage::records::{Admission, SeatSpec, Spec};
use crate::storage::{Part, StoredHead};
use crate::ticket::{SPECTATOR, TicketKey};
use crate::view::Viewer;

/// Above the length of any valid token.
const TOKEN_BYTES_MAX: usize = 256;
/// How long a join waits for its player's arrival to reach a zone's owner.
const ARRIVAL_WAIT: Duration = Duration::from_millis(500);

impl Host {
    /// Issues a ticket for a match, or for the account's current one if `match_id` is 0.
    pub async fn ticket(&self, account: &str, match_id: u64) -> Result<Ticket, Error> {
        self.0.db().run(|tx| self.0.ticket(tx, (match_id, account), false)).await
    }

    /// Issues a ticket for the match that the account has been waiting for, and never for an older one.
    pub async fn awaited_ticket(&self, account: &str) -> Result<Ticket, Error> {
        let issue = |tx: &mut Tx| {
            let player = self.0.allocator.player(tx, account)?;
            if player.party == 0 && player.latest_outcome().is_none() {
                return Err(Refusal::NoMatch.into());
            }

            self.0.ticket(tx, (0, account), false)
        };
        self.0.db().run(issue).await
    }

    /// Admits a connection at the match's owner.
    pub async fn join(&self, connection: &Connection, account: &str, join: Join) -> Result<Joined, Error> {
        Ok(self.packet_join(connection, account, join.into()).await?.joined)
    }

    /// Like [`join`](Self::join), for a client that may accept packets.
    pub async fn packet_join(
        &self,
        connection: &Connection,
        account: &str,
        join: PacketJoin,
    ) -> Result<PacketJoined, Error> {
        let accepts_packets = join.accepts_packets != 0;
        let join = join.join;
        if join.token.len() > TOKEN_BYTES_MAX || join.client == 0 {
            return Err(Refusal::TicketInvalid.into());
        }
        let admission = connection.admission(account.to_owned(), 0, join.client).encode_to_vec();
        let action = PeerAction::Join { admission, token: join.token.to_vec(), accepts_packets };
        let joined = self.0.route(join.match_id, action).await;
        if self.0.game.is_zone()
            && let Err(Error::Refused(Refusal::Ended | Refusal::NoMatch | Refusal::Recovering, _)) = joined
        {
            return Err(Box::pin(self.0.refusal_in_zone(account, &join.token)).await.into());
        }

        // The client retries this code. If the owner is dead, a successor follows.
        let joined = joined.map_err(|error| match error {
            Error::Unavailable(why) => Error::Refused(Refusal::Recovering, why),
            other => other,
        })?;
        PacketJoined::decode(&joined[..]).map_err(|error| Error::Unavailable(error.to_string()))
    }

    /// Queues an input at once. The future completes when the input's tick is durable.
    pub fn input(
        &self,
        connection: &Connection,
        input: Input,
    ) -> impl Future<Output = Result<Applied, Error>> + use<> {
        self.timed_input(connection, input.into())
    }

    /// Like [`input`](Self::input), with the tick that the player saw.
    pub fn timed_input(
        &self,
        connection: &Connection,
        input: TimedInput,
    ) -> impl Future<Output = Result<Applied, Error>> + use<> {
        let (sender, applied) = oneshot::channel();
        // The client may be gone.
        self.submit(connection, input, Box::new(|result| drop(sender.send(result.map_err(Error::from)))));
        received(applied)
    }

    /// Like [`timed_input`](Self::timed_input), without a future. The tick calls `respond`, unless the input is refused
    /// at once.
    pub fn submit(&self, connection: &Connection, input: TimedInput, respond: Responder) {
        let reply = InputReply::new(respond);
        let Some(inbox) = self.0.inbox(input.input.match_id) else {
            return reply.send(Err(Refusal::NotJoined));
        };

        if let Err((reply, refusal)) = inbox.input(connection, input, reply) {
            self.0.stats.full_queues.increment((refusal == Refusal::QueueFull).into());
            reply.send(Err(refusal));
        }
    }

    /// Notes the state that a client has decoded. A client that has not joined gets no states, and joins again.
    pub fn acknowledge(&self, connection: &Connection, ack: &Ack) {
        if let Some(inbox) = self.0.inbox(ack.match_id)
            && let Ok(member) = inbox.member(connection)
        {
            inbox.acknowledge(Instant::now(), &member, ack);
        }
    }

    /// Forwards a client's packets on this thread.
    pub fn forward(&self, connection: &Connection, batch: Batch) {
        let Shared { env, stats, .. } = &*self.0;
        let joined =
            self.0.inbox(batch.match_id).and_then(|inbox| Some((inbox.member(connection).ok()?, inbox)));
        let Some((member, inbox)) = joined else {
            return stats.dropped_packets("not_joined", batch.packets.len());
        };

        let now = Instant::now();
        inbox.with_packets(|packets| {
            let was_active = packets.is_active(now);
            packets.forward(now, &member, batch, &**env, stats);
            // The match now watches the senders.
            if !was_active && packets.is_active(now) {
                inbox.changed.notify_one();
            }
        });
    }

    /// Removes a connection from a match, and frees its player for another.
    pub async fn leave(&self, connection: &Connection, leave: &Leave) -> Result<(), Error> {
        let inbox = self.0.inbox(leave.match_id).ok_or(Refusal::NotJoined)?;
        let member = inbox.member(connection)?;
        if member.session != leave.session {
            return Err(Refusal::SessionClosed.into());
        }
        inbox.command(|reply| Command::Leave(member, reply)).await
    }

    /// Reports a connection that has closed.
    pub fn disconnected(&self, connection: &Connection) {
        for inbox in self.0.joins.matches_of(connection).into_iter().filter_map(|id| self.0.inbox(id)) {
            if let Ok(member) = inbox.member(connection) {
                member.is_closed.store(true, Ordering::Relaxed);
                inbox.changed.notify_one();
            }
        }
    }

    /// Returns a result to one of its players, or to any account if the match is public.
    pub async fn result(&self, account: &str, match_id: u64) -> Result<MatchResult, Error> {
        if self.0.game.is_zone() {
            return Box::pin(self.0.zone_result(account, match_id)).await;
        }

        let stored = self.0.store.result(match_id).await?;
        let stored =
            stored.filter(|it| it.public || it.result.players.iter().any(|player| player.account == account));
        Ok(stored.ok_or(Refusal::NoResult)?.result)
    }

    /// Serves another host's request.
    pub async fn serve(&self, PeerRequest { match_id, action, trial }: PeerRequest) -> PeerReply {
        let served = match action {
            PeerAction::Prepare => match trial {
                Some(head) => self.0.restore_on_trial(match_id, &head).await.map(|()| Vec::new()),
                None => self.0.prepare().map(|()| Vec::new()),
            },
            PeerAction::Adopt => self.0.adopt_if_free(match_id).await.map(|epoch| epoch.encode_to_vec()),
            action => match self.0.inbox(match_id) {
                Some(inbox) => self.0.perform(match_id, &inbox, action).await,
                None => Err(Refusal::Recovering.into()),
            },
        };
        served.map_err(|error| match error {
            Error::Refused(refusal, details) => (refusal as i32, details),
            other => (0, other.to_string()),
        })
    }
}

impl Shared {
    pub fn ticket(&self, tx: &mut Tx, request: (u64, &str), may_watch: bool) -> Result<Ticket, Error> {
        let player = duration(self.config.ticket_life);
        self.allocator.ticket(
            tx,
            request,
            may_watch,
            TicketLives {
                player,
                spectator: self.allocator.limits().game.duration_max.saturating_add(player),
            },
        )
    }

    /// Sends an external event to a match's owner.
    pub async fn send_external(self: &Arc<Self>, match_id: u64, id: u64, body: Vec<u8>) -> Result<(), Error> {
        let Err(error) = self.route(match_id, PeerAction::External { id, body }).await else { return Ok(()) };

        // The reply to an earlier attempt may have been lost.
        let has_ended = error.refusal() == Some(Refusal::Ended);
        if has_ended && self.store.result(match_id).await?.is_some_and(|it| it.externals.contains(&id)) {
            return Ok(());
        }
        Err(error)
    }

    pub(super) async fn route(self: &Arc<Self>, id: u64, action: PeerAction) -> Result<Vec<u8>, Error> {
        if let Some(inbox) = self.inbox(id) {
            return self.perform(id, &inbox, action).await;
        }
        let Some(stored) = self.store.find_head(id).await? else {
            return Err(if self.store.result(id).await?.is_some() {
                Refusal::Ended
            } else {
                Refusal::NoMatch
            }
            .into());
        };
        let node = match &stored.head {
            head if head.ended => return Err(Refusal::Ended.into()),
            head if stored.is_unloaded
                || self.store.unloads && head.released && head.successor.is_empty() =>
            {
                Box::pin(self.wake_for(&stored, &action)).await?
            }
            head if head.released || head.node.is_empty() => return Err(Refusal::Recovering.into()),
            head => head.node.clone(),
        };
        match node == self.node.as_str() {
            true => self.perform(id, &*self.inbox(id).ok_or(Refusal::Recovering)?, action).await,
            false => self.call(&node, id, action).await,
        }
    }

    async fn wake_for(self: &Arc<Self>, stored: &StoredHead, action: &PeerAction) -> Result<String, Error> {
        // Only its mail wakes a zone for a player.
        if self.game.is_zone() && stored.is_unloaded && matches!(action, PeerAction::Join { .. }) {
            return Err(Refusal::Recovering.into());
        }

        // Otherwise any client could fill the hosts with other players' matches.
        if let PeerAction::Join { admission, token, .. } = action
            && let Ok(spec) = self.store.part::<Spec>(stored.id, Part::Spec).await
        {
            let account = Admission::decode(&admission[..]).unwrap_or_default().account;
            TicketKey::new(&spec.secret).verify(token, &account).ok_or(Refusal::TicketInvalid)?;
        }
        self.wake(stored).await.map_err(|error| Error::Refused(Refusal::Recovering, error.to_string()))
    }

    async fn admit(
        &self,
        id: u64,
        inbox: &Inbox,
        admission: Admission,
        token: &[u8],
        accepts_packets: bool,
    ) -> Result<PacketJoined, Error> {
        let opened = inbox.opened()?;
        let connection = Connection::of(&admission).ok_or(Refusal::TicketInvalid)?;
        let Admission { account, client, .. } = admission;
        let claims = opened.key.verify(token, &account);
        let claims = claims.filter(|it| (it.match_id, it.generation) == (id, opened.generation));
        let claims = claims.ok_or(Refusal::TicketInvalid)?;
        let is_expired = self.now_ms() > claims.expires_ms;
        let mut late_seat = None;
        // Only then, because the records may be unavailable after a takeover.
        if self.game.is_zone() && claims.seat > opened.received {
            // The arrival and the join then share a tick. Otherwise the client repeats the join.
            let mut record = inbox.zone.subscribe();
            let arrival = record.wait_for(|zone| zone.sent >= claims.seat).in_order();
            drop(tokio::time::timeout(ARRIVAL_WAIT, arrival).await);
        } else if !self.game.is_zone()
            && claims.seat != SPECTATOR
            && !opened.accounts.lock().contains(&account)
        {
            let record = Box::pin(self.db().run(|tx| self.allocator.existing(tx, id))).await?;
            let seat =
                record.seats().iter().find(|seat| seat.account == account).ok_or(Refusal::SessionClosed)?;
            late_seat =
                Some(SeatSpec { choice: seat.payload_bytes().to_vec(), payload: None, ..seat.clone() });
        }
        let applicant = Applicant {
            connection: connection.clone(),
            account: account.clone(),
            client,
            claims,
            is_expired,
            accepts_packets,
            late_seat,
        };
        let joined = inbox.command(|reply| Command::Join(applicant, reply)).await?;
        if !joined.spectator && !self.game.is_zone() {
            opened.accounts.lock().insert(account);
        }
        self.env.bind(vec![connection]).await.map_err(Error::Unavailable)?;

        let mut joined = PacketJoined::from(joined);
        joined.packet_bytes_per_second = inbox.with_packets(|it| it.bytes_per_second.into()).unwrap_or(0);
        Ok(joined)
    }

    /// Performs an action on a match of this host.
    async fn perform(&self, id: u64, inbox: &Inbox, action: PeerAction) -> Result<Vec<u8>, Error> {
        inbox.opened()?;
        match action {
            PeerAction::Join { admission, token, accepts_packets } => {
                let admission = Admission::decode(&admission[..]).unwrap_or_default();
                Ok(self.admit(id, inbox, admission, &token, accepts_packets).await?.encode_to_vec())
            }
            PeerAction::Visits => {
                Ok(serde_json::json!(inbox.command(Command::Visits).await?).to_string().into())
            }
            PeerAction::Cancel => inbox.command(Command::Cancel).await.map(|()| Vec::new()),
            PeerAction::End => inbox.command(Command::End).await.map(|()| Vec::new()),
            PeerAction::Inspect { seat } => {
                let viewer = seat.map_or(Viewer::Spectator, Viewer::Seat);
                Ok(inbox.command(|reply| Command::Inspect(viewer, reply)).await?.encode_to_vec())
            }
            PeerAction::External { id, body } => {
                inbox.command(|reply| Command::External(id, body.into(), reply)).await.map(|()| Vec::new())
            }
            PeerAction::HandOver { successor } => {
                Ok(self.hand_over(id, inbox, &successor).await?.encode_to_vec())
            }
            PeerAction::Prepare | PeerAction::Adopt => Err(Refusal::RequestInvalid.into()),
        }
    }
}
