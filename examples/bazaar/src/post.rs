//! Module `Post`: cash-on-delivery parcels, implemented as a saga. Each step is a transaction that sends the
//! next step to a transactional outbox, so a crash neither loses nor repeats a step. Goods in transit are
//! stored in the parcel's record, so coins and items are conserved at all times.
//!
//! | step | trigger | effect |
//! |---|---|---|
//! | `send` | a player's request | moves the items from the sender's bag into the parcel |
//! | charge | an entry of `parcels` | moves the receiver's coins into the parcel, or starts the return if there are too few |
//! | deliver | an entry of `parcels-end` | gives the items to the receiver and the coins to the sender |
//! | return | an entry of `parcels-end` | compensation: gives the items back to the sender |
//! | news | an entry of `parcels-news` | notifies a sender who is on this provider; best effort |

use std::time::Duration;

use linkstead::prelude::*;
use linkstead::transactions::Outbox;

use crate::codes::Refusal;
use crate::messages::{Arrived, AskParcel, Course, ParcelSent, ParcelStands, Returned, SendParcel};
use crate::records::{News, Parcel, Step};
use crate::rules;
use crate::settings::Settings;
use crate::store::{Store, who};

pub struct Post {
    store: Store,
    parcels: Outbox<Step>,
}

#[module(id = 13, choice = "hash_account", movable, pushes(Arrived, Returned), errors(Refusal))]
impl Post {
    #[handler(once = "request")]
    async fn send(&self, tx: &mut Tx, request: SendParcel) -> Result<ParcelSent> {
        let (sender, number) = (who(tx), request.request);
        rules::check_kind(&request.kind)?;
        let count = rules::check_amount(request.count)?;
        let price = rules::check_amount(request.price)?;
        if sender == request.to {
            return Err(Refusal::SameAccount.into());
        }
        let id = (sender, number);
        let prefetched = [
            self.store.bags.prefetch_mut(tx, std::slice::from_ref(&id.0)),
            self.store.parcels.prefetch_mut(tx, std::slice::from_ref(&id)),
        ];
        prefetched.into_iter().collect::<Result<(), _>>()?;
        self.store.bag(tx, &id.0)?.take(&request.kind, count)?;
        let step = Step { sender: id.0.clone(), number, back: false, to: request.to.clone() };
        self.parcels.send(tx, step)?;
        self.store.parcels.put(tx, &id, Parcel::packed(request.to, request.kind, count, price))?;
        Ok(ParcelSent { balance: Some(self.store.balance(tx, &id.0)?) })
    }

    #[handler(level = "sheddable")]
    async fn parcel(&self, tx: &mut Tx, request: AskParcel) -> Result<ParcelStands> {
        let id = (who(tx), request.number);
        let parcel = self.store.parcels.get(tx, &id)?.ok_or(Refusal::NoSuchParcel)?;
        Ok(ParcelStands { course: parcel.course })
    }
}

impl Post {
    /// Creates the outboxes in reverse order, because each step needs the outbox of the next.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    pub fn open(setup: &Setup, store: Store) -> Result<Self> {
        let (news_store, links) = (store.clone(), setup.links());
        let news = setup.outbox_to("parcels-news", move |_id, news: News| {
            notify(&news_store, &links, &news);
            std::future::ready(Ok::<_, Error>(()))
        })?;
        // A program that declares no settings gets the defaults.
        let retention = setup.settings::<Settings>().unwrap_or_default().parcel_retention.0;
        let ended = store.clone();
        let ends = setup
            .outbox("parcels-end", move |tx, _id, step: &Step| end(&ended, &news, retention, tx, step))?;
        let charged = store.clone();
        let parcels =
            setup.outbox("parcels", move |tx, _id, step: &Step| charge(&charged, &ends, tx, step))?;
        Ok(Self { store, parcels })
    }
}

/// Charges the receiver, or starts the return. Too few coins is not an error, because errors are retried.
fn charge(store: &Store, ends: &Outbox<Step>, tx: &mut DbTx, step: &Step) -> Result<()> {
    let id = (step.sender.clone(), step.number);
    let prefetched = [
        store.parcels.prefetch_mut(tx, std::slice::from_ref(&id)),
        store.accounts.prefetch_mut(tx, std::slice::from_ref(&step.to)),
    ];
    prefetched.into_iter().collect::<Result<(), _>>()?;
    let Some(parcel) = store.parcels.get(tx, &id)? else { return Ok(()) };
    if parcel.course() != Course::Packed {
        return Ok(());
    }
    let can_pay = store.accounts.get(tx, &step.to)?.is_some_and(|account| account.coins >= parcel.price);
    if can_pay {
        store.account(tx, &step.to)?.spend(parcel.price)?;
        advance(store, tx, &id, Course::Paid)?;
    }
    ends.send(tx, Step { back: !can_pay, ..step.clone() })?;
    Ok(())
}

/// Delivers or returns the parcel.
fn end(store: &Store, news: &Outbox<News>, retention: Duration, tx: &mut DbTx, step: &Step) -> Result<()> {
    let id = (step.sender.clone(), step.number);
    let (taker, course) = if step.back { (&id.0, Course::Returned) } else { (&step.to, Course::Delivered) };
    let prefetched = [
        store.parcels.prefetch_mut(tx, std::slice::from_ref(&id)),
        store.bags.prefetch_mut(tx, std::slice::from_ref(taker)),
        if step.back { Ok(()) } else { store.accounts.prefetch_mut(tx, std::slice::from_ref(&id.0)) },
    ];
    prefetched.into_iter().collect::<Result<(), _>>()?;
    let Some(parcel) = store.parcels.get(tx, &id)? else { return Ok(()) };
    if !advance(store, tx, &id, course)? {
        return Ok(());
    }
    store.bag(tx, taker)?.add(&parcel.kind, parcel.count);
    if !step.back {
        store.account(tx, &id.0)?.earn(parcel.price);
    }
    store.parcels.remove_later(tx, &id, retention)?;
    if store.session(&id.0).is_some() {
        news.send(tx, news_of(id, step, &parcel))?;
    }
    Ok(())
}

fn news_of((sender, number): (String, u64), step: &Step, parcel: &Parcel) -> News {
    let (to, coins) = (step.to.clone(), parcel.price);
    if step.back {
        News { sender, returned: Some(Returned { number, to }), arrived: None }
    } else {
        News { sender, arrived: Some(Arrived { number, to, coins }), returned: None }
    }
}

fn advance(store: &Store, tx: &mut DbTx, id: &(String, u64), to: Course) -> Result<bool> {
    Ok(store.parcels.get_mut(tx, id)?.is_some_and(|parcel| parcel.advance(to)))
}

/// Notifies the sender once the outcome is durable. A sender who has disconnected can query the parcel later.
/// Undelivered pushes are counted in the usual metrics.
fn notify(store: &Store, links: &Links, news: &News) {
    let Some(link) = store.session(&news.sender) else { return };
    if let Some(arrived) = &news.arrived {
        let _counted = links.push_to(&link, arrived);
    }
    if let Some(returned) = &news.returned {
        let _counted = links.push_to(&link, returned);
    }
}
