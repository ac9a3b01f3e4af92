//! Core: decides which queued request or call is shed.

use base::Span;
use wire::Level;

use super::Pressure;

/// The longest queue that shedding leaves. A longer one serves no more requests, and drains later.
const TARGET_DELAY_MAX: Span = Span::millis(500);

/// The settings of `[provider.overload]` that are in force.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Thresholds {
    pub threshold: Span,
    pub overload: Span,
    pub in_flight_max: usize,
    pub request_age_max: Option<Span>,
}

impl Thresholds {
    /// Returns the delay to which shedding reduces the queue, once a threshold has been reached.
    pub fn target_delay(&self) -> Span {
        self.threshold.min(TARGET_DELAY_MAX)
    }

    /// Returns the overload level of a queue delay.
    pub fn pressure(&self, delay: Span) -> Pressure {
        match delay {
            _ if delay >= self.overload => Pressure::Overload,
            _ if delay >= self.threshold => Pressure::Threshold,
            _ => Pressure::Fine,
        }
    }
}

/// Returns the overload level of a number of in-flight requests.
pub(super) fn crowding(in_flight: usize, in_flight_max: usize) -> Pressure {
    match in_flight {
        _ if in_flight >= in_flight_max => Pressure::Overload,
        _ if in_flight >= in_flight_max.div_ceil(2) => Pressure::Threshold,
        _ => Pressure::Fine,
    }
}

/// The properties of a request or call that scheduling uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Class {
    pub level: Level,
    /// It is a transaction, so it may wait for the storage.
    pub transaction: bool,
    /// It is the framework's own work, or part of a request that has started, and is never shed.
    pub exempt: bool,
}

impl Class {
    pub const INTERNAL: Self = Self { level: Level::Normal, transaction: false, exempt: true };

    pub fn of(level: Level, transaction: bool) -> Self {
        Self { level, transaction, exempt: false }
    }

    pub fn is_urgent(self) -> bool {
        self.level == Level::CriticalPlus
    }
}

/// The state of one queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) enum Stage {
    #[default]
    Fine,
    /// The delay reached `threshold`, and has not fallen below the target delay since.
    Threshold,
    /// The delay reached `overload`, and has not fallen below a quarter of the target delay since.
    Overload,
    /// As `Overload`, but after `threshold` the delay is still nearer to `overload`: shedding has not helped.
    Sustained,
}

impl Stage {
    pub fn pressure(self) -> Pressure {
        match self {
            Stage::Fine => Pressure::Fine,
            Stage::Threshold => Pressure::Threshold,
            Stage::Overload | Stage::Sustained => Pressure::Overload,
        }
    }
}

/// The inputs of the decisions in one turn.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy {
    pub thresholds: Thresholds,
    /// The state of the queue for workers, and of the queue for the storage.
    pub workers: Stage,
    pub storage: Stage,
    /// Whether the turn may start anything. If not, it only sheds.
    pub starts: bool,
    /// Whether a transaction has to pass the queue for the storage first.
    pub holds_transactions: bool,
}

impl Policy {
    /// Returns whether to shed work that has spent `delay` in the run queue and arrived `age` ago.
    /// `ahead_of_urgent`: a `critical_plus` request of the same session waits for it.
    pub fn sheds(&self, class: Class, delay: Span, age: Span, ahead_of_urgent: bool) -> bool {
        if class.exempt || class.is_urgent() {
            return false;
        }
        if self.thresholds.request_age_max.is_some_and(|max| age > max) {
            return true;
        }
        let stage = if class.transaction { self.workers.max(self.storage) } else { self.workers };
        let own = self.thresholds.pressure(delay);
        if ahead_of_urgent || class.level == Level::Sheddable {
            return !own.max(stage.pressure()).admits(class.level);
        }
        match class.level {
            Level::Critical => own == Pressure::Overload && (stage == Stage::Sustained || !self.starts),
            _ if stage == Stage::Sustained => true,
            _ => delay >= self.thresholds.target_delay() && stage >= Stage::Overload,
        }
    }

    /// Returns whether work that is not shed may start in this turn.
    pub fn may_start(&self, class: Class, urgent: bool) -> bool {
        self.starts && (urgent || !class.transaction || !self.holds_transactions)
    }
}
