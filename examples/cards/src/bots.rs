//! Scripted players that claim mail, finish quests, buy and trade. They play on through the crash of a provider.

use std::sync::OnceLock;

use linkstead::client::Error;
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead_kit::KitError;
use linkstead_kit::economy::{
    LedgerError, ShopError, ShopRequests, TradeError, TradeRequests, WalletRequests,
};
use linkstead_kit::mail::{MailError, MailRequests};
use linkstead_kit::messages::{
    Buy, ClaimQuest, ConfirmTrade, Goods, LetterId, ListQuests, Offer, Paging, PlayerId, PutGoods, Trade,
    TradeId,
};
use linkstead_kit::quests::{QuestError, QuestRequests};

use crate::collection::{CardError, Cards};
use crate::messages::OpenPack;

/// The summary counts the steps `Mail.claim`, `buy`, `buy at a new price` and `complete a trade`.
#[derive(Default)]
pub struct Collector {
    /// The shop at the start of the run.
    first_offers: OnceLock<Vec<Offer>>,
}

impl Scenario for Collector {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let result = match bot.random.below(5) {
            0 => claim(bot).await,
            1 => self.buy(bot).await,
            2 => pursue_quest(bot).await,
            _ => trade(bot).await,
        };
        bot.think().await;
        match result {
            // Each round reads the state again.
            Err(Failure::Request { error, .. }) if error.is_outage() || is_expected_refusal(&error) => Ok(()),
            result => result,
        }
    }
}

impl Collector {
    async fn buy(&self, bot: &mut Bot) -> Result<(), Failure> {
        let offers = bot.request(ShopRequests::OFFERS, Paging::default()).await?.offers;
        let mut first = self.first_offers.get_or_init(|| offers.clone()).iter();
        let Some(offer) = bot.random.pick(&offers) else { return Ok(()) };
        let has_changed = first.any(|old| old.id == offer.id && old.price != offer.price);
        let step = if has_changed { "buy at a new price" } else { "buy" };
        let request = Buy::new(offer);
        let bought = bot.timed(step, bot.client().request_once(ShopRequests::BUY, request)).await;
        bought.map(drop).map_err(|error| Failure::Request { step, error })
    }
}

/// Bots choose at random, and race with each other and with their own requests from before an outage.
fn is_expected_refusal(error: &Error) -> bool {
    error.is(LedgerError::InsufficientFunds)
        || error.is(CardError::NotEnoughCoins)
        || matches!(error.game(), Some(QuestError::AlreadyClaimed | QuestError::NotFinished))
        || matches!(
            error.game(),
            Some(
                ShopError::NotOnSale
                    | ShopError::PriceChanged
                    | ShopError::GoodsChanged
                    | ShopError::LimitReached
            )
        )
        || matches!(
            error.game(),
            Some(TradeError::NoSuchTrade | TradeError::TradeChanged | TradeError::TooManyTrades)
        )
        || matches!(
            error.game(),
            Some(MailError::NoSuchLetter | MailError::AlreadyClaimed | MailError::InboxFull)
        )
        || matches!(error.game(), Some(KitError::RateLimited | KitError::SamePlayer | KitError::NoSuchPlayer))
}

async fn claim(bot: &mut Bot) -> Result<(), Failure> {
    for letter in bot.request(MailRequests::INBOX, Paging::default()).await?.letters {
        let id = LetterId::default().with_id(letter.id);
        if !letter.is_claimed {
            bot.request(MailRequests::CLAIM, id).await?;
        }
        bot.request(MailRequests::REMOVE, id).await?;
    }
    Ok(())
}

/// Sends each claim twice, and also for quests that are already claimed, which must not pay again.
async fn pursue_quest(bot: &mut Bot) -> Result<(), Failure> {
    let client = bot.client();
    for quest in bot.request(QuestRequests::LIST, ListQuests::default()).await?.quests {
        if quest.progress == quest.goal && (!quest.is_claimed || bot.random.below(4) == 0) {
            let step = "claim a quest";
            let claim =
                || client.request_once(QuestRequests::CLAIM, ClaimQuest::default().with_quest(&quest.id));
            let twice = async {
                let (first, second) = tokio::join!(claim(), claim());
                first.or(second)
            };
            bot.timed(step, twice).await.map_err(|error| Failure::Request { step, error })?;
        } else if quest.id == "packs" && !quest.is_claimed {
            let step = "open a pack";
            let open = client.request_once(Cards::OPEN_PACK, OpenPack::default());
            bot.timed(step, open).await.map_err(|error| Failure::Request { step, error })?;
            bot.request(Cards::COLLECTION, ()).await?;
        }
    }
    Ok(())
}

/// Takes the next step in one of the open trades, or opens one.
async fn trade(bot: &mut Bot) -> Result<(), Failure> {
    let trades = bot.request(TradeRequests::LIST, Paging::default()).await?.trades;
    let Some(trade) = bot.random.pick(&trades) else {
        let other = bot.random.below(bot.bots().into()) as u32;
        return bot
            .request(TradeRequests::BEGIN, PlayerId::default().with_account(bot.account_of(other)))
            .await
            .map(drop);
    };
    let own = usize::from(trade.sides[1].account == bot.account());
    if bot.random.below(20) == 0 {
        return bot.request(TradeRequests::CANCEL, TradeId::default().with_id(trade.id)).await;
    }
    if trade.sides[own].goods.is_empty() {
        return put_goods(bot, trade).await;
    }
    let step = if trade.sides[1 - own].is_confirmed { "complete a trade" } else { "confirm a trade" };
    let request = ConfirmTrade::default().with_id(trade.id).with_revision(trade.revision);
    let confirmed = bot.timed(step, bot.client().request_once(TradeRequests::CONFIRM, request)).await;
    confirmed.map(drop).map_err(|error| Failure::Request { step, error })
}

async fn put_goods(bot: &mut Bot, trade: &Trade) -> Result<(), Failure> {
    let mut cards = bot.request(WalletRequests::BALANCES, Paging::default()).await?.goods;
    cards.retain(|goods| goods.asset != crate::collection::COINS);
    let Some(owned) = bot.random.pick(&cards) else { return Ok(()) };
    let goods = Goods::new(&owned.asset, 1 + bot.random.below(owned.amount.div_ceil(4)));
    bot.request(TradeRequests::PUT, PutGoods::default().with_id(trade.id).with_goods(goods)).await.map(drop)
}
