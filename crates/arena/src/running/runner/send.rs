//! Sends a match's replies and states. The core decides when they may leave.

use std::sync::Arc;

use base::TypeId;
use tokio::time::Instant;
use wire::arena::message::{Applied, Joined, State};
use wire::arena::timed::TimedState;

use super::{Driver, Runner, Stop};
use crate::abort::Abort;
use crate::allocation::seats::Leaver;
use crate::environment::Push;
use crate::error::Error;
use crate::game::remote::RemotePush;
use crate::running::admission::Held;
use crate::shared::inbox::Member;
use crate::simulation::Call;
use crate::simulation::loss::Position;
use crate::view::{Changes, Frame, Scene, Viewer};

impl Runner {
    pub(super) fn empty_state(&self) -> State {
        State {
            match_id: self.journal.id,
            epoch: self.journal.head.epoch,
            tick: self.state.ledger.tick,
            ..State::default()
        }
    }

    pub(super) async fn frame(&mut self) -> Result<Frame, Abort> {
        Ok(self.state.inspect(Call { view: true, ..Call::default() }).await?.frame.unwrap_or_default())
    }

    /// Serves spectators, repeated joins and resent inputs from the committed state.
    pub async fn reply_without_tick(&mut self, driver: &mut dyn Driver) -> Result<(), Stop> {
        if self.has_paused() {
            self.commit(driver).await?;
        }
        self.reply();

        if self.selector.viewers.is_any_due() {
            let frame = self.frame().await?;
            let template = self.empty_state();
            let mut states = self.selector.viewers.encode(frame, &template);
            self.send_states(driver, Instant::now(), &mut states);
        }
        Ok(self.serve_inspections().await?)
    }

    /// Queues the one-off messages of a tick for the connected viewers.
    pub(super) fn address_pushes(&mut self, pushes: &[RemotePush]) {
        for RemotePush { type_id, body, seats } in pushes {
            for member in self.selector.viewers.members() {
                let seat = if let Viewer::Seat(seat) = member.viewer { seat } else { u32::MAX };
                if seats.is_empty() || seats.contains(&seat) {
                    self.pushes.push((member.clone(), TypeId(*type_id), body.clone()));
                }
            }
        }
    }

    /// Sends a tick's messages and states after the replies that may leave, so that a gateway writes both at once.
    pub(super) fn send(
        &mut self,
        driver: &dyn Driver,
        now: Instant,
        is_durable: bool,
        mut states: Vec<(Arc<Member>, State)>,
    ) {
        self.inbox.with_packets(|packets| packets.set_leader(self.state.leader, self.state.ledger.tick));

        let shared = self.shared.clone();
        let has_turn = self.turn.is_some();
        let mut send = || {
            let is_predicted = !is_durable && !self.is_logged();
            let held = if is_durable || is_predicted { self.selector.held.len() } else { 0 };
            self.send_replies(held, is_predicted);
            for (member, type_id, body) in self.pushes.drain(..) {
                self.shared.env.push(&member.connection, Push::Game(type_id, &body));
            }
            self.send_states(driver, now, &mut states);
        };
        if has_turn { shared.env.queue(&mut send) } else { send() }
    }

    /// Sends all held replies, after a commit between two ticks.
    pub(super) fn reply(&mut self) {
        self.send_replies(self.selector.held.len(), !self.is_logged());
    }

    fn send_states(&self, driver: &dyn Driver, now: Instant, states: &mut Vec<(Arc<Member>, State)>) {
        self.shared.stats.state_bytes.increment(states.iter().map(|(_, it)| it.changes.len() as u64).sum());
        let entities = states.iter().map(|(member, _)| self.selector.viewers.entities_in_view(member.viewer));
        self.shared.stats.entities_in_view.increment(entities.sum());
        self.shared.stats.states.increment(states.len() as u64);

        if let Some((_, state)) = states.first() {
            self.audit_sent(state.tick, !state.predicted);
        }

        let elapsed_ms = driver.elapsed_ms(self);
        for (member, state) in states.drain(..) {
            member.lag.lock().sent(now, state.tick);
            let mut timed = TimedState::from(state);
            timed.elapsed_ms = elapsed_ms;
            if let Viewer::Seat(seat) = member.viewer {
                timed.processed = self.state.ledger.seats[seat as usize].processed;
            }
            self.shared.env.push(&member.connection, Push::State(&timed));
        }
    }

    fn audit_sent(&self, tick: u64, is_durable: bool) {
        if let Some(audit) = &self.audit {
            let at = Position { match_id: self.journal.id, epoch: self.journal.head.epoch, tick };
            audit.losses().lock().note_sent(&self.shared.game, at, is_durable);
        }
    }

    pub(super) async fn serve_inspections(&mut self) -> Result<(), Abort> {
        self.start_profiles();
        while let Some((viewer, reply)) = self.selector.inspections.pop() {
            let empty = Scene::default();
            let mut changes = Vec::new();
            let scene = Scene::new(self.frame().await?, [viewer], &empty);
            Changes::new(&empty, &scene).encode(viewer, &mut changes);
            // The operator may have stopped waiting.
            drop(reply.send(Ok(State { changes: changes.into(), ..self.empty_state() })));
        }
        Ok(())
    }

    fn start_profiles(&mut self) {
        for (duration, reply) in self.selector.profiles.drain(..) {
            let recording = self.state.instance.remote_rules().and_then(|rules| rules.profile(duration));
            self.shared.spawn(async move {
                let profile = match recording {
                    Some(recording) => recording.await.map_err(Error::Unavailable),
                    None => Err(Error::invalid(
                        "only a room in TypeScript with the launcher `provider` has a profile",
                    )),
                };
                // The operator may have stopped waiting.
                drop(reply.send(profile));
            });
        }
    }

    /// Sends the replies of earlier commits, and this many of the held ones.
    fn send_replies(&mut self, count: usize, predicted: bool) {
        for held in self.committed.iter().chain(&self.selector.held[..count]) {
            match held {
                Held::Input(_, applied) => self.audit_sent(applied.tick, !predicted),
                // The refusal of that join ends its client.
                Held::Dismissed(_, Some(member)) => self.request_join(member),
                _ => {}
            }
        }

        // A caller may be gone.
        for held in self.committed.drain(..).chain(self.selector.held.drain(..count)) {
            match held {
                Held::Input(reply, applied) => reply.send(Ok(Applied { predicted, ..applied })),
                // A repeated join of an event-driven match takes no tick.
                Held::Joined(reply, joined) => {
                    drop(reply.send(Ok(Joined { tick: joined.tick.min(self.state.ledger.tick), ..joined })))
                }
                Held::Done(reply) => drop(reply.send(Ok(()))),
                Held::Departed(member, result) => {
                    self.shared.env.push(&member.connection, Push::Ended(&result))
                }
                Held::Dismissed(leaver, _) => {
                    let shared = self.shared.clone();
                    let id = self.journal.id;
                    self.shared.spawn(async move { shared.vacate(id, &[leaver]).await });
                }
                Held::Left(reply, member, outcome) => {
                    let (shared, id) = (self.shared.clone(), self.journal.id);
                    self.shared.spawn(async move {
                        if member.viewer != Viewer::Spectator {
                            let account = member.account.clone();
                            shared
                                .vacate(id, &[Leaver { account, ticket: member.session, is_barred: false }])
                                .await;
                        }
                        shared.env.unbind(vec![member.connection.clone()]).await;
                        drop(reply.send(outcome.map_err(Into::into)));
                    });
                }
            }
        }
    }
}
