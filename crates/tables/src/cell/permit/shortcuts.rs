//! Core: the states in which a record needs no grant, no load or no row.

use super::{Action, Event, Permit};
use crate::global_cache_client::Mode;

impl Permit {
    /// Returns the permit of a dependent record. It loads on demand, and sends nothing to the global cache.
    pub(crate) fn dependent() -> Self {
        Self { mode: Mode::Modify, is_dependent: true, ..Self::default() }
    }

    pub(crate) fn is_dependent(&self) -> bool {
        self.is_dependent
    }

    /// Drops a dependent record's value and its load, unless they are from this grant of the parent.
    pub(crate) fn follow_parent(&mut self, parent_grant: u64, actions: &mut Vec<Action>) {
        if std::mem::replace(&mut self.seq, parent_grant) != parent_grant {
            self.release(actions);
            self.ask_for_who_waits(actions);
        }
    }

    /// Notes a commit of a dependent record, which replaces the result of a load in progress.
    pub(crate) fn overwrite(&mut self, parent_grant: u64, actions: &mut Vec<Action>) {
        self.abandon_load();
        self.loaded = true;
        self.seq = parent_grant;
        self.ask_for_who_waits(actions);
    }

    /// Notes that the storage has never had the record. A grant that has already arrived does its load.
    pub(crate) fn mark_new(&mut self) {
        self.is_new = self.mode == Mode::Invalid;
    }

    /// Notes that the cached value is dropped, while the grant stays.
    pub(crate) fn unload(&mut self) {
        self.loaded = false;
        // This provider may have removed the record since it was granted.
        self.version_min = 0;
    }

    pub(crate) fn take_new(&mut self) -> bool {
        std::mem::take(&mut self.is_new)
    }

    pub(crate) fn is_unchanged(&self) -> bool {
        self.is_unchanged
    }

    pub(crate) fn set_unchanged(&mut self, is_unchanged: bool) {
        self.is_unchanged = is_unchanged;
    }

    /// Returns the batch that must be durable before another provider may write the record. A reduce to Share does not
    /// wait for it, since this provider's readers continue and would postpone it for ever.
    pub(crate) fn awaited_batch(&self, event: &Event) -> u64 {
        let asked = if let Event::Reduce { to, .. } = event { Some(*to) } else { None };
        let is_shared = asked.into_iter().chain(self.reduce).min() == Some(Mode::Share);
        if is_shared { 0 } else { self.awaited_batch }
    }

    pub(crate) fn await_batch(&mut self, batch: u64) {
        self.awaited_batch = batch;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn barrier_delays_a_writer_and_no_reader() {
        let reduce = |to| Event::Reduce { seq: 1, to };
        let mut permit = Permit { mode: Mode::Modify, ..Permit::default() };
        permit.await_batch(7);
        assert_eq!([reduce(Mode::Share), reduce(Mode::Invalid)].map(|it| permit.awaited_batch(&it)), [0, 7]);
        assert_eq!(permit.awaited_batch(&Event::LetGo), 7);

        permit.reduce = Some(Mode::Share);
        assert_eq!(permit.awaited_batch(&reduce(Mode::Invalid)), 7);
    }
}
