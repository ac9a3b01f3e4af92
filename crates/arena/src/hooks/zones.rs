//! The hooks that only zones have: for crossings, for inputs with a price, and for summaries.

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

use base::id::Account;
use prost::Message;
use tables::{Record, Table, Tx};
use wire::arena::Refusal;

use super::{Hooks, Name, failed};
use crate::error::Error;
use crate::game::zone::{Crossing, PAYLOAD_BYTES_MAX, RawCrossing, Zone};
use crate::game::{MatchMessage, Rejection};

const RECEIPT_BYTES_MAX: usize = 1_024;

pub(crate) type CrossingHook = Box<dyn Fn(&mut Tx, &mut RawCrossing) -> Result<(), String> + Send + Sync>;
type Select = Box<dyn Fn(&[u8]) -> bool + Send + Sync>;
/// Receives the zone, the account and the input.
type Pay = Box<dyn Fn(&mut Tx, &str, &str, &[u8]) -> Result<Vec<u8>, Rejection> + Send + Sync>;
/// Also receives the receipt.
type Refund = Box<dyn Fn(&mut Tx, &str, &str, &[u8], &[u8]) -> Result<(), Error> + Send + Sync>;
/// Receives the zone and the record, or `None` to remove it.
type Store = Box<dyn Fn(&mut Tx, &str, Option<&[u8]>) -> Result<(), Error> + Send + Sync>;

/// The functions of [`Hooks::price`].
pub(crate) struct Pricing {
    pub has_price: Select,
    pub pay: Pay,
    pub refund: Refund,
}

/// The table of [`Hooks::summaries`].
pub(crate) struct Summaries {
    pub table: u32,
    pub store: Store,
}

/// An input that a player pays for.
#[non_exhaustive]
pub struct Payment<Z: Zone> {
    /// The player.
    pub account: Account,
    /// Its zone, with the copy's number.
    pub zone: String,
    /// The input.
    pub input: Z::Input,
}

impl<Z: Zone> Payment<Z> {
    fn decode(zone: &str, account: &str, input: &[u8]) -> Result<Self, Error> {
        let account = Account::new(account).map_err(failed)?;
        Ok(Self { account, zone: zone.to_owned(), input: Z::Input::decode(input).map_err(failed)? })
    }
}

impl<Z: Zone> Hooks<Z> {
    /// Runs in the transaction that gives a player its seat in a zone, such as to charge a toll or to load a character.
    /// An error undoes the hook's changes and refuses the entry, and the player's client gets its text.
    pub fn on_enter<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.enter = Some(crossing_hook(Some(self.declare("on_enter").refusing()), hook));
        self
    }

    /// Runs exactly once for each successful [`on_enter`](Self::on_enter), after the zone's earlier events, unless the
    /// account has been erased. An error is retried, and the zone's later events and exits wait.
    pub fn on_leave<E: Display>(
        mut self,
        hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
    ) -> Self {
        self.erased.leave = Some(crossing_hook(Some(self.declare("on_leave")), hook));
        self
    }

    /// Adds an entry hook if there is none, because that also refuses a payload that this build cannot decode.
    pub(crate) fn checking_payloads(mut self) -> Self {
        self.erased.enter.get_or_insert_with(|| crossing_hook::<Z, Error>(None, |_, _| Ok(())));
        self
    }

    /// Makes players pay for the inputs that `has_price` selects. Through any crash, crossing or resend, a player has paid
    /// exactly if [`Match::apply`](crate::Match::apply) has accepted the input.
    ///
    /// `pay` commits before the rules get the input, and the player's later inputs wait for it. Its error is the input's
    /// rejection. It returns a receipt of up to 1 KiB, such as the price, or `()`.
    ///
    /// `refund` undoes it exactly once, if the rules reject the input or never get it. An error is retried, and the
    /// zone's later events and exits wait.
    pub fn price<R: MatchMessage, T, E: Into<Rejection>, F: Display>(
        mut self,
        has_price: impl Fn(&Z::Input) -> bool + Send + Sync + 'static,
        pay: impl Fn(&mut Tx, &Payment<Z>) -> Result<R, E> + Send + Sync + 'static,
        refund: impl Fn(&mut Tx, &Payment<Z>, R) -> Result<T, F> + Send + Sync + 'static,
    ) -> Self {
        // A panic must not make an input free.
        let has_price: Select = Box::new(move |input| {
            Z::Input::decode(input)
                .is_ok_and(|input| catch_unwind(AssertUnwindSafe(|| has_price(&input))).unwrap_or(true))
        });

        let name = self.declare("pay").refusing();
        let pay: Pay = Box::new(move |tx, zone, account, input| {
            let payment = Payment::decode(zone, account, input).map_err(|_| Refusal::InputInvalid)?;
            let paid = catch_unwind(AssertUnwindSafe(|| pay(tx, &payment).map_err(Into::into)));
            let paid = paid.unwrap_or(Err(Refusal::InputInvalid.into()));
            name.finish_payment(tx, paid.map(|receipt| receipt.encode_to_vec()))
        });

        let name = self.declare("refund");
        let refund: Refund = Box::new(move |tx, zone, account, input, receipt| {
            let payment = Payment::decode(zone, account, input)?;
            let receipt = R::decode(receipt).map_err(failed)?;
            name.run(tx, |tx| refund(tx, &payment, receipt)).map(drop).map_err(failed)
        });

        self.erased.pricing = Some(Pricing { has_price, pay, refund });
        self
    }

    /// Stores each zone's [summary](crate::Context::set_summary) in this table, under its name with the copy's number.
    /// A reset removes it. Write to the table nowhere else.
    pub fn summaries<R: Record<Key = String>>(mut self, table: Table<String, R>) -> Self {
        let store: Store = Box::new(move |tx, zone, record| match record {
            Some(record)
                if table.get(tx, &zone.to_owned())?.is_some_and(|it| it.encode_to_vec() == record) =>
            {
                Ok(())
            }
            Some(record) => Ok(table.put(tx, &zone.to_owned(), R::decode(record).map_err(failed)?)?),
            None => Ok(table.remove(tx, &zone.to_owned()).map(drop)?),
        });
        self.erased.summaries = Some(Summaries { table: R::ID.0, store });
        self
    }
}

impl Name {
    fn finish_payment(self, tx: &mut Tx, paid: Result<Vec<u8>, Rejection>) -> Result<Vec<u8>, Rejection> {
        let bytes = paid.as_ref().map_or(0, Vec::len);
        if bytes > RECEIPT_BYTES_MAX {
            tracing::error!(
                hook = %self, bytes, limit = RECEIPT_BYTES_MAX,
                "failed to store a receipt: it is too large; rejecting the input; return less from `pay`"
            );
            return Err(Refusal::InputInvalid.into());
        }

        self.report(tx, paid.is_err().then_some(&"refused"));
        paid
    }
}

fn crossing_hook<Z: Zone, E: Display>(
    name: Option<Name>,
    hook: impl Fn(&mut Tx, &mut Crossing<Z>) -> Result<(), E> + Send + Sync + 'static,
) -> CrossingHook {
    Box::new(move |tx, raw| {
        let mut crossing = raw.typed()?;
        // The panic hook logs the text, which is not meant for a player.
        let outcome = catch_unwind(AssertUnwindSafe(|| hook(tx, &mut crossing)));
        let outcome = outcome.map_err(|_| "the game's hook has failed")?.map_err(|error| error.to_string());
        name.inspect(|name| name.report(tx, outcome.as_ref().err().map(|text| text as _)));
        outcome?;

        raw.payload = crossing.payload.encode_to_vec();
        match raw.payload.len() {
            ..=PAYLOAD_BYTES_MAX => Ok(()),
            size => Err(format!("the payload has {size} bytes; the limit is {PAYLOAD_BYTES_MAX}")),
        }
    })
}
