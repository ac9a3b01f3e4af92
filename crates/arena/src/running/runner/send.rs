//! Sends a match's replies and states. The tick loop decides when they may leave.

use std::sync::Arc;

use tokio::time::Instant;
use wire::arena::message::{Applied, Joined, State};
use wire::arena::timed::TimedState;

use super::Runner;
use crate::abort::Abort;
use crate::environment::Push;
use crate::running::admission::Held;
use crate::shared::inbox::Member;
use crate::simulation::Call;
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

    pub(super) fn send_states(&self, now: Instant, states: Vec<(Arc<Member>, State)>) {
        self.shared.stats.state_bytes.increment(states.iter().map(|(_, it)| it.changes.len() as u64).sum());
        let entities = states.iter().map(|(member, _)| self.selector.viewers.entities_in_view(member.viewer));
        self.shared.stats.entities_in_view.increment(entities.sum());
        self.shared.stats.states.increment(states.len() as u64);

        let elapsed_ms = if self.shared.game.is_event_driven { self.clock_ms() } else { 0 };
        for (member, state) in states {
            member.lag.lock().sent(now, state.tick);
            let mut timed = TimedState::from(state);
            timed.elapsed_ms = elapsed_ms;
            if let Viewer::Seat(seat) = member.viewer {
                timed.processed = self.state.ledger.seats[seat as usize].processed;
            }
            self.shared.env.push_state(&member.connection, &timed);
        }
    }

    pub(super) async fn serve_inspections(&mut self) -> Result<(), Abort> {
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

    pub(super) fn reply(&mut self, predicted: bool) {
        // A caller may be gone.
        for held in self.selector.held.drain(..) {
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
                Held::Left(reply, member, outcome) => {
                    let (shared, id) = (self.shared.clone(), self.journal.id);
                    self.shared.spawn(async move {
                        if member.viewer != Viewer::Spectator {
                            shared.vacate(id, std::slice::from_ref(&member.account)).await;
                        }
                        shared.env.unbind(vec![member.connection.clone()]).await;
                        drop(reply.send(outcome.map_err(Into::into)));
                    });
                }
            }
        }
    }
}
