//! Module `Market`: items for sale. A trade is one transaction over the two accounts, the buyer's bag, the
//! offer and its shelf, regardless of which providers last used these records.

use std::sync::Arc;

use linkstead::prelude::*;

use crate::codes::Refusal;
use crate::messages::{
    Found, List, Listed, Listing, Look, MakeOffer, Offered, Prices, Search, Sold, Take, Taken, Withdraw,
    Withdrawn,
};
use crate::records::Offer;
use crate::rules;
use crate::store::{Store, who};

/// Offers per page of a search.
const PAGE_OFFERS: usize = 20;

pub struct Market(pub(crate) Store);

/// An offer ID: the seller and the seller's offer number.
type Id = (String, u64);

#[module(id = 12, choice = "hash_account", movable, pushes(Sold), errors(Refusal))]
impl Market {
    #[handler(once = "request")]
    async fn offer(&self, tx: &mut Tx, request: MakeOffer) -> Result<Offered> {
        let id = (who(tx), request.request);
        rules::check_kind(&request.kind)?;
        let count = rules::check_amount(request.count)?;
        let price = rules::check_amount(request.price)?;
        self.prefetch(tx, &id, &id.0, &request.kind)?;
        self.0.bag(tx, &id.0)?.take(&request.kind, count)?;
        self.0.account(tx, &id.0)?.open_offer(id.1)?;
        let offer = Offer { kind: request.kind, count, price };
        let shelf = self.0.shelves.get_or_default(tx, &offer.kind)?;
        shelf.insert(&id.0, id.1, &offer)?;
        self.0.offers.put(tx, &id, offer)?;
        Ok(Offered { balance: Some(self.0.balance(tx, &id.0)?) })
    }

    #[handler(once = "request")]
    async fn take(&self, tx: &mut Tx, request: Take) -> Result<Taken> {
        let (buyer, id) = (who(tx), (request.seller, request.number));
        if id.0 == buyer {
            return Err(Refusal::SameAccount.into());
        }
        let offer = self.end(tx, &id, &buyer, &request.kind)?;
        self.0.account(tx, &buyer)?.spend(offer.price)?;
        self.0.account(tx, &id.0)?.earn(offer.price);
        let listed = listed(&id, &offer);
        if let Some(link) = self.0.session(&id.0) {
            tx.push_to(&link, &Sold { offer: Some(listed.clone()), buyer: buyer.clone() });
        }
        Ok(Taken { offer: Some(listed), balance: Some(self.0.balance(tx, &buyer)?) })
    }

    #[handler(once = "request")]
    async fn withdraw(&self, tx: &mut Tx, request: Withdraw) -> Result<Withdrawn> {
        let id = (who(tx), request.number);
        self.end(tx, &id, &id.0, &request.kind)?;
        Ok(Withdrawn { balance: Some(self.0.balance(tx, &id.0)?) })
    }

    #[handler(level = "sheddable")]
    async fn list(&self, tx: &mut Tx, request: List) -> Result<Listing> {
        rules::check_kind(&request.kind)?;
        let shelf = self.0.shelves.get(tx, &request.kind)?.unwrap_or_default();
        let kind = request.kind;
        let listings = shelf.places.iter().cloned();
        let offers = listings.map(|listing| Listed {
            seller: listing.seller,
            number: listing.number,
            kind: kind.clone(),
            count: listing.count,
            price: listing.price,
        });
        Ok(Listing { offers: offers.collect() })
    }

    /// Reads an index, which is not part of a transaction. `take` checks that the offer is still open.
    #[handler(level = "sheddable")]
    async fn search(&self, _cx: &Cx, request: Search) -> Result<Found> {
        rules::check_kind(&request.kind)?;
        let price_max = if request.price_max == 0 { u64::MAX } else { request.price_max };
        let query =
            self.0.offers.query(Offer::BY_PRICE).range((request.kind.clone(), 0)..=(request.kind, price_max));
        let page = query.after(&request.cursor).page(PAGE_OFFERS).await?;
        let offers = page.records.iter().map(|(id, offer)| listed(id, offer)).collect();
        Ok(Found { offers, next: page.next.unwrap_or_default() })
    }

    /// A live price list. It is the same for all players, so each provider computes it once.
    #[view]
    fn prices(&self, tx: &mut DbTx, _arguments: Look) -> Result<Prices> {
        let kinds = rules::KINDS.map(str::to_owned);
        self.0.shelves.prefetch(tx, &kinds)?;
        let mut prices = Prices::default();
        for kind in kinds {
            let shelf = self.0.shelves.get(tx, &kind)?.unwrap_or_default();
            prices
                .lowest
                .extend(shelf.places.iter().map(|offer| offer.price).min().map(|price| (kind, price)));
        }
        Ok(prices)
    }
}

impl Market {
    /// Closes an offer and moves its items into the bag of `to`.
    fn end(&self, tx: &mut Tx, id: &Id, to: &str, kind: &str) -> Result<Arc<Offer>> {
        self.prefetch(tx, id, to, kind)?;
        let offer =
            self.0.offers.get(tx, id)?.filter(|offer| offer.kind == kind).ok_or(Refusal::NoSuchOffer)?;
        self.0.offers.remove(tx, id)?;
        let shelf = self.0.shelves.get_or_default(tx, &offer.kind)?;
        shelf.take(&id.0, id.1)?;
        self.0.account(tx, &id.0)?.end_offer(id.1);
        self.0.bag(tx, &to.to_owned())?.add(&offer.kind, offer.count);
        Ok(offer)
    }

    /// Prefetches the records that a trade changes, so that all cache misses are fetched in one batch: the
    /// offer, its seller, its shelf, and the caller's account and bag.
    fn prefetch(&self, tx: &mut Tx, id: &Id, actor: &str, kind: &str) -> Result<()> {
        let prefetched = [
            self.0.accounts.prefetch_mut(tx, &[id.0.clone(), actor.to_owned()]),
            self.0.bags.prefetch_mut(tx, &[actor.to_owned()]),
            self.0.offers.prefetch_mut(tx, std::slice::from_ref(id)),
            self.0.shelves.prefetch_mut(tx, &[kind.to_owned()]),
        ];
        Ok(prefetched.into_iter().collect::<Result<(), _>>()?)
    }
}

fn listed(id: &Id, offer: &Offer) -> Listed {
    let (seller, number) = id.clone();
    let Offer { kind, count, price } = offer.clone();
    Listed { seller, number, kind, count, price }
}
