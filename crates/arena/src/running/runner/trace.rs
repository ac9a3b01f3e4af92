//! Starts the traces of sampled ticks. The phases add their own spans.

use node::trace::{self, Span};

use super::{Runner, Stop};
use crate::stats::TickTimes;

impl Runner {
    /// Returns the root span of the next tick, if that is sampled.
    pub(super) fn sample_tick(&mut self) -> Option<Span> {
        if !self.sampler.sample() {
            return None;
        }

        let mut span = Span::root(&format!("{} tick", self.shared.game.name));
        span.set("linkstead.node", &self.shared.node);
        span.set("linkstead.match", &self.journal.id);
        span.set("linkstead.tick", &(self.state.ledger.tick + 1));
        Some(span)
    }
}

/// Runs a tick within its root span.
pub(super) async fn traced(
    span: Span,
    tick: impl Future<Output = Result<TickTimes, Stop>> + Unpin,
) -> Result<TickTimes, Stop> {
    let ticking = async {
        let ticked = tick.await;
        match &ticked {
            Err(Stop::Aborted(abort)) => trace::fail_current(abort),
            Err(Stop::Deposed) => trace::fail_current(&"another host has taken the match over"),
            Ok(_) | Err(Stop::Finished(_) | Stop::Released(_) | Stop::Unloaded | Stop::Idle) => {}
        }
        ticked
    };
    span.around(Box::pin(ticking)).await
}
