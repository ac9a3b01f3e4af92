//! The transactions of inputs with a price. The zone's record holds a player's payment until an event of the zone keeps or
//! refunds it, or until its visit ends.
//!
//! A visit has at most one open payment, because the owner pays only after the delivery of all earlier events.

use prost::Message;
use tables::Tx;
use wire::arena::Refusal;

use super::Directory;
use super::refused_events::{is_refusal, run_hooks};
use crate::allocation::zone_records::OpenPayment;
use crate::error::Error;
use crate::game::Rejection;
use crate::game::zone::ZoneEvent;

/// The open payments of one zone, which must fit in its record beside a full mailbox.
const OPEN_BYTES_MAX: usize = 192 * 1024;

/// The rejection of an input that was not paid for.
pub(crate) struct Unpaid(pub Rejection);

impl From<Error> for Unpaid {
    fn from(error: Error) -> Self {
        if !is_refusal(&error) {
            return Self(Refusal::Recovering.into());
        }

        tracing::warn!(%error, "failed to pay for an input; rejecting it with INPUT_INVALID");
        Self(Refusal::InputInvalid.into())
    }
}

impl From<tables::Error> for Unpaid {
    fn from(error: tables::Error) -> Self {
        Error::from(error).into()
    }
}

impl Directory<'_> {
    /// Pays for an input, unless an earlier owner has done so.
    pub fn pay(&self, tx: &mut Tx, name: &str, visit: u64, wanted: &OpenPayment) -> Result<(), Unpaid> {
        let hooks = self.shared.hooks()?;
        let zone = self.zone(tx, name)?;
        let (Some(pricing), Some(account)) = (&hooks.pricing, zone.visits.get(&visit)) else {
            return Err(Unpaid(Refusal::Ended.into()));
        };
        if !self.is_visiting(tx, account, zone.match_id, visit)? {
            return Err(Unpaid(Refusal::Ended.into()));
        }

        match zone.payments.get(&visit) {
            Some(open) if open.is_for(wanted) => return Ok(()),
            Some(open) if open.position() > wanted.position() => {
                return Err(Unpaid(Refusal::SessionClosed.into()));
            }
            Some(open) => run_hooks(|| self.refund(tx, name, account, open))?,
            None if zone.payments.values().map(Message::encoded_len).sum::<usize>() > OPEN_BYTES_MAX => {
                return Err(Unpaid(Refusal::QueueFull.into()));
            }
            None => {}
        }

        let receipt = (pricing.pay)(tx, name, account, &wanted.input).map_err(Unpaid)?;
        let payment = OpenPayment { receipt, ..wanted.clone() };
        Ok(self.update(tx, name, |zone| drop(zone.payments.insert(visit, payment)))?)
    }

    /// Keeps or refunds the payment of an event's player, unless it is for a later input.
    pub(super) fn settle_payment(&self, tx: &mut Tx, name: &str, event: &ZoneEvent) -> Result<(), Error> {
        let zone = self.zone(tx, name)?;
        let is_settled = |open: &&OpenPayment| open.position() <= (event.session, event.processed);
        let Some(open) = zone.payments.get(&event.visit).filter(is_settled) else { return Ok(()) };

        self.update(tx, name, |zone| drop(zone.payments.remove(&event.visit)))?;
        if event.keeps_payment == Some(true)
            || !self.is_visiting(tx, &event.account, zone.match_id, event.visit)?
        {
            return Ok(());
        }
        self.refund(tx, name, &event.account, open)
    }

    pub(super) fn refund(
        &self,
        tx: &mut Tx,
        name: &str,
        account: &str,
        open: &OpenPayment,
    ) -> Result<(), Error> {
        let hooks = self.shared.hooks()?;
        let Some(pricing) = &hooks.pricing else {
            self.report_loss(
                tx,
                name,
                &format!("refund account {account:?}: this build has no `Hooks::price`"),
            );
            return Ok(());
        };
        (pricing.refund)(tx, name, account, &open.input, &open.receipt)
    }

    /// Returns false for an erased account, whose records no hook may create again.
    fn is_visiting(&self, tx: &mut Tx, account: &str, match_id: u64, visit: u64) -> Result<bool, Error> {
        let location = self.location(tx, account)?;
        Ok(location.match_id == match_id && location.visit == visit)
    }
}
