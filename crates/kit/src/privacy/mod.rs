//! The export and the erasure of a player's data, in all enabled parts, the game's tables and its [hooks](crate::Hooks).

mod eraser;
mod export;
mod game_tables;
mod part;
mod requests;
mod support;

use std::sync::Arc;

use linkstead::code;
use linkstead::collections::EntryPage;
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};
use linkstead::transactions::Outbox;
use serde_json::Value;

use self::eraser::{Erased, Eraser};
use self::export::{Exporter, Position};
pub use self::requests::PrivacyRequests;
use crate::common::account;
use crate::hooks::Action;
use crate::profiles::records::ProfileRecord;

/// The owner of the only queue of finished erasures, and of the only map of pending ones.
const LOG: u8 = 0;

/// A finished erasure.
#[derive(Clone, PartialEq, prost::Message, Record, serde::Serialize)]
#[record(table = "kit_erasure", id = 0xF100_0002, key = (u8, u64), durability = "sync")]
#[non_exhaustive]
pub struct Erasure {
    /// The account ID.
    #[prost(string, tag = "1")]
    pub account: String,
    /// The end of the erasure, in Unix milliseconds.
    #[prost(uint64, tag = "2")]
    pub erased_ms: u64,
}

/// A piece of an export. All pieces together are one JSON document.
#[derive(Debug, Clone, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct ExportText {
    /// At most 250 KiB of the document.
    pub json: String,
    /// The token of the next piece; empty after the last.
    pub next: String,
}

/// Exports and erases players' data. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::privacy::Privacy;
///
/// /// Returns the player's data as one JSON document.
/// async fn download(privacy: &Privacy, player: &Account) -> Result<String> {
///     Ok(privacy.export(player).await?.to_string())
/// }
/// ```
#[derive(Clone)]
pub struct Privacy {
    eraser: Arc<Eraser>,
    exporter: Arc<Exporter>,
    jobs: Outbox<String>,
    grace: Timer<String>,
}

impl Privacy {
    /// Returns the handle. Fails unless the provider has the [`Kit`](crate::Kit).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let eraser = Arc::new(Eraser::open(setup)?);
            let erasures = eraser.clone().open_jobs(setup)?;
            // Release 0.1.2 has stored its running erasures in this outbox.
            let jobs = setup.outbox("kit_erasure", move |tx, _, id: &String| {
                erasures.start(tx, id, &Erased::default()).map(drop)
            })?;
            let grace = setup.timer("kit_erasure_grace", {
                let eraser = eraser.clone();
                let jobs = jobs.clone();
                move |tx, fired: Fired<String>| begin(tx, &eraser, &jobs, &account(&fired.message)?)
            })?;
            let exporter = Arc::new(Exporter { eraser: eraser.clone() });
            Ok(Self { eraser, exporter, jobs, grace })
        })
    }

    /// Returns a player's data as one JSON object, without secrets. Each part is read in transactions of its own. The
    /// result has no size limit; [`export_piece`](Self::export_piece) needs bounded memory.
    pub async fn export(&self, account: &Account) -> Result<Value> {
        let mut json = String::new();
        let mut next = Some(Position::default());
        while let Some(position) = next {
            let text;
            (text, next) = self.exporter.chunk(account, &position).await?;
            json += &text;
        }
        Ok(serde_json::from_str(&json).map_err(std::io::Error::from)?)
    }

    /// Returns a piece of the text of [`export`](Self::export). `token` is empty for the first piece, and then the
    /// `next` of the previous one, from any provider. Do not accept a token from a player.
    ///
    /// # Errors
    ///
    /// `INVALID_CURSOR` if data that is split over two pieces has changed in between. Export it again.
    pub async fn export_piece(&self, account: &Account, token: &str) -> Result<ExportText> {
        self.exporter.piece(account, token).await
    }

    /// Schedules the erasure for the end of `erasure_grace`, unless one is pending. The player can play until then.
    pub fn request_erasure(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        let Eraser { common, profiles, .. } = &*self.eraser;
        if profiles.require(tx, account)?.erasure.is_some() {
            return Ok(());
        }
        let timer = self.grace.schedule(tx, common.settings.erasure_grace.0, account.to_string())?;
        profiles.require_mut(tx, account)?.erasure = Some(timer);
        common.action(tx, account, Action::RequestErasure)
    }

    /// Cancels a pending erasure, if there is one.
    pub fn cancel_erasure(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        let Some(timer) = self.eraser.profiles.require_mut(tx, account)?.erasure.take() else {
            return Ok(());
        };
        self.grace.cancel(tx, timer)?;
        self.eraser.common.action(tx, account, Action::CancelErasure)
    }

    /// Begins the erasure with this transaction, without a grace period. The account needs no profile.
    pub fn erase_now(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        if let Some(timer) = self.eraser.profiles.table.get(tx, account)?.and_then(|record| record.erasure) {
            self.grace.cancel(tx, timer)?;
        }
        begin(tx, &self.eraser, &self.jobs, account)
    }

    /// Returns up to `count` finished erasures, at most 1,000. They are numbered from 1 in the order of their end.
    pub fn erasures(&self, tx: &mut DbTx, after: u64, count: usize) -> Result<EntryPage<u64, Erasure>> {
        Ok(self.eraser.log.page(tx, &LOG, Some(after), count)?)
    }

    /// Repeats an erasure that a restore has undone, and returns whether that was necessary. It leaves alone a profile
    /// that was created after `erased_ms`.
    pub fn reapply(&self, tx: &mut DbTx, account: &Account, erased_ms: u64) -> Result<bool> {
        let record = self.eraser.profiles.table.get(tx, account)?;
        let is_back = match record {
            Some(record) => !record.is_being_erased && record.created_ms <= erased_ms,
            // A provider of release 0.1.2 leaves the former names.
            None => self.eraser.profiles.former.contains(tx, &(account.clone(), 0))?,
        };
        if is_back {
            self.erase_now(tx, account)?;
        }
        Ok(is_back)
    }
}

/// Ends the account's sessions, empties its profile and starts the job.
fn begin(tx: &mut DbTx, eraser: &Eraser, jobs: &Outbox<String>, account: &Account) -> Result<()> {
    eraser.common.presence.log_out(tx, account, code::KICKED.number, "the account has been erased")?;
    let name = eraser.profiles.table.get(tx, account)?.unwrap_or_default().name.clone();
    eraser.profiles.names.release(tx, account, &name)?;
    // Removed first, so that the fields of newer versions go too.
    eraser.profiles.table.remove(tx, account)?;
    eraser.profiles.table.put(tx, account, ProfileRecord { is_being_erased: true, ..Default::default() })?;
    Ok(jobs.send(tx, account.to_string()).map(drop)?)
}
