//! The data that the framework holds about an account: reading it, and erasing its personal text. A game erases its
//! own records itself.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::{Arc, Weak};

use arena::host::{ZonePlayer, ZoneTables};
use base::Account;
use tables::{Db, Key, Record, Tx};
use wire::code;

use crate::api::db::DbExt;
use crate::presence::handle::Presence;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::ban::{Ban, Bans};
use crate::shared::error::Result;
use crate::shared::stored_result::{Done, Results};
use crate::tx::once::slot_ranges;

/// Stored replies per transaction.
const BATCH_REPLIES_MAX: usize = 256;

/// Reads and erases the framework's data about an account. Cheap to clone; get it from [`Setup::personal_data`].
///
/// ```
/// use linkstead::players::PersonalData;
/// use linkstead::prelude::*;
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(table = "diary", id = 1, key = Account, history = true)]
/// struct Diary { #[prost(string, tag = "1")] text: String }
///
/// async fn forget(db: &Db, diaries: &Table<Account, Diary>, data: &PersonalData, account: &Account) -> Result<()> {
///     db.transact(|tx| Ok(diaries.remove(tx, account)?)).await?;
///     data.erase(account).await
/// }
/// ```
#[derive(Clone)]
pub struct PersonalData {
    /// Weak, because the parts own timers and hooks that may hold this handle.
    parts: Weak<Parts>,
    db: Db,
    /// Open even if bans are off, since an earlier run may have stored some.
    bans: Bans,
    /// Open even without a zone type, since other providers may have some.
    zones: ZoneTables,
}

/// A ban that applies now.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ActiveBan {
    /// The reason, which the player may see.
    pub reason: String,
    /// The operator.
    pub by: String,
    /// Its end in Unix milliseconds of the game clock; `None` if it is permanent.
    pub until_ms: Option<u64>,
}

/// A match in which an account has a seat.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct CurrentMatch {
    /// The [name](crate::arena::Match::NAME) of its type.
    pub match_type: &'static str,
    /// The match's id.
    pub id: u64,
}

impl Setup {
    /// Returns the handle that reads and erases the framework's data about accounts.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    pub fn personal_data(&self) -> Result<PersonalData> {
        let db = self.db()?;
        let zones = self.parts.matches.zone_tables(&db)?;
        Ok(PersonalData { parts: Arc::downgrade(&self.parts), db, bans: self.table()?, zones })
    }
}

impl ActiveBan {
    /// Returns the text that a banned client receives with `KICKED`.
    pub fn notice(&self) -> String {
        Ban { reason: self.reason.clone(), by: String::new(), until_ms: self.until_ms }.notice()
    }
}

impl PersonalData {
    /// Returns the account's ban, if it has one.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn ban(&self, tx: &mut Tx, account: &Account) -> Result<Option<ActiveBan>> {
        let ban = Ban::find(&self.bans, tx, account)?;
        Ok(ban.map(|Ban { reason, by, until_ms }| ActiveBan { reason, by, until_ms }))
    }

    /// Fetches the bans of several accounts together. Call it before a loop over [`ban`](Self::ban), which would
    /// otherwise wait for each account in turn.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn prefetch_bans(&self, tx: &mut Tx, accounts: &[Account]) -> Result<()> {
        Ok(self.bans.prefetch(tx, accounts)?)
    }

    /// Returns the account's matches, at most one for each match type of this provider.
    ///
    /// # Errors
    ///
    /// Fails only as the transaction does.
    pub fn matches(&self, tx: &mut Tx, account: &Account) -> Result<Vec<CurrentMatch>> {
        let mut matches = Vec::new();
        for host in self.parts()?.matches.hosts() {
            let id = host.current(tx, account.as_str())?;
            matches.extend(id.map(|id| CurrentMatch { match_type: host.game().name, id }));
        }
        Ok(matches)
    }

    /// Returns the account's location and payload in each zone type, also in those of other providers.
    ///
    /// # Errors
    ///
    /// Fails if the storage or a record is unavailable.
    pub async fn zones(&self, account: &Account) -> Result<Vec<ZonePlayer>> {
        let mut players = Vec::new();
        for module in self.zones.modules().await? {
            players.extend(self.db.run(|tx| self.zones.player(tx, module, account.as_str())).await?);
        }
        Ok(players)
    }

    /// Erases the account's personal text from the framework's tables. First refuse its logins and remove its records.
    ///
    /// | data | result |
    /// |---|---|
    /// | cluster-wide sessions, with their device names and stored pushes | ended |
    /// | a ban | stays in force, without its reason |
    /// | its seats in matches | freed |
    /// | its location and payload in zones | removed; it leaves its zone without the exit hook |
    /// | its events that a zone has set aside | removed |
    /// | stored `once` replies | empty; a resent request gets a default reply and does not run |
    /// | the history of records whose key is or begins with the account | as [`erase_history`](Self::erase_history) |
    ///
    /// # Errors
    ///
    /// Fails if the storage or a record is unavailable. It works in batches; repeat it after an error or a crash.
    pub async fn erase(&self, account: &Account) -> Result<()> {
        self.erase_all(std::slice::from_ref(account)).await
    }

    /// Like [`erase`](Self::erase) for each account, but reads the history only once.
    ///
    /// # Errors
    ///
    /// As for `erase`.
    pub async fn erase_all(&self, accounts: &[Account]) -> Result<()> {
        if accounts.is_empty() {
            return Ok(());
        }

        let zone_modules = self.zones.modules().await?;
        for account in accounts {
            self.erase_records(account, &zone_modules).await?;
        }
        let is_erased = |name: &str| accounts.iter().any(|account| account.as_str() == name);
        self.zones.erase_events(&self.db, &is_erased).await?;

        // A number may have the same bytes as a short account. A table that is not open here may have any key.
        let mut others = self.db.tables();
        others.retain(|table| table.key != "text" && !table.key.starts_with("(text,"));
        let prefixes: BTreeSet<_> = accounts.iter().map(encode).collect();
        let selector = |id, key: &[u8]| {
            // No encoded account begins with another, so only the nearest one can match.
            let nearest = prefixes.range::<[u8], _>((Bound::Unbounded, Bound::Included(key))).next_back();
            nearest.is_some_and(|prefix| key.starts_with(prefix)) && others.iter().all(|table| table.id != id)
        };
        Ok(self.db.erase_history(&selector).await?)
    }

    /// Removes the changes of some records, or entries of a collection, from the history, with operators' reasons for
    /// them. A table with `history = true` keeps the last change of a record that still exists, so a
    /// [replay](crate::transactions::history::Replay) still reproduces it. Each call reads the whole history.
    ///
    /// # Errors
    ///
    /// As for [`erase`](Self::erase).
    pub async fn erase_history<V: Record>(&self, keys: &[V::Key]) -> Result<()> {
        let keys: BTreeSet<_> = keys.iter().map(encode).collect();
        if keys.is_empty() {
            return Ok(());
        }
        Ok(self.db.erase_history(&|id, key| id == V::ID && keys.contains(key)).await?)
    }

    async fn erase_records(&self, account: &Account, zone_modules: &[i32]) -> Result<()> {
        let parts = self.parts()?;
        let end = self.db.transact(|tx| {
            if parts.gateways.presence.get().is_some() {
                let presence = Presence(parts.gateways.clone());
                presence.log_out(tx, account, code::KICKED.number, "the account was erased")?;
            }
            if let Some(ban) = self.bans.get_mut(tx, account)? {
                ban.reason.clear();
            }
            tx.each(parts.matches.hosts(), |tx, host| host.expel_erased(tx, account.as_str()))?;
            tx.each(zone_modules, |tx, module| self.zones.erase(tx, *module, account.as_str()))?;
            Ok(())
        });
        end.await?;
        self.blank_replies(parts.common.once.get().ok_or(tables::Error::Stopping)?, account).await
    }

    async fn blank_replies(&self, results: &Results, account: &Account) -> Result<()> {
        let replies = &results.slots;
        for range in slot_ranges(account) {
            let mut from = Bound::Included(range.start);
            loop {
                let page = replies
                    .table()
                    .scan((from, Bound::Excluded(range.end.clone())), BATCH_REPLIES_MAX)
                    .await?;
                let Some((last, _)) = page.last() else { break };
                from = Bound::Excluded(last.clone());
                let filled = page.into_iter().filter(|(_, done)| !done.reply.is_empty());
                let slots: Vec<_> = filled.map(|(slot, _)| slot).collect();
                let blank = self.db.transact(|tx| {
                    replies.prefetch_mut(tx, &slots)?;
                    let blank_one = |tx: &mut Tx, slot| match replies.get(tx, slot)? {
                        Some(done) => replies.put(tx, slot, Done { reply: Vec::new(), ..*done }),
                        None => Ok(()),
                    };
                    Ok(tx.each(&slots, blank_one)?)
                });
                blank.await?;
            }
        }
        Ok(())
    }

    fn parts(&self) -> Result<Arc<Parts>> {
        Ok(self.parts.upgrade().ok_or(tables::Error::Stopping)?)
    }
}

fn encode(key: &impl Key) -> Vec<u8> {
    let mut bytes = Vec::new();
    key.encode(&mut bytes);
    bytes
}
