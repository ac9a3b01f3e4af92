//! The table `[boards]`.

use linkstead::settings::Time;
use linkstead_kit::Kit;
use linkstead_kit::leaderboards::{Board, Scoring};
use linkstead_kit::messages::SeasonReward;
use linkstead_kit::seasons::Season;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::file::{Amounts, Mistakes};

/// The highest value of `game.kit.mail.subject_max`.
const SUBJECT_CHARS_MAX: usize = 200;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct BoardToml {
    /// Which points rank first. It cannot change once the board has entries.
    order: Order,
    /// How a score changes a player's points.
    scoring: ScoringToml,
    /// A schedule on which the board starts empty.
    season: Option<SeasonToml>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum Order {
    #[default]
    HighestFirst,
    LowestFirst,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum ScoringToml {
    /// The better one stays.
    #[default]
    Best,
    /// It replaces them.
    Latest,
    /// It is added.
    Sum,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SeasonToml {
    /// A cron expression, such as "0 4 * * MON" for Mondays at 04:00.
    starts: String,
    /// A cron expression for an end before the next start.
    ends: Option<String>,
    /// The time zone of both, such as "Europe/Berlin". Unless it is set, UTC.
    zone: Option<String>,
    /// The time between the end and the rewards, in which operators can remove cheaters.
    review: Option<Time>,
    /// The price of joining.
    #[serde(default)]
    fee: Amounts,
    /// The size of the groups, 2 to 1,000, that have their own ranks and rewards.
    brackets: Option<u32>,
    /// The letters for the ranks. Begin with the best.
    #[serde(default)]
    rewards: Vec<RewardToml>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct RewardToml {
    /// The last rank that gets this letter. Without it, every remaining player does.
    last_rank: Option<u64>,
    /// `{rank}` stands for the player's rank.
    subject: String,
    /// The letter's text, also with `{rank}`.
    #[serde(default)]
    body: String,
    /// The attached assets, with their amounts.
    #[serde(default)]
    goods: Amounts,
}

impl BoardToml {
    pub fn check(&self, name: &str, mistakes: &mut Mistakes<'_>) {
        mistakes.add(&format!("boards.{name}"), self.board(name).check());
        if let Some(season) = &self.season {
            season.check(&format!("boards.{name}.season"), mistakes);
        }
    }

    /// Returns the fee and the goods of each reward, with their keys.
    pub fn goods(&self, name: &str) -> Vec<(String, &Amounts)> {
        let Some(season) = &self.season else { return Vec::new() };
        let rewards = season.rewards.iter().enumerate();
        let rewards =
            rewards.map(|(index, it)| (format!("boards.{name}.season.rewards.{index}.goods"), &it.goods));
        rewards.chain([(format!("boards.{name}.season.fee"), &season.fee)]).collect()
    }

    pub fn add_to(&self, name: &str, kit: Kit) -> Kit {
        match &self.season {
            Some(season) => kit.seasons(self.board(name), season.season()),
            None => kit.leaderboards([self.board(name)]),
        }
    }

    fn board(&self, name: &str) -> Board {
        let board = Board::new(name).scoring(match self.scoring {
            ScoringToml::Best => Scoring::Best,
            ScoringToml::Latest => Scoring::Latest,
            ScoringToml::Sum => Scoring::Sum,
        });
        match self.order {
            Order::HighestFirst => board,
            Order::LowestFirst => board.lowest_first(),
        }
    }
}

impl SeasonToml {
    fn check(&self, table: &str, mistakes: &mut Mistakes<'_>) {
        // Each step adds one key to valid ones, so that the first failure names its line.
        let steps = [
            ("zone", Season::starting("0 4 * * *", self.zone())),
            ("starts", Season::starting(&self.starts, self.zone()).ending("0 4 * * *")),
            (if self.ends.is_some() { "ends" } else { "starts" }, self.schedule()),
        ];
        if let Some((key, why)) = steps.iter().find_map(|(key, it)| Some((key, it.check_schedule().err()?))) {
            mistakes.add(&format!("{table}.{key}"), Err(why));
        }

        let is_size = self.brackets.is_none_or(|size| (2..=1_000).contains(&size));
        mistakes.require(is_size, &format!("{table}.brackets"), "use 2 to 1,000 players");

        let mut previous = 0;
        for (index, reward) in self.rewards.iter().enumerate() {
            let why = "the last ranks must increase from 1, and only the last reward may have none";
            mistakes.require(
                reward.last_rank() > previous,
                &format!("{table}.rewards.{index}.last_rank"),
                why,
            );
            mistakes.require(
                (1..=SUBJECT_CHARS_MAX).contains(&reward.subject.chars().count()),
                &format!("{table}.rewards.{index}.subject"),
                "enter 1 to 100 characters, or up to 200 with game.kit.mail.subject_max",
            );
            previous = reward.last_rank();
        }
    }

    fn zone(&self) -> &str {
        self.zone.as_deref().unwrap_or("UTC")
    }

    fn schedule(&self) -> Season {
        self.ends.iter().fold(Season::starting(&self.starts, self.zone()), |season, ends| season.ending(ends))
    }

    fn season(&self) -> Season {
        let mut season = self.schedule().review(self.review.map(|it| it.0).unwrap_or_default());
        season = self.brackets.into_iter().fold(season, Season::brackets);
        season = self.fee.iter().fold(season, |season, (asset, amount)| season.fee(asset, *amount));
        self.rewards.iter().map(RewardToml::reward).fold(season, Season::reward)
    }
}

impl RewardToml {
    fn last_rank(&self) -> u64 {
        self.last_rank.unwrap_or(u64::MAX)
    }

    fn reward(&self) -> SeasonReward {
        let letter = SeasonReward::new(self.last_rank(), &self.subject).with_body(&self.body);
        self.goods.iter().fold(letter, |letter, (asset, amount)| letter.attach(asset, *amount))
    }
}
