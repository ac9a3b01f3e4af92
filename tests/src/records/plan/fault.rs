//! The faults that a plan can schedule. `faults` injects them.

use base::Span;
use servers::Rng;

use super::Setting;
use crate::records::storage::StorageFault;

/// One injected fault.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    Pause {
        who: usize,
        span: Span,
    },
    Crash {
        who: usize,
        span: Span,
    },
    Stop {
        who: usize,
    },
    Disconnect {
        who: usize,
    },
    Silence {
        who: usize,
        up: bool,
        down: bool,
        span: Span,
    },
    Slow {
        who: usize,
        span: Span,
        most: Span,
    },
    Ghost {
        who: usize,
    },
    CacheCrash {
        span: Span,
    },
    CachePause {
        span: Span,
    },
    Storage {
        trouble: StorageFault,
        span: Span,
    },
    StorageCrash,
    /// One provider loses the storage, and drops its unseen commits.
    Sick {
        who: usize,
        span: Span,
    },
    /// The service manager unlists a live provider.
    Unlist {
        who: usize,
        span: Span,
    },
    /// The connections between two providers break.
    Break {
        who: usize,
        other: usize,
    },
    /// Traffic from one provider to another is blocked.
    Shut {
        who: usize,
        other: usize,
        both: bool,
        span: Span,
    },
    /// Frames between two providers are duplicated.
    Double {
        who: usize,
        other: usize,
        span: Span,
    },
}

impl Setting {
    pub(super) fn fault_of_disk(rng: &mut Rng, who: usize) -> Fault {
        let span = |rng: &mut Rng, most| rng.millis(50, most);
        match rng.below(5) {
            0 => Fault::Storage { trouble: StorageFault::Slow(span(rng, 5_000)), span: span(rng, 8_000) },
            1 => Fault::Storage { trouble: StorageFault::Refuses(None), span: span(rng, 6_000) },
            2 => Fault::Storage { trouble: StorageFault::Forgets, span: span(rng, 6_000) },
            3 => Fault::Crash { who, span: span(rng, 1_000) },
            _ => Fault::StorageCrash,
        }
    }

    pub(super) fn fault_of_reconnects(rng: &mut Rng, who: usize) -> Fault {
        let span = |rng: &mut Rng, most| rng.millis(50, most);
        match rng.below(20) {
            0 => Fault::Storage { trouble: StorageFault::Slow(span(rng, 900)), span: span(rng, 20_000) },
            1 | 2 => Fault::Slow { who, span: span(rng, 9_000), most: span(rng, 150) },
            _ => Fault::Disconnect { who },
        }
    }

    pub(super) fn fault_of_clocks(rng: &mut Rng, who: usize) -> Fault {
        let span = |rng: &mut Rng, most| rng.millis(50, most);
        match rng.below(3) {
            0 => Fault::Pause { who, span: span(rng, 12_000) },
            1 => Fault::Silence { who, up: true, down: true, span: span(rng, 14_000) },
            _ => Fault::Slow { who, span: span(rng, 9_000), most: span(rng, 3_000) },
        }
    }
}
