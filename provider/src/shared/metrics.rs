//! Provider metrics. Each goes to the metrics recorder and can be read back for `/status`. None is labelled
//! by account, role or node.

use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicU64, Ordering};

use base::Mono;
use crossbeam::utils::CachePadded;
use metrics::{Counter, Gauge, Histogram, counter, gauge, histogram};
use net::machine::{Usage, report};
use node::lock::Mutex;
use serde_json::{Map, Value, json};
use wire::Level;
use wire::code::{self, Code};

use super::latency::RecentLatency;

/// A counter that can be read.
pub(crate) struct Count {
    exported: Counter,
    /// On a cache line of its own: every worker adds to it.
    value: CachePadded<AtomicU64>,
}

impl Count {
    fn new(exported: Counter) -> Self {
        Self { exported, value: CachePadded::default() }
    }

    pub fn add(&self, n: u64) {
        self.exported.increment(n);
        self.value.fetch_add(n, Ordering::Relaxed);
    }

    pub fn get(&self) -> u64 {
        self.value.load(Ordering::Relaxed)
    }
}

/// Why a message was dropped. Each cause is a series of `linkstead_provider_dropped_total`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Drop {
    /// A request of a session that never opened, or is gone.
    NotOpen,
    /// A request that arrived after its session ended.
    Late,
    /// A request of a session that is being kicked.
    Kicked,
    /// A request that was queued when the connection closed.
    LinkClosed,
    /// A reply for which the connection was gone.
    ReplyLinkClosed,
    /// A notify of a protocol that no module has.
    UnknownNotify,
    /// A notify whose body failed to decode.
    BadNotify,
    /// A response frame; providers send no requests to clients.
    Response,
    /// A payload without a readable head.
    BadPayload,
    /// A push to a linkd that is not connected or has restarted.
    PushNoLink,
    /// A push to a linkd that reads too slowly.
    PushFull,
    /// A push or a broadcast beyond its size limit, whose sender gets no error.
    PushTooLarge,
    /// A second Opened, or the end of an unknown session.
    Ignored,
    /// A role that a transaction set on an ended or unreachable session.
    RoleNotSet,
}

const DROPS: [(Drop, &str); 14] = [
    (Drop::NotOpen, "not_open"),
    (Drop::Late, "late"),
    (Drop::Kicked, "kicked"),
    (Drop::LinkClosed, "link_closed"),
    (Drop::ReplyLinkClosed, "reply_link_closed"),
    (Drop::UnknownNotify, "unknown_notify"),
    (Drop::BadNotify, "bad_notify"),
    (Drop::Response, "response"),
    (Drop::BadPayload, "bad_payload"),
    (Drop::PushNoLink, "push_no_link"),
    (Drop::PushFull, "push_full"),
    (Drop::PushTooLarge, "push_too_large"),
    (Drop::Ignored, "ignored"),
    (Drop::RoleNotSet, "role_not_set"),
];

/// Codes for requests that are rejected before they reach a handler.
const REFUSALS: [&Code; 4] =
    [&code::BUSY, &code::SHUTTING_DOWN, &code::UNKNOWN_PROTOCOL, &code::DECODE_ERROR];

/// The labels of the levels, in the order of their numbers.
const LEVELS: [&str; 4] = ["critical_plus", "critical", "normal", "sheddable"];

/// The handlers' metrics are in pages, so that a release adds some while requests read others without a lock.
const HANDLERS_PER_PAGE: usize = 128;
const HANDLER_PAGES_MAX: usize = 512;

/// The metrics of one request handler. The game's code bounds the label's values.
pub(crate) struct HandlerMetrics {
    name: &'static str,
    pub requests: Counter,
    pub errors: Counter,
    pub retries: Counter,
    pub latency: Histogram,
}

impl HandlerMetrics {
    fn new(name: &'static str) -> Self {
        report("handler", &name, Usage::Declared);
        Self {
            name,
            requests: counter!("linkstead_handler_requests_total", "handler" => name),
            errors: counter!("linkstead_handler_errors_total", "handler" => name),
            retries: counter!("linkstead_handler_retries_total", "handler" => name),
            latency: histogram!("linkstead_handler_latency_seconds", "handler" => name),
        }
    }
}

/// The result of [`Metrics::register_handler`]. A request carries this instead of a shared pointer,
/// whose reference count would cost two more atomic operations.
#[derive(Debug, Clone, Copy)]
pub(crate) struct HandlerIndex(pub u32);

impl HandlerIndex {
    /// Work that is not one of the game's request handlers.
    pub const NONE: Self = Self(u32::MAX);
}

type Slots<T> = Box<[OnceLock<T>]>;

fn empty_slots<T>(count: usize) -> Slots<T> {
    std::iter::repeat_with(OnceLock::new).take(count).collect()
}

/// The metrics of one provider.
pub(crate) struct Metrics {
    pub requests: Count,
    /// Requests that finished in their first poll, on the I/O worker.
    pub inline: Count,
    pub pooled: Count,
    /// Handlers that returned an error, panics included.
    pub errors: Count,
    pub panics: Count,
    pub pushes: Count,
    /// Times reading stopped because a linkd read too slowly.
    pub pauses: Count,
    pub logins: Count,
    /// Committed transactional requests.
    pub commits: Count,
    /// Transaction retries.
    pub tx_retries: Count,
    /// Transactions aborted after repeated conflicts.
    pub conflicts: Count,
    /// Transactions that timed out waiting for records.
    pub timeouts: Count,
    /// Redirect calls made by this provider, and their retries.
    pub calls: Count,
    pub call_retries: Count,
    /// Post-commit calls that failed.
    pub calls_lost: Count,
    /// Redirect calls run here, including this provider's own.
    pub calls_served: Count,
    /// Results that were undeliverable because the connection was gone.
    pub results_undelivered: Count,
    pub wait: Histogram,
    pub recent_latency: RecentLatency,
    pub sessions: Gauge,
    pub links: Gauge,
    pub overload_level: Gauge,
    /// The limit on transactions that wait for the storage; 0 if there is none.
    pub storage_limit: Gauge,
    shed: [Count; LEVELS.len()],
    handlers: Slots<Slots<HandlerMetrics>>,
    handler_indexes: Mutex<BTreeMap<&'static str, HandlerIndex>>,
    dropped: [Count; DROPS.len()],
    refused: [Count; REFUSALS.len()],
}

impl Metrics {
    /// Registers the metrics with the currently installed recorder.
    pub fn new() -> Self {
        let dropped = |(_, cause): (Drop, &'static str)| {
            Count::new(counter!("linkstead_provider_dropped_total", "cause" => cause))
        };
        let refused = |code: &'static Code| {
            Count::new(counter!("linkstead_provider_refused_total", "code" => code.name))
        };
        Self {
            requests: Count::new(counter!("linkstead_provider_requests_total")),
            inline: Count::new(counter!("linkstead_provider_inline_total")),
            pooled: Count::new(counter!("linkstead_provider_pooled_total")),
            errors: Count::new(counter!("linkstead_provider_handler_errors_total")),
            panics: Count::new(counter!("linkstead_provider_panics_total")),
            pushes: Count::new(counter!("linkstead_provider_pushes_total")),
            pauses: Count::new(counter!("linkstead_provider_read_pauses_total")),
            logins: Count::new(counter!("linkstead_provider_logins_total")),
            commits: Count::new(counter!("linkstead_records_commits_total")),
            tx_retries: Count::new(counter!("linkstead_records_runs_again_total")),
            conflicts: Count::new(counter!("linkstead_records_conflicts_total")),
            timeouts: Count::new(counter!("linkstead_records_timeouts_total")),
            calls: Count::new(counter!("linkstead_redirect_calls_total")),
            call_retries: Count::new(counter!("linkstead_redirect_calls_again_total")),
            calls_lost: Count::new(counter!("linkstead_redirect_calls_lost_total")),
            calls_served: Count::new(counter!("linkstead_redirect_calls_served_total")),
            results_undelivered: Count::new(counter!("linkstead_redirect_results_unheard_total")),
            wait: histogram!("linkstead_provider_queue_wait_seconds"),
            recent_latency: RecentLatency::new(),
            sessions: gauge!("linkstead_provider_sessions"),
            links: gauge!("linkstead_provider_links"),
            overload_level: gauge!("linkstead_provider_overload_level"),
            storage_limit: gauge!("linkstead_provider_storage_limit"),
            shed: LEVELS.map(|level| Count::new(counter!("linkstead_provider_shed_total", "level" => level))),
            handlers: empty_slots(HANDLER_PAGES_MAX),
            handler_indexes: Mutex::default(),
            dropped: DROPS.map(dropped),
            refused: REFUSALS.map(refused),
        }
    }

    /// Registers the metrics of a handler, unless its name has some. Beyond 65,536 names, a handler gets none.
    pub fn register_handler(&self, name: &'static str) -> HandlerIndex {
        let mut indexes = self.handler_indexes.lock();
        if let Some(index) = indexes.get(name) {
            return *index;
        }

        let position = indexes.len();
        let Some(page) = self.handlers.get(position / HANDLERS_PER_PAGE) else { return HandlerIndex::NONE };
        let index = HandlerIndex(position as u32);
        indexes.insert(name, index);
        drop(indexes);

        let page = page.get_or_init(|| empty_slots(HANDLERS_PER_PAGE));
        page[position % HANDLERS_PER_PAGE].get_or_init(|| HandlerMetrics::new(name));
        index
    }

    pub fn handler(&self, index: HandlerIndex) -> Option<&HandlerMetrics> {
        let position = index.0 as usize;
        self.handlers.get(position / HANDLERS_PER_PAGE)?.get()?[position % HANDLERS_PER_PAGE].get()
    }

    /// Counts a request whose handler has ended.
    pub fn handled(&self, index: HandlerIndex, failed: bool) {
        let handler = self.handler(index);
        if let Some(handler) = handler {
            handler.requests.increment(1);
            report("handler", &handler.name, Usage::Ran);
        }
        if failed {
            self.errors.add(1);
            handler.inspect(|handler| handler.errors.increment(1));
        }
    }

    /// Records the time from a request's arrival to its reply.
    pub fn replied(&self, index: HandlerIndex, arrived: Mono, now: Mono) {
        if let Some(handler) = self.handler(index) {
            let latency = now.since(arrived);
            self.recent_latency.record(arrived, latency);
            handler.latency.record(latency.0 as f64 / 1e6);
        }
    }

    pub fn dropped(&self, why: Drop) {
        self.dropped_many(why, 1);
    }

    pub fn dropped_many(&self, why: Drop, n: u64) {
        if let Some(at) = DROPS.iter().position(|(drop, _)| *drop == why) {
            self.dropped[at].add(n);
        }
    }

    pub fn refused(&self, code: &Code) {
        if let Some(at) = REFUSALS.iter().position(|known| known.number == code.number) {
            self.refused[at].add(1);
        }
    }

    /// Counts a request or call that got BUSY instead of starting.
    pub fn shed(&self, level: Level) {
        self.shed[level as usize].add(1);
    }

    pub fn shed_total(&self) -> u64 {
        self.shed.iter().map(Count::get).sum()
    }

    /// Returns all counters, for `/status`.
    pub fn json(&self) -> Value {
        let named = |names: &[&str], counts: &[Count]| {
            let pairs =
                names.iter().zip(counts).map(|(name, count)| ((*name).to_owned(), json!(count.get())));
            Value::Object(pairs.collect::<Map<_, _>>())
        };
        json!({
            "requests": self.requests.get(),
            "inline": self.inline.get(),
            "pooled": self.pooled.get(),
            "handler_errors": self.errors.get(),
            "panics": self.panics.get(),
            "pushes": self.pushes.get(),
            "read_pauses": self.pauses.get(),
            "logins": self.logins.get(),
            "commits": self.commits.get(),
            "runs_again": self.tx_retries.get(),
            "conflicts": self.conflicts.get(),
            "timeouts": self.timeouts.get(),
            "calls": self.calls.get(),
            "calls_again": self.call_retries.get(),
            "calls_lost": self.calls_lost.get(),
            "calls_served": self.calls_served.get(),
            "results_unheard": self.results_undelivered.get(),
            "shed": named(&LEVELS, &self.shed),
            "dropped": named(&DROPS.map(|(_, cause)| cause), &self.dropped),
            "refused": named(&REFUSALS.map(|code| code.name), &self.refused),
        })
    }
}
