//! Runs a game's code in the provider. Slow rules get a thread of their own, so that they hold up no other match.

use std::time::Duration;

use node::trace::Scope;
use node::watchdog::{self, Runs};
use tokio::time::Instant;

use super::{Call, Output, Simulate};
use crate::abort::{Abort, AbortCause};
use crate::data::LoadedData;

/// Far above the cost of passing a call to another thread. A simulation's clock never measures it.
const SLOW_TICK: Duration = Duration::from_millis(5);
/// A preempted thread makes single ticks slow.
const SLOW_IN_A_ROW: u32 = 2;

pub(crate) struct Local {
    /// `None` while another thread has it.
    engine: Option<Box<dyn Simulate>>,
    slow_in_a_row: u32,
}

impl Local {
    pub fn new(engine: Box<dyn Simulate>) -> Self {
        Self { engine: Some(engine), slow_in_a_row: 0 }
    }

    pub fn set_data(&mut self, data: LoadedData) {
        if let Some(engine) = &mut self.engine {
            engine.set_data(data);
        }
    }

    pub async fn call(&mut self, call: Call) -> Result<Output, Abort> {
        let cancelled = || AbortCause::Crash.because("a call of its rules was cancelled");
        let mut engine = self.engine.take().ok_or_else(cancelled)?;
        let is_tick = call.tick;
        let run = move || {
            let began = Instant::now();
            let output = engine.call(call);
            (engine, output, began.elapsed())
        };

        let (engine, output, took) = if self.slow_in_a_row < SLOW_IN_A_ROW {
            run()
        } else {
            let scope = Scope::current();
            let running = tokio::task::spawn_blocking(move || {
                let _scope = scope.enter();
                // The watchdog must see a loop here, as it does on the threads of the other matches.
                let _watched = watchdog::watch_call("a slow match", Runs::GameCode);
                run()
            });
            running.await.map_err(|_| cancelled())?
        };

        self.engine = Some(engine);
        if is_tick {
            self.slow_in_a_row = if took > SLOW_TICK { self.slow_in_a_row.saturating_add(1) } else { 0 };
        }
        output
    }
}

#[cfg(test)]
mod tests {
    use std::thread::{ThreadId, current};

    use super::*;

    /// Each tick is slow, and returns whether it has run on another thread.
    struct Slow(ThreadId);

    impl Simulate for Slow {
        fn set_data(&mut self, _data: LoadedData) {}

        fn call(&mut self, _call: Call) -> Result<Output, Abort> {
            let began = Instant::now();
            while began.elapsed() <= SLOW_TICK {}
            Ok(Output { tick: (current().id() != self.0).into(), ..Output::default() })
        }
    }

    #[tokio::test]
    async fn slow_rules_leave_the_thread_of_the_matches() {
        let mut local = Local::new(Box::new(Slow(current().id())));
        for is_elsewhere in [0, 0, 1, 1] {
            let output = local.call(Call { tick: true, ..Call::default() }).await.unwrap();
            assert_eq!(output.tick, is_elsewhere);
        }
    }
}
