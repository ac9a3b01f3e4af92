//! One view without its types: runs the game's code in a watched transaction, and paces the repetitions.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Once};
use std::time::SystemTime;

use base::fault::panic_text;
use base::{ModuleId, Mono, Retry, Span};
use bytes::Bytes;
use metrics::{Counter, Gauge, counter, gauge};
use net::machine::{Usage, report};
use tables::Tx;
use tables::tx::{Invalidation, Watch};
use wire::code;
use wire::view::VALUE_BYTES_MAX;

use super::subscriber::Subscriber;
use crate::shared::common::Common;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Error, Result};
use crate::shared::game_codes::GameCodes;

/// An evaluation is repeated at most once per period. All views of a provider share the periods, so they take a busy
/// record from its writer together, and leave it there for the rest of the period.
const PERIOD: Span = Span::millis(20);
/// The wait after an eviction. Views that do not fit into the cache would otherwise evict each other without pause.
const EVICTION_WAIT: Span = Span::secs(1);
/// The wait before a view looks for records that have entered its page of an index.
const INDEX_POLL_WAIT: Span = Span::secs(1);

/// A function of the game that takes the subscriber and the encoded arguments.
pub(crate) type PerSubscriber<T> = Box<dyn Fn(&mut Tx, &Subscriber, &[u8]) -> Result<T> + Send + Sync>;
/// A function of the game that takes only the encoded arguments.
pub(crate) type Shared = Box<dyn Fn(&mut Tx, &[u8]) -> Result<Vec<u8>> + Send + Sync>;

/// The function that computes a view's encoded value.
pub(crate) enum Compute {
    PerSubscriber(PerSubscriber<Vec<u8>>),
    Shared(Shared),
}

/// A view of a module.
pub(crate) struct View {
    pub module: ModuleId,
    pub protocol: &'static Protocol,
    pub codes: GameCodes,
    pub compute: Compute,
    pub authorize: Option<PerSubscriber<()>>,
    pub metrics: ViewMetrics,
    pub first_read_of_time: Once,
}

/// The metrics of one view. The game's code bounds the label's values.
pub(crate) struct ViewMetrics {
    pub subscriptions: Gauge,
    pub evaluations: Counter,
    pub updates: Counter,
    pub update_bytes: Counter,
    pub stalls: Counter,
    pub errors: Counter,
}

impl ViewMetrics {
    pub fn new(name: &'static str) -> Self {
        Self {
            subscriptions: gauge!("linkstead_view_subscriptions", "view" => name),
            evaluations: counter!("linkstead_view_evaluations_total", "view" => name),
            updates: counter!("linkstead_view_updates_total", "view" => name),
            update_bytes: counter!("linkstead_view_update_bytes_total", "view" => name),
            stalls: counter!("linkstead_view_stalls_total", "view" => name),
            errors: counter!("linkstead_view_errors_total", "view" => name),
        }
    }
}

/// The watched records of an evaluation.
#[derive(Clone)]
pub(crate) struct Reads {
    /// `None` if the transaction failed.
    pub watch: Option<Arc<Watch>>,
    /// When the evaluation ended.
    at: Mono,
}

impl View {
    /// Authorises the subscriber and computes the value, in one transaction.
    pub async fn evaluate(
        &self,
        common: &Common,
        subscriber: &Subscriber,
        arguments: &[u8],
    ) -> (Result<Bytes>, Reads) {
        self.value(common, &|tx| {
            self.authorize.iter().try_for_each(|authorize| authorize(tx, subscriber, arguments))?;
            match &self.compute {
                Compute::PerSubscriber(compute) => compute(tx, subscriber, arguments),
                Compute::Shared(compute) => compute(tx, arguments),
            }
        })
        .await
    }

    /// Runs `code`, which returns the encoded value.
    pub(super) async fn value(
        &self,
        common: &Common,
        code: &(dyn Fn(&mut Tx) -> Result<Vec<u8>> + Sync),
    ) -> (Result<Bytes>, Reads) {
        self.metrics.evaluations.increment(1);
        report("handler", &self.protocol.name, Usage::Ran);
        let noting_time = |tx: &mut Tx| {
            let value = code(tx);
            if tx.has_read_time() {
                self.first_read_of_time
                    .call_once(|| _ = common.timed_views.lock().insert(self.protocol.name));
            }
            value
        };

        let (value, reads) = run(common, &noting_time).await;
        (value.and_then(|value| self.check_size(value)), reads)
    }

    fn check_size(&self, value: Vec<u8>) -> Result<Bytes> {
        if value.len() <= VALUE_BYTES_MAX {
            return Ok(value.into());
        }
        let text = format!("the value has {} bytes, the limit is {VALUE_BYTES_MAX}", value.len());
        tracing::warn!(view = self.protocol.name, "failed to send a view: {text}; return less");
        Err(Error::framework(&code::REPLY_TOO_LARGE, text))
    }
}

/// Runs the game's code in a watched transaction.
pub(super) async fn run<T>(
    common: &Common,
    code: &(dyn Fn(&mut Tx) -> Result<T> + Sync),
) -> (Result<T>, Reads) {
    let watched = match common.db.get() {
        // A panic counts only if the reads were consistent; otherwise the transaction is retried.
        Some(db) => db.watch(|tx| catch_unwind(AssertUnwindSafe(|| code(tx)))).await,
        None => Err(tables::Error::Stopping),
    };
    let at = common.clock.now();
    let (ran, watch) = match watched {
        Ok(watched) => watched,
        Err(error) => return (Err(client_error(error)), Reads { watch: None, at }),
    };
    let result = ran.unwrap_or_else(|panic| {
        common.metrics.panics.add(1);
        let text = format!("the view panicked: {}", panic_text(&*panic).unwrap_or("no message"));
        Err(Error::framework(&code::EXCEPTION, text))
    });
    (result, Reads { watch: Some(Arc::new(watch)), at })
}

/// A client gives up after EXCEPTION, so every temporary failure gets a code that makes it subscribe again.
fn client_error(error: tables::Error) -> Error {
    match error.retry() {
        Retry::Never => error.into(),
        _ => Error::framework(&code::UNAVAILABLE, error.to_string()),
    }
}

impl Reads {
    /// Waits until the value may have changed and the evaluation may be repeated. Cancel-safe.
    pub async fn outdated(&self, common: &Common) {
        let Some(watch) = &self.watch else { return std::future::pending().await };
        if watch.refresh_at().is_some() || watch.has_index_page() {
            // Boxed, so that other subscriptions do not pay for its memory.
            Box::pin(self.changed_or_due(watch, common)).await;
        } else {
            self.changed(watch, common).await;
        }
        self.next_period(common).await;
    }

    async fn changed_or_due(&self, watch: &Watch, common: &Common) {
        let refresh = watch.refresh_at().and_then(|at| at.duration_since(SystemTime::UNIX_EPOCH).ok());
        let poll = (self.at + INDEX_POLL_WAIT).since(Mono::ZERO).into();
        tokio::select! {
            biased;
            () = self.changed(watch, common) => {}
            () = common.view_refreshes.wait(common.pool(), refresh.unwrap_or_default()), if refresh.is_some() => {}
            () = common.view_polls.wait(common.pool(), poll), if watch.has_index_page() => {}
        }
    }

    async fn changed(&self, watch: &Watch, common: &Common) {
        if watch.invalidated().await == Invalidation::Evicted {
            let due = self.at + EVICTION_WAIT;
            tokio::time::sleep(due.since(common.clock.now()).into()).await;
        }
    }

    /// Waits for the end of the period in which the evaluation ended.
    pub async fn next_period(&self, common: &Common) {
        let left = Mono((self.at.0 / PERIOD.0 + 1) * PERIOD.0).since(common.clock.now());
        if left > Span::ZERO {
            tokio::time::sleep(left.into()).await;
        }
    }
}
