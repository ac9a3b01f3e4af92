//! The declaration of a board's seasons, and the times that follow from it.

use std::time::{Duration, SystemTime};

use parking_lot::Mutex;
use prost::Message;

use super::records::SeasonRecord;
use super::schedule::{Schedule, Window, unix_ms};
use crate::common::{Common, millis};
use crate::leaderboards::BRACKET_SIZE_MAX;
use crate::mail::{Draft, Mail};
use crate::messages::{Attachment, Goods, SeasonReward};

/// Keeps a prize within the size of a timer's message.
const REWARDS_BYTES_MAX: usize = 60 * 1024;
const FEE_GOODS_MAX: usize = 16;
const REVIEW_MAX: Duration = Duration::from_secs(365 * 86_400);

/// The schedule, fee, brackets and rewards of a board, for [`Kit::seasons`](crate::Kit::seasons).
#[derive(Debug, Clone)]
#[must_use]
pub struct Season {
    starts: String,
    ends: Option<String>,
    zone: String,
    review: Duration,
    fee: Vec<Goods>,
    bracket_size: Option<u32>,
    rewards: Vec<SeasonReward>,
}

/// A board's name and its seasons, not yet validated.
pub(super) struct Declared(pub String, pub Season);

/// A validated [`Season`].
pub(super) struct Rules {
    season: Season,
    schedule: Schedule,
    /// Cached, because a search takes dozens of evaluations of the expression.
    window: Mutex<Option<Window>>,
}

impl Season {
    /// Starts a season at each time of a cron expression in a zone such as `Europe/Berlin`. It lasts until the next.
    pub fn starting(cron: &str, zone: &str) -> Self {
        Self {
            starts: cron.to_owned(),
            ends: None,
            zone: zone.to_owned(),
            review: Duration::ZERO,
            fee: Vec::new(),
            bracket_size: None,
            rewards: Vec::new(),
        }
    }

    /// Ends each season at the next time of this expression, unless another season starts earlier.
    pub fn ending(mut self, cron: &str) -> Self {
        self.ends = Some(cron.to_owned());
        self
    }

    /// Delays the rewards after the end, so that operators can remove cheaters first.
    pub fn review(mut self, delay: Duration) -> Self {
        self.review = delay;
        self
    }

    /// Adds a countable asset to the price of joining, which goes to the ledger's sink `seasons`.
    pub fn fee(mut self, asset: &str, amount: u64) -> Self {
        self.fee.push(Goods::new(asset, amount));
        self
    }

    /// Fills brackets of 2 to 1,000 players in the order of joining. Each has its own ranks and rewards.
    pub fn brackets(mut self, size: u32) -> Self {
        self.bracket_size = Some(size);
        self
    }

    /// Adds the reward for the next ranks. Begin with the best.
    pub fn reward(mut self, reward: SeasonReward) -> Self {
        self.rewards.push(reward);
        self
    }

    /// Validates the cron expressions and the time zone, as a provider's start does.
    ///
    /// # Errors
    ///
    /// Returns the mistake, or that the season would never end.
    pub fn check_schedule(&self) -> Result<(), String> {
        self.schedule().map(drop)
    }

    fn schedule(&self) -> Result<Schedule, String> {
        Schedule::new(&self.starts, self.ends.as_ref().unwrap_or(&self.starts), &self.zone)
    }

    pub(super) fn has_rewards(&self) -> bool {
        !self.rewards.is_empty()
    }

    fn check(&self, common: &Common, mail: &Mail) -> Result<(), String> {
        for reward in &self.rewards {
            let invalid = |error| {
                let rank = Some(reward.last_rank).filter(|it| *it != u64::MAX);
                let ranks = rank.map_or("the last ranks".to_owned(), |rank| format!("rank {rank}"));
                format!("the letter for {ranks} is invalid: {error}; [game.kit.mail] has the limits")
            };
            mail.check(&reward.draft(reward.last_rank)).map_err(invalid)?;
        }
        let ranks = [0].into_iter().chain(self.rewards.iter().map(|reward| reward.last_rank));
        let bytes: usize = self.rewards.iter().map(Message::encoded_len).sum();
        let has_valid_size =
            self.bracket_size.is_none_or(|size| (2..=BRACKET_SIZE_MAX).contains(&(size as usize)));
        let has_valid_fee = self.fee.len() <= FEE_GOODS_MAX && self.fee.iter().all(|goods| goods.amount > 0);
        let conditions = [
            (
                ranks.is_sorted_by(|one, next| one < next),
                "the last ranks of the rewards must increase from 1",
            ),
            (bytes <= REWARDS_BYTES_MAX, "the rewards exceed 60 KiB"),
            (has_valid_size, "a bracket must have 2 to 1,000 players"),
            (has_valid_fee, "a fee has at most 16 assets, each with an amount from 1"),
            (
                self.fee.is_empty() || common.has("economy"),
                "a fee needs the ledger; enable the part `economy`",
            ),
            (self.review <= REVIEW_MAX, "the review exceeds 365 days"),
        ];
        conditions.into_iter().find(|(holds, _)| !holds).map_or(Ok(()), |(_, why)| Err(why.to_owned()))
    }
}

impl SeasonReward {
    /// Creates a letter for the ranks up to `last_rank`. With `u64::MAX`, every remaining player with a rank gets it.
    pub fn new(last_rank: u64, subject: &str) -> Self {
        Self::default().with_last_rank(last_rank).with_subject(subject)
    }

    /// Adds an amount of goods.
    #[must_use]
    pub fn attach(self, kind: &str, amount: u64) -> Self {
        self.with_attachments(Attachment::default().with_kind(kind).with_amount(amount))
    }

    pub(super) fn draft(&self, rank: u64) -> Draft {
        let fill = |text: &str| text.replace("{rank}", &rank.to_string());
        self.attachments
            .iter()
            .cloned()
            .fold(Draft::new(fill(&self.subject)).body(fill(&self.body)), Draft::attachment)
    }
}

impl Rules {
    pub fn new(season: &Season, common: &Common, mail: &Mail) -> Result<Self, String> {
        season.check(common, mail)?;
        Ok(Self { season: season.clone(), schedule: season.schedule()?, window: Mutex::default() })
    }

    pub fn window(&self, now: SystemTime) -> Window {
        let now_ms = unix_ms(Some(now));
        let mut cached = self.window.lock();
        cached.take_if(|it| now_ms < it.start || (1..=now_ms).contains(&it.next));
        *cached.get_or_insert_with(|| self.schedule.window(now))
    }

    pub fn fee(&self) -> &[Goods] {
        &self.season.fee
    }

    pub fn attachments(&self) -> Vec<&Attachment> {
        self.season.rewards.iter().flat_map(|reward| &reward.attachments).collect()
    }

    /// Returns the record of a season without entries.
    pub fn record(&self, window: Window) -> SeasonRecord {
        SeasonRecord {
            ends_ms: window.end,
            pays_ms: window.end + millis(self.season.review),
            fee: self.season.fee.clone(),
            bracket_size: self.season.bracket_size.unwrap_or(0),
            rewards: self.season.rewards.clone(),
            ..SeasonRecord::default()
        }
    }
}
