//! Reconnection: dials an address, runs a session, and retries with exponential backoff and jitter.

use std::future::Future;
use std::time::Duration;

use base::backoff::Exponential;
use base::{Span, hash};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::Network;
use crate::machine::Stream;

/// Exponential backoff from `first` to `max`. Each delay is drawn from the upper half of its range, which
/// avoids a thundering herd after a restart. The seed determines every draw.
#[derive(Debug, Clone)]
pub struct Backoff {
    delays: Exponential,
    seed: u64,
    draws: u64,
}

impl Backoff {
    /// `seed`: anything that differs between peers, such as the hash of the node id.
    pub fn new(first: Duration, max: Duration, seed: u64) -> Self {
        Self { delays: Exponential::new(first.into(), max.into()), seed, draws: 0 }
    }

    /// Returns the delay before the next attempt.
    pub fn wait(&mut self) -> Duration {
        let whole = self.delays.next_delay();
        self.draws += 1;
        let half = whole.0 / 2;
        let jitter = hash::mix(self.seed.wrapping_add(self.draws)) % (whole.0 - half + 1);
        Span(half + jitter).into()
    }

    /// Resets the delay after a stable connection.
    pub fn reset(&mut self) {
        self.delays.reset();
    }
}

/// A connection that lasted this long resets the backoff.
const HELD: Duration = Duration::from_secs(5);

/// Repeatedly dials `addr` and runs `session` on the stream, until `cancel`. The session receives the token
/// and ends by itself when it is cancelled, so that it can send a goodbye.
pub async fn keep<S, F>(
    net: Network,
    addr: String,
    mut backoff: Backoff,
    cancel: CancellationToken,
    mut session: S,
) where
    S: FnMut(Stream, CancellationToken) -> F,
    F: Future<Output = ()>,
{
    while !cancel.is_cancelled() {
        let dialled = tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            dialled = net.connect(&addr) => dialled,
        };
        match dialled {
            Ok(stream) => {
                let since = Instant::now();
                session(stream, cancel.clone()).await;
                if since.elapsed() >= HELD {
                    backoff.reset();
                }
            }
            Err(error) => tracing::debug!(%addr, %error, "failed to dial; retrying"),
        }
        let wait = backoff.wait();
        tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            () = tokio::time::sleep(wait) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn waits_double_with_jitter_up_to_the_limit() {
        let mut a = Backoff::new(Duration::from_millis(100), Duration::from_millis(800), 1);
        let mut b = Backoff::new(Duration::from_millis(100), Duration::from_millis(800), 2);
        let waits: Vec<_> = (0..6).map(|_| (a.wait(), b.wait())).collect();
        for (i, whole) in [100u64, 200, 400, 800, 800, 800].into_iter().enumerate() {
            for wait in [waits[i].0, waits[i].1] {
                assert!(
                    wait >= Duration::from_millis(whole / 2) && wait <= Duration::from_millis(whole),
                    "{wait:?}"
                );
            }
        }
        assert!(waits.iter().any(|(a, b)| a != b));
        a.reset();
        assert!(a.wait() <= Duration::from_millis(100));
    }
}
