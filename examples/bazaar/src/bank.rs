//! Module `Bank`: accounts and their coins.

use linkstead::gm::GmCall;
use linkstead::prelude::*;

use crate::codes::Refusal;
use crate::messages::{Balance, Enter, Entered, Granted, Look, Open, Opened, Received, Transfer};
use crate::records::{Account, Bag, Grants};
use crate::rules;
use crate::store::{Store, who};
use crate::treasury::{self, Change, Confiscation, Grant, PaidOut, Payout};

pub struct Bank(pub(crate) Store);

#[module(id = 11, choice = "hash_account", movable, pushes(Received), errors(Refusal))]
impl Bank {
    /// Logs in. The visit counter uses group commit, so the response does not wait for the disk.
    #[handler(level = "critical")]
    async fn enter(&self, tx: &mut Tx, _request: Enter) -> Result<Entered> {
        let account = who(tx);
        // The role ID is a hash of the account name, so all sessions of an account share one role.
        tx.set_role(Some(Role(base::hash::bytes(account.as_bytes()))));
        let visits = self.0.visits.get_or_default(tx, &account)?;
        visits.count += 1;
        Ok(Entered { visits: visits.count, account })
    }

    /// Opens the account if it does not exist. The existence check makes this idempotent without a request
    /// ID.
    #[handler]
    async fn open(&self, tx: &mut Tx, _request: Open) -> Result<Opened> {
        let name = who(tx);
        let fresh = !self.0.accounts.contains(tx, &name)?;
        if fresh {
            self.0.accounts.put(tx, &name, Account::fresh())?;
            self.0.bags.put(tx, &name, Bag::fresh())?;
        }
        let first_request = self.0.account(tx, &name)?.begin();
        let balance = Some(self.0.balance(tx, &name)?);
        Ok(Opened { fresh, first_request, balance })
    }

    #[handler]
    async fn balance(&self, tx: &mut Tx, _request: Look) -> Result<Balance> {
        let name = who(tx);
        self.0.balance(tx, &name)
    }

    /// The live balance of the subscriber.
    #[view]
    fn wallet(&self, tx: &mut DbTx, subscriber: &Subscriber, _arguments: Look) -> Result<Balance> {
        self.0.balance(tx, &subscriber.account().as_str().to_owned())
    }

    /// Explains a balance that operators have changed.
    #[handler]
    async fn grants(&self, tx: &mut Tx, _request: Look) -> Result<Granted> {
        let name = who(tx);
        let Grants { granted, confiscated, .. } = *self.0.grants.get(tx, &name)?.unwrap_or_default();
        Ok(Granted { granted, confiscated, coins: self.0.balance(tx, &name)?.coins })
    }

    #[handler(once = "request")]
    async fn transfer(&self, tx: &mut Tx, request: Transfer) -> Result<Balance> {
        let (from, to) = (who(tx), request.to);
        let coins = rules::check_amount(request.coins)?;
        if from == to {
            return Err(Refusal::SameAccount.into());
        }
        self.0.accounts.prefetch_mut(tx, &[from.clone(), to.clone()])?;
        self.0.account(tx, &from)?.spend(coins)?;
        self.0.account(tx, &to)?.earn(coins);
        if let Some(link) = self.0.session(&to) {
            tx.push_to(&link, &Received { from: from.clone(), coins });
        }
        self.0.balance(tx, &from)
    }

    /// Gives new coins to an account.
    #[gm_function(id = "coins.grant", risk = "write")]
    async fn grant(&self, tx: &mut Tx, grant: Grant) -> Result<Change> {
        self.0.grants.get_or_default(tx, &grant.account)?.note = grant.note;
        treasury::grant(&self.0, tx, &grant.account, grant.coins)
    }

    /// Gives new coins to every account. Accounts that were paid before a cancellation keep their coins.
    #[gm_function(id = "coins.payout", risk = "write", task, retries = 3, timeout = "6h")]
    async fn payout(&self, _cx: &Cx, payout: Payout, call: &GmCall) -> Result<PaidOut> {
        treasury::pay_out(&self.0, &payout, call).await
    }

    /// Destroys all coins of an account.
    #[gm_function(id = "coins.confiscate", risk = "danger")]
    async fn confiscate(&self, tx: &mut Tx, confiscation: Confiscation) -> Result<Change> {
        treasury::confiscate(&self.0, tx, &confiscation.account)
    }
}
