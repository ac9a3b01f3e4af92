//! Ticks for a periodic loop that sleeps while it has no work. The loop itself decides whether it has any.

use std::sync::atomic::{AtomicU8, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout_at};

/// The next tick comes after one period.
const TICKING: u8 = 0;
/// There was an event since the last call of `tick`.
const WOKEN: u8 = 1;
/// The loop needs a notification.
const SLEEPING: u8 = 2;

/// The ticks of one loop, which any thread can wake.
#[derive(Debug, Default)]
pub struct Ticker {
    state: AtomicU8,
    woken: Notify,
}

impl Ticker {
    /// Makes the loop tick within one period, and returns whether it was sleeping. Under load this is one atomic read.
    #[inline]
    pub fn wake(&self) -> bool {
        let was_sleeping = self.state.load(Ordering::Relaxed) != WOKEN
            && self.state.swap(WOKEN, Ordering::AcqRel) == SLEEPING;
        if was_sleeping {
            self.woken.notify_one();
        }
        was_sleeping
    }

    /// Forgets the events so far, which saves one tick. It would lose an event of another thread.
    pub fn reset(&self) {
        self.state.store(TICKING, Ordering::Release);
    }

    /// Waits for `period`, and then until `idle_time` has passed since this call or the loop is woken.
    ///
    /// After an event it waits only for `period`, because the caller may have computed `idle_time` before that event.
    pub fn tick(&self, period: Duration, idle_time: Duration) -> impl Future<Output = ()> + '_ {
        let sleeps = idle_time > period && self.state.swap(SLEEPING, Ordering::AcqRel) != WOKEN;
        if !sleeps {
            self.reset();
        }
        pause(period, if sleeps { idle_time } else { period }, self.woken.notified())
    }
}

/// Waits for `event`, but at least for `min`, and beyond that at most until `max` has passed since this call.
pub fn pause<F: Future>(min: Duration, max: Duration, event: F) -> impl Future<Output = ()> {
    let began = Instant::now();
    async move {
        // The event comes first, so that an idle thread does not wake at `min`.
        if max > min {
            let _ = timeout_at(began + max, event).await;
        }
        if began.elapsed() < min {
            sleep_until(began + min).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the milliseconds that a tick with a period of 100 takes.
    async fn tick_ms(ticker: &Ticker, idle_ms: u64, wake_after_ms: Option<u64>) -> u128 {
        let began = Instant::now();
        let mut tick = Box::pin(ticker.tick(Duration::from_millis(100), Duration::from_millis(idle_ms)));
        if let Some(delay_ms) = wake_after_ms {
            timeout_at(began + Duration::from_millis(delay_ms), &mut tick).await.unwrap_err();
            ticker.wake();
        }
        tick.await;
        began.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn event_ends_the_sleep_but_not_the_period() {
        assert_eq!(tick_ms(&Ticker::default(), 0, None).await, 100);
        assert_eq!(tick_ms(&Ticker::default(), 900, None).await, 900);
        assert_eq!(tick_ms(&Ticker::default(), 900, Some(30)).await, 100);
        assert_eq!(tick_ms(&Ticker::default(), 900, Some(400)).await, 400);
    }

    #[tokio::test(start_paused = true)]
    async fn event_before_the_sleep_shortens_one_tick() {
        let ticker = Ticker::default();
        ticker.wake();
        assert_eq!(tick_ms(&ticker, 900, None).await, 100);
        assert_eq!(tick_ms(&ticker, 900, None).await, 900);
    }
}
