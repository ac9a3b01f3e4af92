//! A record's grant number increases with each change of holders, and a message about an earlier grant has no
//! effect.
//! Holds: Z-52, Z-54.

use std::collections::BTreeMap;

use base::Epoch;
use global_cache::lock_manager::{Action, Event, Key, Mode, Seq, SessionId};

use super::{Invariant, Ledger, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct NumbersGrow {
    epoch: Epoch,
    /// The last grant of each record, and its holder.
    last: BTreeMap<Key, (Seq, SessionId, Mode)>,
}

impl NumbersGrow {
    fn granted(&mut self, key: Key, session: SessionId, mode: Mode, seq: Seq) -> Verdict {
        let last = self.last.get(&key).copied();
        if let Some((number, holder, before)) = last {
            let same = number == seq && holder == session && mode <= before;
            // One of several readers may be sent its own earlier number again.
            let earlier = seq < number && mode == Mode::Share && before == Mode::Share;
            hold(seq > number || same || earlier, || {
                format!("record {key} is granted as {seq} to {session:?} after {number} to {holder:?}")
            })?;
        }
        if last.is_none_or(|(number, ..)| seq > number) {
            self.last.insert(key, (seq, session, mode));
        }
        Ok(())
    }
}

impl Invariant for NumbersGrow {
    fn name(&self) -> &'static str {
        "numbers grow"
    }

    fn see(&mut self, _ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        let Seen::CoreStep { core_step, epoch, .. } = seen else { return Ok(()) };
        if self.epoch != *epoch {
            (self.epoch, self.last) = (*epoch, BTreeMap::new());
        }
        if let Event::Reduced { key, seq, .. } = &core_step.event
            && !core_step.before.iter().any(|(_, _, known)| known == seq)
        {
            let lost = core_step.actions.iter().all(|action| matches!(action, Action::Lost { .. }));
            hold(lost, || {
                format!("a release of grant {seq} of {key}, which has no holder: {:?}", core_step.actions)
            })?;
            hold(core_step.before == core_step.after, || {
                format!("a stale release of grant {seq} of {key} changes its holders")
            })?;
        }
        for action in &core_step.actions {
            match action {
                Action::Grant { session, grant, .. } => {
                    self.granted(grant.key, *session, grant.mode, grant.seq)?;
                }
                Action::Reasserted { session, key, seq: Some(seq) } => {
                    let mode =
                        if let Event::Reassert { mode, .. } = core_step.event { mode } else { Mode::Share };
                    self.granted(*key, *session, mode, *seq)?;
                }
                _ => {}
            }
        }
        Ok(())
    }
}
