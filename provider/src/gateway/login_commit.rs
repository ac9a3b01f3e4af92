//! The last transaction of a login, which also begins the session if the linkd has sent its Attach early. That is only
//! a shortcut: after any obstacle the account commits alone, and the linkd's ordinary Attach decides the session.

use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::Account;
use tables::{Db, Options, Tx};
use wire::session::message::Attached;

use crate::shared::error::Result;

/// Returns the account that it has admitted, if any.
type Admit<'a> = dyn FnMut(&mut Tx) -> Result<Option<Account>> + Send + 'a;

/// Runs the last transaction of a login. The default begins no session.
#[doc(hidden)]
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct LoginCommit(Option<Arc<Shared>>);

struct Shared {
    session: Box<dyn EarlySession>,
    /// The longest wait for records, since an unavailable one of the session must not fail the account.
    wait_max: Duration,
    /// Set once the session is durable.
    attached: OnceLock<(Account, Attached)>,
}

/// The session of an early Attach. It is a trait, because sessions are built on this module.
pub(crate) trait EarlySession: Send + Sync {
    /// Returns whether a login may start without waiting, and then counts it as started.
    fn try_admit(&self) -> bool;

    /// Begins the session, or changes nothing.
    fn begin(&self, tx: &mut Tx, account: &Account) -> Option<Attached>;

    /// Ends the session unless the linkd confirms it in time.
    fn watch(&self, account: &Account);
}

impl LoginCommit {
    pub(super) fn new(session: Option<Box<dyn EarlySession>>, wait_max: Duration) -> Self {
        Self(session.map(|session| Arc::new(Shared { session, wait_max, attached: OnceLock::new() })))
    }

    /// Runs `admit` as [`Db::run`] does. After it has committed with an account, the issuer must accept that account.
    pub fn run<'a>(
        &'a self,
        db: &'a Db,
        admit: &'a mut Admit<'_>,
    ) -> Pin<Box<dyn Future<Output = Result<()>> + Send + 'a>> {
        Box::pin(async move {
            if let Some(shared) = &self.0
                && let Some(result) = shared.run(db, admit).await
            {
                return result;
            }
            db.attempt(Options::default()).run(admit).await.map(drop)
        })
    }

    /// Returns the durable session of this account, if the login has begun one.
    pub(super) fn attached(&self, account: &Account) -> Option<&Attached> {
        let (owner, attached) = self.0.as_ref()?.attached.get()?;
        (owner == account).then_some(attached)
    }
}

impl Shared {
    /// Returns `None` if nothing was committed, and the session may be the cause.
    async fn run(&self, db: &Db, admit: &mut Admit<'_>) -> Option<Result<()>> {
        let mut is_admitted = None;
        let both = |tx: &mut Tx| -> Result<_> {
            let Some(account) = admit(tx)? else { return Ok(None) };
            if !*is_admitted.get_or_insert_with(|| self.session.try_admit()) {
                return Ok(None);
            }
            Ok(self.session.begin(tx, &account).map(|attached| (account, attached)))
        };

        // The future does not wait after its commit, so a timeout means that there was none.
        let ended =
            tokio::time::timeout(self.wait_max, db.attempt(Options::default()).run_to_commit(both)).await;
        let (committed, begun) = ended.ok()?.ok()?;

        // Before the wait, which may be cancelled or end with an unknown outcome.
        if let Ok(Some((account, _))) = &begun {
            self.session.watch(account);
        }
        if let Err(error) = db.durable(committed).await {
            return Some(Err(error.into()));
        }

        Some(begun.map(|begun| {
            if let Some((account, attached)) = begun {
                // The linkd's time to confirm begins with the reply.
                self.session.watch(&account);
                self.attached.get_or_init(|| (account, attached));
            }
        }))
    }
}
