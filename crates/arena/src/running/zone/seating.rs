//! The seats of a zone, which change their players. An input with a price is held back until its payment has committed or
//! failed. Ticks wait for no payment.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::sync::oneshot::{self, error::TryRecvError};
use wire::arena::Refusal;

use crate::allocation::zone_records::{OpenPayment, ZoneRecord};
use crate::game::Rejection;
use crate::hooks::ErasedHooks;
use crate::running::admission::{FixedSeats, Seating};
use crate::shared::Shared;
use crate::shared::inbox::Member;
use crate::state::ledger::{Ledger, SeatState};
use crate::storage::records::{Entry, Price};
use crate::ticket::Claims;

pub(crate) type Outcome = Result<(), Rejection>;

pub(super) struct ZoneSeating {
    /// `None` while the provider stops.
    hooks: Option<Arc<ErasedHooks>>,
    /// The payments, by visit.
    waiting: BTreeMap<u64, Waiting>,
    requests: Vec<Request>,
}

struct Waiting {
    payment: OpenPayment,
    outcome: oneshot::Receiver<Outcome>,
}

/// A payment to make.
pub(crate) struct Request {
    pub visit: u64,
    pub payment: OpenPayment,
    pub reply: oneshot::Sender<Outcome>,
}

impl Seating for ZoneSeating {
    fn seat_of(&self, ledger: &Ledger, claims: &Claims) -> Result<u32, Refusal> {
        ledger.seat_of(claims.seat, claims.serial)
    }

    /// The seat may have another player by now, and the next join gets the cause.
    fn closure(&self, seat: &SeatState, member: &Member) -> Option<Refusal> {
        let is_closed =
            FixedSeats.closure(seat, member).is_some() || seat.admission.account != member.account;
        is_closed.then_some(Refusal::NotJoined)
    }

    fn admit(&mut self, seat: &SeatState, entry: Entry) -> Option<Entry> {
        if self.hooks.as_ref()?.pricing.as_ref().is_none_or(|pricing| !(pricing.has_price)(&entry.body)) {
            return Some(entry);
        }

        let session = seat.admission.session;
        let payment = OpenPayment {
            session,
            sequence: entry.sequence,
            input: entry.body.to_vec(),
            receipt: Vec::new(),
        };
        Some(match self.poll(seat.visit, payment)? {
            Ok(()) => Entry { price: Price::Paid.into(), ..entry },
            Err(rejection) => Entry { price: Price::Unpaid.into(), code: rejection.code(), ..entry },
        })
    }

    fn holds_back(&self, seat: &SeatState) -> bool {
        let next = (seat.admission.session, seat.processed + 1);
        self.waiting.get(&seat.visit).is_some_and(|waiting| waiting.payment.position() == next)
    }
}

impl ZoneSeating {
    pub fn new(shared: &Shared) -> Self {
        Self { hooks: shared.hooks().ok(), waiting: BTreeMap::new(), requests: Vec::new() }
    }

    fn poll(&mut self, visit: u64, payment: OpenPayment) -> Option<Outcome> {
        if let Some(waiting) = self.waiting.get_mut(&visit).filter(|it| it.payment.session == payment.session)
        {
            let outcome = match waiting.outcome.try_recv() {
                Ok(outcome) => outcome,
                Err(TryRecvError::Empty) => return None,
                Err(TryRecvError::Closed) => Err(Refusal::Recovering.into()),
            };
            // A client may send another input under the same number.
            if self.waiting.remove(&visit).is_some_and(|waiting| waiting.payment.is_for(&payment)) {
                return Some(outcome);
            }
        }

        let (reply, outcome) = oneshot::channel();
        self.waiting.insert(visit, Waiting { payment: payment.clone(), outcome });
        self.requests.push(Request { visit, payment, reply });
        None
    }

    /// Returns the payments that the last ticks have requested, and forgets those whose inputs can no longer arrive.
    pub fn take_requests(&mut self, ledger: &Ledger) -> Vec<Request> {
        self.waiting.retain(|visit, waiting| {
            ledger.visitors().any(|(_, seat)| seat.visit == *visit && !has_passed(seat, &waiting.payment))
        });
        std::mem::take(&mut self.requests)
    }

    /// Returns the seats with an open payment whose input can no longer arrive, as after a crash and a new login.
    pub fn unclaimed(&self, record: &ZoneRecord, ledger: &Ledger) -> Vec<u32> {
        // An undelivered event may settle it, and a waiting payment replaces it.
        if record.payments.is_empty() || record.delivered < ledger.events {
            return Vec::new();
        }

        let is_unclaimed = |seat: &SeatState| {
            !self.waiting.contains_key(&seat.visit)
                && record.payments.get(&seat.visit).is_some_and(|open| has_passed(seat, open))
        };
        ledger.visitors().filter(|(_, seat)| is_unclaimed(seat)).map(|(number, _)| number).collect()
    }
}

fn has_passed(seat: &SeatState, payment: &OpenPayment) -> bool {
    payment.position() <= (seat.admission.session, seat.processed)
}
