//! Load-test bots for the arena. They record their submissions and verify the final ranking against them.

use std::collections::BTreeMap;
use std::time::Duration;

use client::bots::{Bot, Failure, Scenario};
use parking_lot::Mutex;

use crate::Arena;
use crate::arena::SIZE;
use crate::messages::{AskMine, AskTop, Listing, Submit};

/// Retries of a request that the cluster rejects temporarily.
const RETRIES_MAX: u32 = 100;
/// Exclusive upper bound of a score, low enough to produce ties.
const POINTS_MAX: u64 = 1_000;
/// Interval at which a bot checks whether the others have finished. It gives up after about half a minute.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
const POLLS_MAX: u32 = 300;
/// Longer than a listing is cached.
const CACHE_EXPIRY: Duration = Duration::from_millis(1_500);

/// The scenario for [`client::bots::run`].
pub fn bots() -> impl Scenario {
    Contender::default()
}

#[derive(Debug, Default)]
struct Contender {
    submissions: Mutex<Submissions>,
}

/// State shared by the bots.
#[derive(Debug, Default)]
struct Submissions {
    /// Each account's best acknowledged score and best sent score.
    best: BTreeMap<String, Best>,
    /// Number of bots that have stopped submitting.
    done: u32,
}

#[derive(Debug, Clone, Copy)]
struct Best {
    sure: i64,
    sent: i64,
}

impl Scenario for Contender {
    /// Runs until the end of the test, so that all submissions precede every bot's final check.
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        while !bot.is_over() {
            self.submit(bot).await?;
            if bot.random.below(4) == 0 {
                let listing = bot.request_with_retry(Arena::TOP, AskTop { count: 10 }, RETRIES_MAX).await?;
                self.check_listing(bot, &listing)?;
            }
            bot.think().await;
        }
        self.submissions.lock().done += 1;
        self.finish(bot).await
    }
}

impl Contender {
    async fn submit(&self, bot: &mut Bot) -> Result<(), Failure> {
        let (me, points) = (bot.account().to_owned(), bot.random.below(POINTS_MAX) as i64);
        {
            let mut submissions = self.submissions.lock();
            let best = submissions.best.entry(me.clone()).or_insert(Best { sure: i64::MIN, sent: points });
            best.sent = best.sent.max(points);
        }
        let response = bot.request_with_retry(Arena::SUBMIT, Submit { points }, RETRIES_MAX).await?;
        let fine = {
            let mut submissions = self.submissions.lock();
            let best =
                submissions.best.entry(me).or_insert(Best { sure: response.best, sent: response.best });
            // The first response may include a score from an earlier run.
            let fine = response.best >= points
                && response.best >= best.sure
                && (best.sure == i64::MIN || response.best <= best.sent);
            *best = Best { sure: response.best, sent: best.sent.max(response.best) };
            fine
        };
        bot.check(fine, format!("submitted {points} but received {response:?}"))
    }

    /// Checks that a listing is sorted and holds only submitted scores.
    fn check_listing(&self, bot: &Bot, listing: &Listing) -> Result<(), Failure> {
        let sorted = listing.rows.windows(2).all(|pair| pair[0].points >= pair[1].points);
        bot.check(sorted, format!("the listing is not sorted: {listing:?}"))?;
        let submissions = self.submissions.lock();
        for row in &listing.rows {
            // An account's earlier score is unknown until its first response.
            let best = submissions.best.get(&row.account).filter(|best| best.sure != i64::MIN);
            bot.check(best.is_none_or(|best| row.points <= best.sent), format!("{row:?} was not submitted"))?;
        }
        Ok(())
    }

    /// Waits for all bots to stop submitting, then checks the listing against the submissions.
    async fn finish(&self, bot: &mut Bot) -> Result<(), Failure> {
        for polls in 0.. {
            let done = self.submissions.lock().done;
            if done == bot.bots() {
                break;
            }
            bot.check(
                polls < POLLS_MAX,
                format!("timed out waiting for the other bots; {done} have finished"),
            )?;
            bot.think_for(POLL_INTERVAL / 2..POLL_INTERVAL).await;
        }
        bot.think_for(CACHE_EXPIRY..CACHE_EXPIRY * 2).await;
        let listing = bot.request_with_retry(Arena::TOP, AskTop { count: SIZE }, RETRIES_MAX).await?;
        self.check_listing(bot, &listing)?;
        let (shown, best) = self.list(&listing);
        let certain = usize::try_from(listing.certain).ok() == Some(listing.rows.len());
        bot.check(certain && shown == best, format!("the listing is {shown:?}, expected {best:?}"))?;
        let mine = bot.request_with_retry(Arena::MINE, AskMine {}, RETRIES_MAX).await?;
        let index = listing.rows.iter().position(|row| row.account == bot.account());
        let fine = match index {
            Some(index) => mine.rank == index as u64 + 1 && mine.points == listing.rows[index].points,
            None => mine.rank == 0 || mine.rank > listing.rows.len() as u64,
        };
        bot.check(fine, format!("own rank is {mine:?}, but the index in the listing is {index:?}"))
    }

    /// Returns the listed and the expected scores of this run's accounts. Ties may be in either order,
    /// because the bots do not know which was submitted first.
    fn list(&self, listing: &Listing) -> (Vec<i64>, Vec<i64>) {
        let submissions = self.submissions.lock();
        let mine = listing
            .rows
            .iter()
            .filter(|row| submissions.best.get(&row.account).is_some_and(|best| best.sure == row.points));
        let shown: Vec<_> = mine.map(|row| row.points).collect();
        let mut best: Vec<_> = submissions.best.values().map(|best| best.sure).collect();
        best.sort_by(|one, other| other.cmp(one));
        // Accounts from an earlier run may occupy some rows.
        let others = listing.rows.iter().filter(|row| !submissions.best.contains_key(&row.account)).count();
        best.truncate(usize::try_from(SIZE).unwrap_or(usize::MAX).saturating_sub(others));
        (shown, best)
    }
}
