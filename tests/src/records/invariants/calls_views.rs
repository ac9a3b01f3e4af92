//! A dead peer is shown online for at most two heartbeats. Eventually every provider sees every peer as
//! online, with its current epoch and services, and no call is left.
//! Holds: C-05, C-06, C-14, C-16, C-17, C-38.

use base::Span;
use mesh::State;

use super::super::calls;
use super::{Invariant, Ledger, Seen, Verdict, hold};

/// The missed heartbeats that make a node suspect, plus one tick.
const SHOWN_MAX: Span = Span(calls::HEARTBEAT.0 * 2 + 1_000);

#[derive(Debug, Default)]
pub struct Views;

impl Invariant for Views {
    fn name(&self) -> &'static str {
        "views are accurate"
    }

    fn see(&mut self, ledger: &Ledger, seen: &Seen<'_>) -> Verdict {
        match seen {
            Seen::LocalStates => nobody_false(ledger),
            Seen::Rests => all_right(ledger),
            _ => Ok(()),
        }
    }
}

fn nobody_false(ledger: &Ledger) -> Verdict {
    let Some((viewer, view)) = ledger.book.looked else { return Ok(()) };
    for sight in &ledger.book.views[&viewer].sights {
        let gone = ledger.book.gone_since(sight.pid).filter(|_| sight.state == State::Online);
        let Some(gone) = gone else { continue };
        // A hello may arrive after its sender has gone, and a new connection has missed no heartbeat.
        let since = gone.max(view).max(ledger.book.dialled_at(viewer, sight.pid));
        hold(ledger.now.since(since) <= SHOWN_MAX, || {
            format!("p{viewer} shows {} online, but it has been down since {gone}", sight.pid)
        })?;
    }
    Ok(())
}

fn all_right(ledger: &Ledger) -> Verdict {
    for (viewer, view) in &ledger.book.views {
        hold(view.is_quiet, || format!("p{viewer} still has calls"))?;
        for (who, other) in ledger.book.views.iter().filter(|(who, _)| *who != viewer) {
            let sight = view.sights.iter().find(|sight| sight.pid.who == *who);
            let right = sight.is_some_and(|sight| {
                sight.state == State::Online
                    && sight.pid == other.pid
                    && sight.offers.as_deref() == Some(other.offers.as_str())
            });
            hold(right, || {
                format!("p{viewer} sees {sight:?} of {}, which offers {}", other.pid, other.offers)
            })?;
        }
    }
    Ok(())
}
