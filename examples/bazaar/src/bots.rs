//! Load-test bots for the bazaar. They log in, make, buy and withdraw offers, transfer coins and send parcels
//! that must be returned. They validate every response and push.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::Retry;
use client::Error;
use client::bots::{Bot, Failure, Scenario};
use parking_lot::Mutex;
use prost::Message;
use wire::Rpc;

use crate::codes::Refusal;
use crate::ledger::{Came, Earned, Ledger, Own};
use crate::messages::{
    Arrived, AskParcel, Balance, Course, Enter, List, Listed, Look, MakeOffer, Open, Received, Returned,
    SendParcel, Sold, Take, Transfer, Withdraw,
};
use crate::rules::{AMOUNT_MAX, KINDS, OFFERS_MAX};
use crate::{Bank, Market, Post};

/// Retries of a request before the bot gives up.
const RETRIES_MAX: u32 = 100;
/// Delay before a request with an unknown outcome is retried under the same number.
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Polls of a parcel before the bot gives up. About a minute, which is enough for another provider to take
/// over from a failed one.
const PARCEL_POLLS_MAX: u32 = 800;

/// The scenario for [`client::bots::run`].
pub fn bots() -> impl Scenario {
    Trader::default()
}

#[derive(Debug, Default)]
struct Trader {
    ledger: Mutex<Ledger>,
    /// Each account's expected state, kept between rounds.
    expected: Mutex<BTreeMap<String, Expected>>,
}

/// The expected state of a bot's account.
#[derive(Debug, Clone, Default)]
struct Expected {
    own: Own,
    /// The next request number.
    next: u64,
    coins: u64,
    /// The coins that operators had granted and confiscated when the bot last requested them.
    grants: (u64, u64),
}

impl Expected {
    fn number(&mut self) -> u64 {
        self.next += 1;
        self.next
    }
}

/// The trades that were acknowledged before a request was sent.
struct Before {
    earned: Earned,
    sold: BTreeSet<u64>,
}

impl Scenario for Trader {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let me = bot.account().to_owned();
        let expected = self.expected.lock().remove(&me);
        let mut expected = match expected {
            Some(expected) => expected,
            None => self.begin(bot, &me).await?,
        };
        let kind = KINDS[bot.random.below(KINDS.len() as u64) as usize];
        self.buy(bot, &me, &mut expected, kind).await?;
        bot.think().await;
        self.sell(bot, &me, &mut expected, kind).await?;
        bot.think().await;
        self.give(bot, &me, &mut expected).await?;
        if bot.random.below(3) == 0 {
            self.withdraw(bot, &me, &mut expected).await?;
        }
        if bot.random.below(4) == 0 {
            self.send_undeliverable(bot, &me, &mut expected, kind).await?;
        }
        let before = self.before(&me, &expected);
        let balance = accepted(call_with_retry(bot, Bank::BALANCE, Look {}).await?, "balance")?;
        self.check_balance(bot, &me, &mut expected, &before, Some(balance)).await?;
        self.check_pushes(bot, &me, &expected).await?;
        self.expected.lock().insert(me, expected);
        Ok(())
    }
}

impl Trader {
    /// Logs in and takes the current balance as the baseline. The ledger must explain every later change.
    async fn begin(&self, bot: &mut Bot, me: &str) -> Result<Expected, Failure> {
        let entered = accepted(call_with_retry(bot, Bank::ENTER, Enter {}).await?, "enter")?;
        bot.check(entered.account == me && entered.visits > 0, format!("logged in as {entered:?}"))?;
        let before = self.ledger.lock().earned(me);
        let opened = accepted(call_with_retry(bot, Bank::OPEN, Open {}).await?, "open")?;
        let after = self.ledger.lock().earned(me);
        let balance = opened.balance.unwrap_or_default();
        let mut own = Own::new(balance.coins, before, after);
        own.items = balance.items;
        own.offers = self.offers_before(bot, me, &balance.offers).await?;
        Ok(Expected { own, next: opened.first_request, coins: balance.coins, grants: (0, 0) })
    }

    /// Reads the offers of an earlier run from the shelves. An offer that is sold in the meantime is not
    /// found, which is harmless: the next balance no longer lists it.
    async fn offers_before(
        &self,
        bot: &mut Bot,
        me: &str,
        open: &[u64],
    ) -> Result<BTreeMap<u64, (String, u64)>, Failure> {
        let mut found: BTreeMap<_, _> =
            open.iter().map(|number| (*number, (KINDS[0].to_owned(), 0))).collect();
        for kind in KINDS.iter().filter(|_| !open.is_empty()) {
            let listing = accepted(
                call_with_retry(bot, Market::LIST, List { kind: (*kind).to_owned() }).await?,
                "list",
            )?;
            for offer in listing.offers.into_iter().filter(|offer| offer.seller == me) {
                found.insert(offer.number, (offer.kind, offer.count));
            }
        }
        Ok(found)
    }

    fn before(&self, me: &str, expected: &Expected) -> Before {
        let ledger = self.ledger.lock();
        let sold = expected
            .own
            .offers
            .keys()
            .chain(expected.own.selling.keys())
            .filter(|number| ledger.is_sold(&(me.to_owned(), **number)))
            .copied()
            .collect();
        Before { earned: ledger.earned(me), sold }
    }

    /// Checks that the balance in a response matches the expected state.
    async fn check_balance(
        &self,
        bot: &mut Bot,
        me: &str,
        expected: &mut Expected,
        before: &Before,
        balance: Option<Balance>,
    ) -> Result<(), Failure> {
        let (Balance { coins, items, offers }, was) = (balance.unwrap_or_default(), expected.own.clone());
        bot.check(items == was.items, format!("the bag holds {items:?}, expected {:?}", was.items))?;
        let fine = expected.own.see_offers(me, &offers, &before.sold, &self.ledger.lock());
        bot.check(fine, format!("the open offers are {offers:?}, expected {:?}", was.offers))?;
        let after = self.ledger.lock().earned(me);
        expected.coins = coins;
        let fine =
            expected.own.see(coins, before.earned, after) || self.follow_grants(bot, me, expected).await?;
        bot.check(fine, format!("the account holds {coins} coins, expected {was:?}"))
    }

    /// Returns whether an operator has changed the account's coins, and then takes them as the new baseline.
    async fn follow_grants(&self, bot: &mut Bot, me: &str, expected: &mut Expected) -> Result<bool, Failure> {
        let before = self.ledger.lock().earned(me);
        let now = accepted(call_with_retry(bot, Bank::GRANTS, Look {}).await?, "grants")?;
        let own = Own::new(now.coins, before, self.ledger.lock().earned(me));
        let was = std::mem::replace(&mut expected.own, own);
        (expected.own.items, expected.own.offers, expected.coins) = (was.items, was.offers, now.coins);
        expected.own.selling = was.selling;
        let grants = (now.granted, now.confiscated);
        Ok(std::mem::replace(&mut expected.grants, grants) != grants)
    }

    /// Buys another account's offer, if the bot can afford one.
    async fn buy(&self, bot: &mut Bot, me: &str, expected: &mut Expected, kind: &str) -> Result<(), Failure> {
        let listing =
            accepted(call_with_retry(bot, Market::LIST, List { kind: kind.to_owned() }).await?, "list")?;
        let coins = expected.coins;
        let fits = |offer: &&Listed| offer.seller != me && offer.price <= coins;
        let fitting: Vec<_> = listing.offers.iter().filter(fits).collect();
        if fitting.is_empty() {
            return Ok(());
        }
        let wanted = fitting[bot.random.below(fitting.len() as u64) as usize].clone();
        let id = (wanted.seller.clone(), wanted.number);
        let before = self.before(me, expected);
        {
            let mut ledger = self.ledger.lock();
            ledger.promise(&wanted.seller, wanted.price);
            ledger.try_sale(&id);
        }
        let (seller, number) = id.clone();
        let request = Take { request: expected.number(), seller, number, kind: kind.to_owned() };
        let took = call_with_retry(bot, Market::TAKE, request).await?;
        let came = if took.is_ok() { Came::Done } else { Came::Nothing };
        let once = {
            let mut ledger = self.ledger.lock();
            ledger.settle(&wanted.seller, wanted.price, came);
            ledger.settle_sale(&id, came)
        };
        bot.check(once, format!("offer {id:?} was sold twice"))?;
        match took {
            Ok(taken) => {
                expected.own.spend(wanted.price);
                expected.own.get(&wanted.kind, wanted.count);
                bot.check(
                    taken.offer.as_ref() == Some(&wanted),
                    format!("bought {taken:?}, expected {wanted:?}"),
                )?;
                self.check_balance(bot, me, expected, &before, taken.balance).await
            }
            Err(refused)
                if refused.is(Refusal::TooFewCoins) && self.follow_grants(bot, me, expected).await? =>
            {
                Ok(())
            }
            Err(refused) => expect_code(bot, &refused, Refusal::NoSuchOffer),
        }
    }

    /// Offers some of a kind, if the bot has any.
    async fn sell(
        &self,
        bot: &mut Bot,
        me: &str,
        expected: &mut Expected,
        kind: &str,
    ) -> Result<(), Failure> {
        let has = expected.own.items.get(kind).copied().unwrap_or_default();
        if has == 0 || expected.own.offers.len() + expected.own.selling.len() >= OFFERS_MAX {
            return Ok(());
        }
        let count = 1 + bot.random.below(has.min(3));
        let price = 1 + bot.random.below(9);
        let before = self.before(me, expected);
        let number = expected.number();
        let request = MakeOffer { request: number, kind: kind.to_owned(), count, price };
        match call_with_retry(bot, Market::OFFER, request).await? {
            Ok(offered) => {
                expected.own.give(kind, count);
                expected.own.offers.insert(number, (kind.to_owned(), count));
                self.check_balance(bot, me, expected, &before, offered.balance).await
            }
            Err(refused) => expect_code(bot, &refused, Refusal::ShelfFull),
        }
    }

    /// Transfers a coin to the next bot, which may not have opened its account yet.
    async fn give(&self, bot: &mut Bot, me: &str, expected: &mut Expected) -> Result<(), Failure> {
        let to = bot.account_of((bot.index + 1) % bot.bots());
        if expected.coins == 0 || to == me {
            return Ok(());
        }
        let before = self.before(me, expected);
        self.ledger.lock().promise(&to, 1);
        let request = Transfer { request: expected.number(), to: to.clone(), coins: 1 };
        let gave = call_with_retry(bot, Bank::TRANSFER, request).await?;
        self.ledger.lock().settle(&to, 1, if gave.is_ok() { Came::Done } else { Came::Nothing });
        match gave {
            Ok(balance) => {
                expected.own.spend(1);
                self.check_balance(bot, me, expected, &before, Some(balance)).await
            }
            Err(refused)
                if refused.is(Refusal::TooFewCoins) && self.follow_grants(bot, me, expected).await? =>
            {
                Ok(())
            }
            Err(refused) => expect_code(bot, &refused, Refusal::NoAccount),
        }
    }

    /// Withdraws the bot's oldest offer, unless it is sold.
    async fn withdraw(&self, bot: &mut Bot, me: &str, expected: &mut Expected) -> Result<(), Failure> {
        let oldest = expected.own.offers.first_key_value();
        let Some((number, (kind, count))) = oldest.map(|(number, held)| (*number, held.clone())) else {
            return Ok(());
        };
        let before = self.before(me, expected);
        let request = Withdraw { request: expected.number(), number, kind: kind.clone() };
        match call_with_retry(bot, Market::WITHDRAW, request).await? {
            Ok(withdrawn) => {
                let sold = before.sold.contains(&number);
                bot.check(!sold, format!("withdrew offer {number}, which was sold"))?;
                expected.own.offers.remove(&number);
                expected.own.get(&kind, count);
                self.check_balance(bot, me, expected, &before, withdrawn.balance).await
            }
            Err(refused) => {
                let sold = self.ledger.lock().may_be_sold(&(me.to_owned(), number));
                bot.check(sold, format!("offer {number} disappeared without a purchase"))?;
                expected.own.selling.extend(expected.own.offers.remove_entry(&number));
                expect_code(bot, &refused, Refusal::NoSuchOffer)
            }
        }
    }

    /// Sends an unaffordable parcel, or one to a missing account, and waits for its return. A delivered
    /// parcel would change another bot's items, which that bot could then no longer predict.
    async fn send_undeliverable(
        &self,
        bot: &mut Bot,
        me: &str,
        expected: &mut Expected,
        kind: &str,
    ) -> Result<(), Failure> {
        let has = expected.own.items.get(kind).copied().unwrap_or_default();
        if has == 0 {
            return Ok(());
        }
        let next = bot.account_of((bot.index + 1) % bot.bots());
        let to = if next == me || bot.random.below(2) == 0 { format!("nobody of {me}") } else { next };
        let (number, count) = (expected.number(), 1 + bot.random.below(has.min(3)));
        let before = self.before(me, expected);
        let parcel = SendParcel { request: number, to, kind: kind.to_owned(), count, price: AMOUNT_MAX };
        let sent = accepted(call_with_retry(bot, Post::SEND, parcel).await?, "send")?;
        expected.own.give(kind, count);
        self.check_balance(bot, me, expected, &before, sent.balance).await?;
        for _ in 0..PARCEL_POLLS_MAX {
            let course =
                accepted(call_with_retry(bot, Post::PARCEL, AskParcel { number }).await?, "parcel")?.course();
            match course {
                Course::Packed => bot.think_for(RETRY_DELAY / 4..RETRY_DELAY / 2).await,
                _ => {
                    expected.own.get(kind, count);
                    let back = course == Course::Returned;
                    return bot.check(back, format!("unaffordable parcel {number} is {course:?}"));
                }
            }
        }
        bot.check(false, format!("timed out waiting for parcel {number} to return"))
    }

    /// Checks that every push corresponds to a real trade.
    async fn check_pushes(&self, bot: &mut Bot, me: &str, expected: &Expected) -> Result<(), Failure> {
        while let Some(returned) = bot.push_or_none::<Returned>(Duration::ZERO).await? {
            let sent = returned.number <= expected.next;
            bot.check(sent, format!("received {returned:?} for a parcel that was never sent"))?;
        }
        if let Some(arrived) = bot.push_or_none::<Arrived>(Duration::ZERO).await? {
            bot.check(false, format!("received {arrived:?} for an unaffordable parcel"))?;
        }
        while let Some(sold) = bot.push_or_none::<Sold>(Duration::ZERO).await? {
            let offer = sold.offer.unwrap_or_default();
            let may_be = self.ledger.lock().may_be_sold(&(offer.seller.clone(), offer.number));
            let real = offer.seller == me && may_be;
            bot.check(real, format!("received an unexpected sale of {offer:?}"))?;
        }
        while let Some(received) = bot.push_or_none::<Received>(Duration::ZERO).await? {
            let some = self.ledger.lock().earned(me).promised >= received.coins;
            bot.check(some, format!("received an unexpected {received:?}"))?;
        }
        Ok(())
    }
}

/// Retries until there is a definite response. Retries reuse the request number, so the request takes effect
/// once.
async fn call_with_retry<Q, A>(bot: &mut Bot, rpc: Rpc<Q, A>, message: Q) -> Result<Result<A, Error>, Failure>
where
    Q: Message + Clone,
    A: Message + Default,
{
    for _ in 0..RETRIES_MAX {
        match bot.try_request(rpc, message.clone()).await {
            Err(Failure::Request { error, .. }) if let Some(wait) = retry_delay(&error) => {
                bot.think_for(wait / 2..wait).await;
            }
            answered => return answered,
        }
    }
    bot.try_request(rpc, message).await
}

fn retry_delay(error: &Error) -> Option<Duration> {
    match error.retry() {
        Retry::After(wait) => Some(wait.into()),
        Retry::Now | Retry::Unknown => Some(RETRY_DELAY),
        Retry::Never => None,
    }
}

/// Turns a rejection by the game into a bot failure.
fn accepted<A>(answer: Result<A, Error>, step: &'static str) -> Result<A, Failure> {
    answer.map_err(|error| Failure::Request { step, error })
}

fn expect_code(bot: &Bot, refused: &Error, expected: Refusal) -> Result<(), Failure> {
    bot.check(refused.is(expected), format!("unexpected rejection: {refused}"))
}
