//! Setup of durable timers.

use std::sync::Arc;

use net::machine::{Usage, report};
use tables::intern;
use tables::raw::RawMessage;
use wire::code;

use crate::dispatch::table::Table;
use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};
use crate::shared::start_error::StartError;
use crate::timers::durable::{Fired, Tables, Timer};
use crate::timers::recurring::Recurring;
use crate::tx::Tx;

impl Setup {
    /// Declares a kind of durable timer. `handler` runs in the transaction that removes a due timer, so its changes
    /// commit once, whichever providers fail. If it returns an error, the timer stays and is retried with backoff.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or the name is taken or not 1 to 64 bytes long.
    pub fn timer<T: prost::Message + Default + 'static>(
        &self,
        name: &'static str,
        handler: impl Fn(&mut Tx, Fired<T>) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Timer<T>> {
        let kind = Timer::new_kind(name, self.node().clone(), self.timer_tables()?, handler)?;
        if !self.parts.timers.kinds.add(kind.clone()) {
            let text = format!("timer {name:?} is declared twice; clone the first handle");
            return Err(Error::framework(&code::EXCEPTION, text));
        }
        Ok(Timer::of(kind))
    }

    /// Like [`timer`](Self::timer), for a binding. Its timers stay stored unless [`activate_raw`](Self::activate_raw) lists
    /// it. While a handle of this name exists, it returns that one and drops `handler`. Returns `None` if Rust code has
    /// the name.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened, or the name is not 1 to 64 bytes long.
    pub fn raw_timer(
        &self,
        name: &str,
        handler: impl Fn(&mut Tx, Fired<RawMessage>) -> Result<()> + Send + Sync + 'static,
    ) -> Result<Option<Timer<RawMessage>>> {
        let kind = Timer::new_kind(intern::text(name), self.node().clone(), self.timer_tables()?, handler)?;
        Ok(self.parts.timers.kinds.open_raw(kind).map(Timer::of))
    }

    fn timer_tables(&self) -> Result<Tables> {
        let mut tables = self.parts.timers.tables.lock();
        if let Some(tables) = &*tables {
            return Ok(tables.clone());
        }

        let opened = Tables::open(&self.db()?, self.table()?);
        let opened = opened.map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?;
        Ok(tables.insert(opened).clone())
    }
}

/// Validates and registers the `#[every]` methods of all modules.
pub(crate) fn open_recurring(setup: &Setup, table: &mut Table) -> Result<(), StartError> {
    for (module, every, method) in std::mem::take(&mut table.recurring) {
        let failed = |why| StartError::Module { name: module, why };
        let progress = setup.table().map_err(|error| failed(error.to_string()))?;
        report("timer", &every.name, Usage::Declared);
        let recurring = Recurring::new(every, method, progress, setup.parts.common.game.clock.now());
        setup.parts.timers.recurring.lock().push(Arc::new(recurring.map_err(failed)?));
    }
    Ok(())
}
