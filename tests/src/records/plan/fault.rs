//! The faults that a plan can schedule. `faults` injects them.

use base::Span;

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
