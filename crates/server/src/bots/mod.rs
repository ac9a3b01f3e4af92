//! Bots that use the parts of a file at random, for `bots`, `dev --bots` and `simulate`. They know none of its rules,
//! so every refusal with a code of the kit is expected.

mod packets;
mod relay;

use std::ops::RangeInclusive;

use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::economy::ShopRequests;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::leaderboards::BoardRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::{
    AddToCounter, Buy, ClaimQuest, DisplayName, LetterId, ListQuests, Paging, PlayerId, ReadBoard, SendLine,
    SpendEnergy, SubmitScore,
};
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::quests::QuestRequests;
use linkstead_kit::unverified::{Allowance, UnverifiedRequests};

use crate::file::GameToml;
use crate::parts::Part;

/// The bots of one chat room.
const ROOM_SIZE: u32 = 20;

pub(crate) struct Player(Vec<Step>);

enum Step {
    Profile,
    Befriend,
    Chat,
    ClaimMail,
    Buy,
    ClaimQuests,
    Score(String, RangeInclusive<i64>),
    Count(String, RangeInclusive<i64>),
    Spend(String, RangeInclusive<i64>),
    Play(String),
}

impl Player {
    pub fn new(file: &GameToml) -> Self {
        let of_part = |part| match part {
            Part::Friends => Some(Step::Befriend),
            Part::Chat => Some(Step::Chat),
            Part::Mail => Some(Step::ClaimMail),
            Part::Economy => Some(Step::Buy),
            Part::Quests => Some(Step::ClaimQuests),
            _ => None,
        };
        let range = |allowance: &Allowance| allowance.min..=allowance.max;

        let mut steps = vec![Step::Profile];
        steps.extend(file.parts().into_iter().filter_map(of_part));
        steps.extend(file.clients.scores.iter().map(|(name, it)| Step::Score(name.clone(), range(it))));
        steps.extend(file.clients.counters.iter().map(|(name, it)| Step::Count(name.clone(), range(it))));
        steps.extend(file.clients.energy.iter().map(|(name, it)| Step::Spend(name.clone(), range(it))));
        steps.extend(file.matches.keys().cloned().map(Step::Play));
        Self(steps)
    }
}

impl Scenario for Player {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let index = bot.random.below(self.0.len() as u64) as usize;
        let result = self.0[index].take(bot).await;
        bot.think().await;

        match result {
            Err(Failure::Request { error, .. }) if error.game_code().is_some() || error.is_outage() => Ok(()),
            result => result,
        }
    }
}

impl Step {
    async fn take(&self, bot: &mut Bot) -> Result<(), Failure> {
        match self {
            Self::Profile => bot.request(ProfileRequests::MINE, Default::default()).await.map(drop),
            Self::Befriend => {
                let other = bot.random.below(bot.bots().into()) as u32;
                let other = PlayerId::default().with_account(bot.account_of(other));
                bot.request(FriendRequests::REQUEST, other).await.map(drop)
            }
            Self::Chat => {
                let room = DisplayName::default().with_name(format!("bots{}", bot.index / ROOM_SIZE));
                let room = bot.request(ChatRequests::JOIN_ROOM, room).await?;
                bot.request_once(
                    ChatRequests::SEND,
                    SendLine::default().with_conversation(room).with_text("Hello"),
                )
                .await
                .map(drop)
            }
            Self::ClaimMail => claim_mail(bot).await,
            Self::Buy => {
                let offers = bot.request(ShopRequests::OFFERS, Paging::default()).await?.offers;
                let Some(offer) = bot.random.pick(&offers) else { return Ok(()) };
                bot.request_once(ShopRequests::BUY, Buy::new(offer)).await.map(drop)
            }
            Self::ClaimQuests => claim_quests(bot).await,
            Self::Score(board, range) => {
                let score = SubmitScore::default().with_board(board).with_score(pick(bot, range));
                bot.request_once(UnverifiedRequests::SUBMIT_SCORE, score).await?;
                bot.request(BoardRequests::TOP, ReadBoard::default().with_board(board)).await.map(drop)
            }
            Self::Count(name, range) => {
                let added = AddToCounter::default().with_counter(name).with_amount(pick(bot, range) as u32);
                bot.request_once(UnverifiedRequests::ADD_TO_COUNTER, added).await.map(drop)
            }
            Self::Spend(id, range) => {
                let spent = SpendEnergy::default().with_id(id).with_amount(pick(bot, range) as u32);
                bot.request_once(UnverifiedRequests::SPEND_ENERGY, spent).await.map(drop)
            }
            Self::Play(queue) => relay::play(bot, queue).await,
        }
    }
}

async fn claim_mail(bot: &mut Bot) -> Result<(), Failure> {
    let letters = bot.request(MailRequests::INBOX, Paging::default()).await?.letters;
    let Some(letter) = letters.iter().find(|letter| !letter.is_claimed) else { return Ok(()) };
    bot.request(MailRequests::CLAIM, LetterId::default().with_id(letter.id)).await.map(drop)
}

async fn claim_quests(bot: &mut Bot) -> Result<(), Failure> {
    let quests = bot.request(QuestRequests::LIST, ListQuests::default()).await?.quests;
    let Some(quest) = quests.iter().find(|it| it.progress == it.goal && !it.is_claimed) else {
        return Ok(());
    };
    bot.request_once(QuestRequests::CLAIM, ClaimQuest::default().with_quest(&quest.id)).await.map(drop)
}

fn pick(bot: &mut Bot, range: &RangeInclusive<i64>) -> i64 {
    let span = range.end().abs_diff(*range.start()).saturating_add(1);
    range.start().saturating_add_unsigned(bot.random.below(span))
}
