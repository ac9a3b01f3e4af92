//! Spare file descriptors, which let the ops and probe ports accept when the process has no other left.

use std::io::PipeReader;

use parking_lot::Mutex;

/// Connections that can be served at once without a free descriptor. Further ones wait in the backlog.
const SPARES: usize = 16;

static RESERVE: Mutex<Vec<PipeReader>> = Mutex::new(Vec::new());

/// Refills the reserve when it is dropped. A connection drops it right after its socket, before another port
/// takes the freed descriptor.
#[derive(Debug)]
pub(super) struct Refill;

impl Drop for Refill {
    fn drop(&mut self) {
        fill();
    }
}

/// Opens missing spares, as far as descriptors are free.
pub(super) fn fill() {
    top_up(&mut RESERVE.lock());
}

/// Closes a spare and calls `open`. If that does not use the descriptor, it becomes a spare again.
pub(crate) fn lend<T>(open: impl FnOnce() -> T) -> Option<T> {
    let mut reserve = RESERVE.lock();
    // The last one stays, because the others are its duplicates.
    if reserve.len() < 2 {
        return None;
    }
    reserve.pop();
    let opened = open();
    top_up(&mut reserve);
    Some(opened)
}

fn top_up(reserve: &mut Vec<PipeReader>) {
    while reserve.len() <= SPARES {
        let spare = reserve.first().map_or_else(|| Ok(std::io::pipe()?.0), PipeReader::try_clone);
        let Ok(spare) = spare else { return };
        reserve.push(spare);
    }
}
