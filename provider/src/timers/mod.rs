//! Timers. A durable timer is a record, and the transaction that fires it also removes or advances that record. It
//! therefore commits once, however many providers try.
//!
//! | module | purpose |
//! |---|---|
//! | `durable` | timers that a transaction schedules |
//! | `kinds` | the kinds of those that this provider fires |
//! | `agenda` | which timer of a kind to fire next (a core) |
//! | `pump` | the task that finds and fires them |
//! | `idle_scan` | one scan for all kinds that have no timer due soon |
//! | `recurring` | `#[every]` methods |
//! | `schedule` | intervals, cron expressions and catch-up |
//! | `calendar` | cron expressions for the game |
//! | `session` | timers in a session's memory |

mod agenda;
pub(crate) mod calendar;
pub(crate) mod durable;
mod idle_scan;
mod kinds;
mod pump;
pub(crate) mod recurring;
mod scan;
pub(crate) mod schedule;
mod session;

use std::future::poll_fn;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, SystemTime};

use base::backoff::Exponential;
use net::machine::{Usage, report};
use node::lock::Mutex;
use node::task::Boxed;
use node::trace::{Scope, Span};
use tables::Durability;
use wire::code;

use crate::api::cx::Cx;
use crate::gateway::job;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;
use crate::shared::unix_time::unix_millis;
use crate::tx::Tx;
use crate::tx::drive::{RunOptions, drive_to_value};
use kinds::Kinds;
use recurring::Recurring;

/// The longest sleep between two reads of the wall clock, which may jump.
const SLEEP_MAX: Duration = Duration::from_secs(2);

pub(crate) type Running<T = ()> = Boxed<'static, Result<T>>;

/// The durable timers of one provider.
#[derive(Default)]
pub(crate) struct Timers {
    pub kinds: Arc<Kinds>,
    /// Opened with the first kind.
    pub tables: Mutex<Option<durable::Tables>, { lock_order::FIRST_OPENING }>,
    pub recurring: Mutex<Vec<Arc<Recurring>>, { lock_order::DECLARATIONS }>,
}

impl Timers {
    /// Starts firing, until the provider drains.
    pub fn start(&self, cx: &Cx) {
        let pool = cx.common().pool();
        self.kinds.start(cx);
        for recurring in self.recurring.lock().iter() {
            failures(recurring.every.name).increment(0);
            pool.spawn(node::watchdog::essential(
                "the scheduler of a recurring job",
                recurring.clone().run(cx.clone()),
            ));
        }
    }

    /// Fires every timer that is due, including those that this schedules.
    pub async fn fire_due(&self, cx: &Cx) -> Result<()> {
        let kinds = self.kinds.firing();
        let recurring = self.recurring.lock().clone();
        loop {
            let mut fired = false;
            for recurring in &recurring {
                fired |= recurring.fire(cx).await?;
            }
            for kind in &kinds {
                fired |= pump::fire_due(kind, cx).await?;
            }
            if !fired {
                return Ok(());
            }
        }
    }
}

fn failures(timer: &'static str) -> metrics::Counter {
    metrics::counter!("linkstead_timer_failures_total", "timer" => timer)
}

fn is_stopping(common: &Common) -> bool {
    common.draining.load(Ordering::Acquire)
}

fn time_of(unix_millis: u64) -> SystemTime {
    SystemTime::UNIX_EPOCH + Duration::from_millis(unix_millis)
}

fn now_millis(common: &Common) -> u64 {
    unix_millis(common.game.clock.now())
}

/// Returns the delay before the retry of a timer that has failed this often.
fn backoff(failures: u32) -> Duration {
    Exponential::new(base::Span::millis(500), base::Span::secs(60)).delay(failures).into()
}

/// Runs a timer's transaction. It is durable before its pushes leave, so that a crash cannot repeat them. `body`
/// returns the due time if it fired the timer.
async fn transact(
    cx: &Cx,
    name: &'static str,
    mut body: impl FnMut(Tx) -> Running<Option<u64>> + Send,
) -> Result<bool> {
    let options = RunOptions::new(name, Durability::Sync);
    let mut handler = |tx| Ok(body(tx));
    let mut driven = Box::pin(drive_to_value(cx, &options, &mut handler));

    let mut span = Span::sampled_root("timer");
    span.set("linkstead.timer", &name);
    let scope = Scope { trace: span.context(), ..Scope::NONE };
    let result = match scope.around(poll_fn(|task| job::poll(&mut driven, task))).await {
        Ok(result) => result,
        Err(panic) => {
            Err(Error::framework(&code::EXCEPTION, format!("the timer's handler panicked: {panic}")))
        }
    };

    match &result {
        Ok(Some(due)) => {
            report("timer", &name, Usage::Ran);
            let late = Duration::from_millis(now_millis(cx.common()).saturating_sub(*due));
            metrics::histogram!("linkstead_timer_delay_seconds", "timer" => name).record(late);
        }
        Ok(None) => {}
        Err(error) => {
            span.fail(error);
            report("timer", &name, Usage::Failed(error));
            failures(name).increment(1);
            tracing::warn!(timer = name, %error, "failed to fire a timer; retrying");
        }
    }
    result.map(|due| due.is_some())
}
