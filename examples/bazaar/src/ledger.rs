//! The bots' shared record of trades, which lets each bot validate responses while other bots change its
//! balance. No I/O. A trade is *promised* before its request is sent and *sure* once it is acknowledged. A
//! response must include everything that was sure before the request, and nothing that was not promised by
//! the time of the response.

use std::collections::{BTreeMap, BTreeSet};

/// An offer ID: the seller and the seller's offer number.
pub type Id = (String, u64);

/// All trades of a run.
#[derive(Debug, Default)]
pub struct Ledger {
    earned: BTreeMap<String, Earned>,
    /// For each offer: the purchases in flight, and whether one succeeded.
    sales: BTreeMap<Id, Sale>,
}

/// Coins that an account has received from other accounts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Earned {
    pub sure: u64,
    /// Includes `sure`.
    pub promised: u64,
}

#[derive(Debug, Clone, Copy, Default)]
struct Sale {
    trying: u32,
    done: bool,
}

/// The outcome of a trade.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Came {
    Done,
    /// The request was rejected and had no effect.
    Nothing,
}

impl Ledger {
    pub fn earned(&self, account: &str) -> Earned {
        self.earned.get(account).copied().unwrap_or_default()
    }

    /// Records coins that are about to be sent to an account.
    pub fn promise(&mut self, to: &str, coins: u64) {
        self.earned.entry(to.to_owned()).or_default().promised += coins;
    }

    pub fn settle(&mut self, to: &str, coins: u64, came: Came) {
        let earned = self.earned.entry(to.to_owned()).or_default();
        match came {
            Came::Done => earned.sure += coins,
            Came::Nothing => earned.promised -= coins,
        }
    }

    /// Records an attempt to buy an offer.
    pub fn try_sale(&mut self, id: &Id) {
        self.sales.entry(id.clone()).or_default().trying += 1;
    }

    /// Records the outcome of a purchase. Returns false if the offer was sold twice.
    pub fn settle_sale(&mut self, id: &Id, came: Came) -> bool {
        let sale = self.sales.entry(id.clone()).or_default();
        sale.trying -= 1;
        let again = came == Came::Done && sale.done;
        sale.done |= came == Came::Done;
        !again
    }

    /// Returns whether an offer is sold or has a purchase in flight.
    pub fn may_be_sold(&self, id: &Id) -> bool {
        self.sales.get(id).is_some_and(|sale| sale.done || sale.trying > 0)
    }

    pub fn is_sold(&self, id: &Id) -> bool {
        self.sales.get(id).is_some_and(|sale| sale.done)
    }
}

/// A bot's expected holdings from its own trades. Coins are a range, because the bot cannot tell which trades
/// of other bots a response includes.
#[derive(Debug, Clone, Default)]
pub struct Own {
    /// Excludes coins received from other bots, so it may be negative.
    least: i64,
    most: i64,
    pub items: BTreeMap<String, u64>,
    /// Open offers by number: kind and count.
    pub offers: BTreeMap<u64, (String, u64)>,
    /// Offers that a response showed as sold. Until the buyer is acknowledged, a crash may undo the sale.
    pub selling: BTreeMap<u64, (String, u64)>,
}

impl Own {
    /// Starts from the first response. `before` and `after` are the earnings before the request and after the
    /// response.
    pub fn new(coins: u64, before: Earned, after: Earned) -> Self {
        Self {
            least: signed(coins) - signed(after.promised),
            most: signed(coins) - signed(before.sure),
            ..Self::default()
        }
    }

    pub fn spend(&mut self, coins: u64) {
        self.least -= signed(coins);
        self.most -= signed(coins);
    }

    /// Narrows the range with an observed balance and returns whether that balance is possible. `before` and
    /// `after` are the earnings before the request and after the response.
    pub fn see(&mut self, coins: u64, before: Earned, after: Earned) -> bool {
        let seen = Self::new(coins, before, after);
        self.least = self.least.max(seen.least);
        self.most = self.most.min(seen.most);
        self.least <= self.most
    }

    pub fn give(&mut self, kind: &str, count: u64) {
        if let Some(has) = self.items.get_mut(kind) {
            *has = has.saturating_sub(count);
            if *has == 0 {
                self.items.remove(kind);
            }
        }
    }

    pub fn get(&mut self, kind: &str, count: u64) {
        *self.items.entry(kind.to_owned()).or_default() += count;
    }

    /// Returns whether `open` is a possible list of open offers, and drops the sold ones. `sold` holds the
    /// offers known to be sold before the request.
    pub fn see_offers(&mut self, me: &str, open: &[u64], sold: &BTreeSet<u64>, ledger: &Ledger) -> bool {
        self.offers.extend(self.selling.extract_if(.., |id, _| open.contains(id)));

        let known = open.iter().all(|id| self.offers.contains_key(id) && !sold.contains(id));
        let gone = self.offers.keys().filter(|id| !open.contains(id)).copied().collect::<Vec<_>>();
        let explained = gone.iter().all(|id| ledger.may_be_sold(&(me.to_owned(), *id)));

        self.selling.extend(self.offers.extract_if(.., |id, _| !open.contains(id)));
        self.selling.retain(|id, _| !sold.contains(id));
        known && explained
    }
}

fn signed(coins: u64) -> i64 {
    i64::try_from(coins).unwrap_or(i64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOTHING: Earned = Earned { sure: 0, promised: 0 };

    #[test]
    fn in_flight_coins_may_or_may_not_be_visible() {
        let mut ledger = Ledger::default();
        let mut own = Own::new(100, NOTHING, NOTHING);
        let before = ledger.earned("ann");
        ledger.promise("ann", 7);
        let after = ledger.earned("ann");
        for (coins, can_be) in [(99, false), (100, true), (104, true), (107, true), (108, false)] {
            assert_eq!(own.clone().see(coins, before, after), can_be, "{coins}");
        }
        ledger.settle("ann", 7, Came::Done);
        let sure = ledger.earned("ann");
        assert!(!own.clone().see(100, sure, sure), "acknowledged coins must be visible");
        assert!(own.see(107, sure, sure));
        own.spend(50);
        assert!(!own.clone().see(58, sure, sure) && own.see(57, sure, sure));
    }

    #[test]
    fn rejected_trade_is_no_longer_promised() {
        let mut ledger = Ledger::default();
        ledger.promise("ann", 7);
        ledger.settle("ann", 7, Came::Nothing);
        assert_eq!(ledger.earned("ann"), NOTHING);
    }

    #[test]
    fn an_offer_is_sold_once() {
        let mut ledger = Ledger::default();
        let [one, two] = [1, 2].map(|number| ("ann".to_owned(), number));
        ledger.try_sale(&one);
        ledger.try_sale(&one);
        assert!(ledger.settle_sale(&one, Came::Done) && ledger.may_be_sold(&one));
        assert!(!ledger.settle_sale(&one, Came::Done));
        ledger.try_sale(&two);
        assert!(ledger.may_be_sold(&two) && ledger.settle_sale(&two, Came::Nothing));
        assert!(!ledger.may_be_sold(&two) && !ledger.is_sold(&two) && ledger.is_sold(&one));
    }

    #[test]
    fn only_an_unacknowledged_sale_may_be_undone() {
        let mut ledger = Ledger::default();
        let mut own = Own { offers: [(1, ("rug".to_owned(), 1))].into(), ..Own::default() };
        let none = BTreeSet::new();
        ledger.try_sale(&("ann".to_owned(), 1));
        assert!(own.see_offers("ann", &[], &none, &ledger));

        assert!(own.clone().see_offers("ann", &[1], &none, &ledger));
        assert!(!own.clone().see_offers("ann", &[1], &[1].into(), &ledger));
        assert!(own.see_offers("ann", &[], &[1].into(), &ledger) && own.selling.is_empty());
    }

    #[test]
    fn offer_disappears_only_after_a_purchase_attempt() {
        let (mut ledger, mut own) = (Ledger::default(), Own::default());
        own.offers = [(1, ("rug".to_owned(), 1)), (2, ("rug".to_owned(), 1))].into();
        let none = BTreeSet::new();
        assert!(own.clone().see_offers("ann", &[1, 2], &none, &ledger));
        assert!(!own.clone().see_offers("ann", &[2], &none, &ledger), "no bot bought it");
        assert!(!own.clone().see_offers("ann", &[1, 2, 3], &none, &ledger), "no bot offered it");
        ledger.try_sale(&("ann".to_owned(), 1));
        assert!(
            !own.clone().see_offers("bob", &[2], &none, &ledger),
            "the purchase was of another seller's offer"
        );
        assert!(!own.clone().see_offers("ann", &[1, 2], &[1].into(), &ledger), "it was sold");
        assert!(own.see_offers("ann", &[2], &none, &ledger) && own.offers.len() == 1);
    }
}
