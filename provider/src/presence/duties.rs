//! Lists the sessions that depend on each provider, so that its departure costs in proportion to them: those whose
//! home it is, and those to which it may have committed a reliable push without sending it.
//!
//! In a small cluster a scan of all sessions costs little more, so a home lists none. It writes one marker, which
//! requests that scan even if the cluster has grown since.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use base::{Account, Epoch, LinkSid, NodeId};
use tables::tx::in_background;
use tables::{Db, Dependents, Key, OpenError, Record, Table, Tx};

use super::machine::{Attachment, Home};
use super::records::{AccountSessions, Homed, Incarnation, Queue, Sender, Sent, Session};
use super::service::Service;
use crate::gateway::link_ref::LinkRef;
use crate::shared::error::Result;

/// An empty queue keeps this many senders, so that their next pushes write no more rows.
const IDLE_SENDERS_MAX: usize = 4;
/// Beyond this many, the oldest sender's pushes have long been sent.
const SENDERS_MAX: usize = 64;
/// Rows per read of a departed provider's sessions.
const PAGE: usize = 128;

type HomedKey = <Homed as Record>::Key;

pub(super) struct Duties {
    homed: Dependents<HomedKey, Homed>,
    sent: Dependents<<Sent as Record>::Key, Sent>,
    /// Whether this provider may have listed a session under itself.
    has_listed: AtomicBool,
    /// Whether it has committed its marker.
    has_marker: Arc<AtomicBool>,
}

impl Duties {
    pub fn open(
        db: &Db,
        accounts: &Table<Account, AccountSessions>,
        queues: &Table<u64, Queue>,
    ) -> Result<Self, OpenError> {
        Ok(Self {
            homed: db.always_dependents::<Homed, _>(accounts, |(_, (account, ..))| Some(account.clone()))?,
            sent: db.always_dependents::<Sent, _>(queues, |(_, (session, _))| Some(*session))?,
            has_listed: AtomicBool::new(false),
            has_marker: Arc::default(),
        })
    }

    pub fn remove_senders(
        &self,
        tx: &mut Tx,
        account: &Account,
        session: u64,
        senders: &[Sender],
    ) -> Result<()> {
        for Sender { node, epoch } in senders {
            self.sent.remove(tx, &((node.clone(), *epoch), (session, account.clone())))?;
        }
        Ok(())
    }
}

impl Service {
    /// Follows a change of an account's sessions.
    pub(super) fn update_homes(
        &self,
        tx: &mut Tx,
        account: &Account,
        before: &[Session],
        after: &[Session],
    ) -> Result<()> {
        let keys = |sessions: &[Session]| -> Vec<_> {
            let link = |it: &Session| (account.clone(), (it.linkd.clone(), it.linkd_epoch), it.sid);
            sessions.iter().map(|it| ((it.home.clone(), it.home_epoch), link(it))).collect()
        };
        let before = keys(before);
        let after = keys(after);

        let Duties { homed, has_listed, has_marker, .. } = &self.duties;
        let is_own =
            |((node, epoch), _): &HomedKey| node == self.home.node.as_str() && *epoch == self.home.epoch.0;
        for key in before.iter().filter(|key| !after.contains(key)) {
            if !is_own(key) || has_listed.load(Ordering::Relaxed) {
                homed.remove(tx, key)?;
            }
        }

        for key in after.iter().filter(|key| !before.contains(key)) {
            if !is_own(key) || self.db.turns().are_taken() {
                has_listed.fetch_or(is_own(key), Ordering::Relaxed);
                homed.put(tx, key, Homed {})?;
            } else if !has_marker.load(Ordering::Relaxed) {
                homed.put(tx, &marker(&self.home), Homed {})?;
                let has_marker = has_marker.clone();
                tx.on_commit(move || has_marker.store(true, Ordering::Relaxed));
            }
        }
        Ok(())
    }

    /// Writes this provider's marker again. Another provider removes it while this one is not listed.
    pub(super) async fn renew_marker(&self) -> Result<()> {
        if self.duties.has_marker.load(Ordering::Relaxed) {
            self.db.run(in_background(|tx| self.duties.homed.put(tx, &marker(&self.home), Homed {}))).await?;
        }
        Ok(())
    }

    /// Removes the markers of departed providers whose sessions have been taken over.
    pub(super) async fn remove_markers(&self, homes: &[Home]) -> Result<()> {
        let remove = |tx: &mut Tx, home| self.duties.homed.remove(tx, &marker(home));
        Ok(self.db.run(in_background(|tx| tx.each(homes, remove))).await.map(drop)?)
    }

    /// Lists this provider as a sender of reliable pushes. A home needs no listing, since the next home replays them.
    pub(super) fn note_sender(&self, tx: &mut Tx, account: &Account, session: &Session) -> Result<()> {
        if session.has_home(&self.home) {
            return Ok(());
        }

        let own = Sender { node: self.home.node.to_string(), epoch: self.home.epoch.0 };
        let queue = self.queues.get_or_default(tx, &session.id)?;
        if queue.senders.contains(&own) {
            return Ok(());
        }

        let kept_max = if queue.pushes.is_empty() { IDLE_SENDERS_MAX } else { SENDERS_MAX } - 1;
        let dropped: Vec<_> = queue.senders.drain(..queue.senders.len().saturating_sub(kept_max)).collect();
        queue.senders.push(own.clone());
        self.duties.remove_senders(tx, account, session.id, &dropped)?;
        Ok(self.duties.sent.put(tx, &((own.node, own.epoch), (session.id, account.clone())), Sent {})?)
    }

    /// Removes the listing of a session that a provider of release 0.1.2 has moved or ended.
    pub(super) fn remove_stale_listing(&self, tx: &mut Tx, of: &Attachment) -> Result<()> {
        let Attachment { account, link, home } = of;
        let record = self.accounts.get(tx, account)?.unwrap_or_default();
        if record.sessions.iter().any(|session| session.is_on(link) && session.has_home(home)) {
            return Ok(());
        }

        let linkd = (link.linkd.to_string(), link.epoch.0);
        let key = ((home.node.to_string(), home.epoch.0), (account.clone(), linkd, link.sid.0));
        if self.duties.homed.get(tx, &key)?.is_some() {
            self.duties.homed.remove(tx, &key)?;
        }
        Ok(())
    }

    /// Takes over the sessions and the reliable pushes of every provider that is not live. Returns those that have a
    /// marker, whose sessions only a scan finds.
    pub(super) async fn take_over_duties(
        self: &Arc<Self>,
        is_live: &(dyn Fn(&Home) -> Result<bool> + Sync),
    ) -> Result<Vec<Home>> {
        let mut marked = Vec::new();
        let mut cursor = Cursor { table: self.duties.homed.table(), from: Bound::Unbounded };
        while let Some((home, rows)) = cursor.next_departed(is_live, lowest_link).await? {
            if rows.first() == Some(&lowest_link()) {
                marked.push(home.clone());
            }
            for (account, (linkd, epoch), sid) in rows {
                let Ok(linkd) = NodeId::new(&linkd) else { continue };
                let link = LinkRef { linkd, epoch: Epoch(epoch), sid: LinkSid(sid) };
                self.watches.lock().adopt(
                    self.now(),
                    Attachment { account: account.clone(), link: link.clone(), home: home.clone() },
                );
                self.watch_ticker.wake();
                self.resend_soon(account, link);
            }
        }

        let mut cursor = Cursor { table: self.duties.sent.table(), from: Bound::Unbounded };
        while let Some((home, rows)) = cursor.next_departed(is_live, || (0, lowest_account())).await? {
            let sender = Sender { node: home.node.to_string(), epoch: home.epoch.0 };
            let resend =
                |tx: &mut Tx, (id, account): &(u64, Account)| self.resend_for(tx, &sender, account, *id);
            let resends = rows.iter().map(|row| self.db.run(in_background(move |tx| resend(tx, row))));
            futures_util::future::try_join_all(resends).await?;
        }
        Ok(marked)
    }

    /// Replays a session's pushes in place of a departed sender.
    fn resend_for(
        self: &Arc<Self>,
        tx: &mut Tx,
        departed: &Sender,
        account: &Account,
        id: u64,
    ) -> Result<()> {
        let record = self.accounts.get(tx, account)?.unwrap_or_default();
        self.duties.remove_senders(tx, account, id, std::slice::from_ref(departed))?;
        let Some(queue) = self.queues.get_mut(tx, &id)? else { return Ok(()) };
        queue.senders.retain(|sender| sender != departed);

        let has_pushes = !queue.pushes.is_empty();
        let Some(session) = record.sessions.iter().find(|session| has_pushes && session.id == id) else {
            return Ok(());
        };
        self.note_sender(tx, account, session)?;
        self.replay(tx, account, session)
    }
}

/// Reads a table whose keys begin with a provider, and skips the live ones.
struct Cursor<'a, Rest, V> {
    table: &'a Table<(Incarnation, Rest), V>,
    from: Bound<(Incarnation, Rest)>,
}

impl<Rest: Key, V: Record<Key = (Incarnation, Rest)>> Cursor<'_, Rest, V> {
    /// Returns the next rows of one departed provider.
    async fn next_departed(
        &mut self,
        is_live: &(dyn Fn(&Home) -> Result<bool> + Sync),
        lowest: fn() -> Rest,
    ) -> Result<Option<(Home, Vec<Rest>)>> {
        loop {
            let first = self.table.scan((self.from.clone(), Bound::Unbounded), 1).await?;
            let Some((((node, epoch), _), _)) = first.into_iter().next() else { return Ok(None) };
            let end = ((node.clone(), epoch.saturating_add(1)), lowest());

            let home = NodeId::new(&node).map(|node| Home { node, epoch: Epoch(epoch) });
            if let Ok(home) = home
                && !is_live(&home)?
            {
                let start = std::mem::replace(&mut self.from, Bound::Included(end.clone()));
                let mut rows = self.table.scan((start, Bound::Excluded(end)), PAGE).await?;
                if let Some((last, _)) = rows.last() {
                    self.from = Bound::Excluded(last.clone());
                }
                // A live provider may have listed a session in between.
                rows.retain(|(((of, at), _), _)| *of == node && *at == epoch);
                return Ok(Some((home, rows.into_iter().map(|((_, rest), _)| rest).collect())));
            }
            self.from = Bound::Included(end);
        }
    }
}

/// Returns the key of the row that marks a home with unlisted sessions. It names no linkd.
fn marker(home: &Home) -> HomedKey {
    ((home.node.to_string(), home.epoch.0), lowest_link())
}

fn lowest_link() -> (Account, Incarnation, u64) {
    (lowest_account(), Incarnation::default(), 0)
}

/// Returns an account that sorts before all others, since none has a control character.
fn lowest_account() -> Account {
    Account::new(" ").expect("a space is a valid account")
}
