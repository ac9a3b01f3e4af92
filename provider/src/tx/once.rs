//! Request deduplication: a repeated request gets the stored reply and does not run again. The reply is
//! written in the same transaction as the request's changes.
//!
//! Each request carries an increasing per-account id. An account has a fixed number of slots, and a request
//! uses its id modulo that number. A lookup or write therefore touches one record, and storage per account is
//! bounded.

use std::cmp::Ordering;

use base::{Epoch, NodeId};
use tables::Table;
use wire::{code, skim};

use crate::api::cx::Cx;
use crate::redirect::CALLS_KEPT;
use crate::shared::error::{Error, Result};
use crate::shared::stored_result::Done;

/// Results stored per account.
const RESULTS_MAX: u64 = base::request::RESULTS_MAX as u64;

/// A deduplicated request.
pub(crate) struct Once {
    table: Table<(String, u64), Done>,
    place: (String, u64),
    epoch: u64,
    request: u64,
    digest: u64,
}

/// Whether a request has run before.
pub(crate) enum PriorRun {
    New,
    Before(Vec<u8>),
}

/// Reads a client request's id from `field`. Returns `None` if the handler is not deduplicated, and an error
/// if the id is missing.
pub(crate) fn of(protocol: &str, field: u32, cx: &Cx, body: &[u8]) -> Result<Option<Once>> {
    if field == 0 {
        return Ok(None);
    }
    let (Ok(Some(skim::Key::Number(request @ 1..))), Some(table)) =
        (skim::field(body, field), cx.common().once.get())
    else {
        let text = format!("field {field} of {protocol} must hold a request id of 1 or more");
        return Err(Error::framework(&code::DECODE_ERROR, text));
    };
    let account = format!("{}\u{0}{protocol}", cx.account().as_str());
    let digest = base::hash::parts([protocol.as_bytes(), body]);
    let place = (account, request % RESULTS_MAX);
    Ok(Some(Once { table: table.clone(), place, epoch: 0, request, digest }))
}

/// Identifies a redirect call. `request` is its number for this group in the caller's incarnation.
pub(crate) fn of_call(
    table: &Table<(String, u64), Done>,
    (node, epoch): (&NodeId, Epoch),
    (module, group): (i32, u32),
    request: u64,
    digest: u64,
) -> Once {
    // Accounts and node ids contain no control characters, so this key cannot collide with a client's.
    let place = (format!("\u{1}{node}\u{0}{module}\u{0}{group}"), request % CALLS_KEPT);
    Once { table: table.clone(), place, epoch: epoch.0, request, digest }
}

/// A request's identity in its slot: caller epoch, request id and digest.
pub type RequestKey = (u64, u64, u64);

/// How the result stored in a slot relates to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredMatch {
    /// It belongs to an earlier request, so this one is new.
    Earlier,
    /// It belongs to this request.
    Its,
    /// It has the same id but different content.
    Another,
    /// It belongs to a later request, so it is unknown whether this one ran.
    Later,
}

/// Compares the stored request with an incoming one.
pub fn compare_stored(there: RequestKey, here: RequestKey) -> StoredMatch {
    let order = (there.0, there.1).cmp(&(here.0, here.1));
    match order {
        Ordering::Less => StoredMatch::Earlier,
        Ordering::Greater => StoredMatch::Later,
        Ordering::Equal if there.2 == here.2 => StoredMatch::Its,
        Ordering::Equal => StoredMatch::Another,
    }
}

impl Once {
    pub(super) fn lookup(&self, tx: &mut tables::Tx) -> Result<PriorRun> {
        let Some(done) = self.table.get(tx, &self.place)? else { return Ok(PriorRun::New) };
        let there = (done.epoch, done.request, done.digest);
        match compare_stored(there, (self.epoch, self.request, self.digest)) {
            StoredMatch::Earlier => Ok(PriorRun::New),
            StoredMatch::Its => Ok(PriorRun::Before(done.reply.clone())),
            StoredMatch::Later => {
                let text = format!("request {} is older than the deduplication window", self.request);
                Err(Error::framework(&code::RESYNC_REQUIRED, text))
            }
            StoredMatch::Another => {
                let text = format!("request id {} was already used with different content", self.request);
                Err(Error::framework(&code::ID_CONFLICT, text))
            }
        }
    }

    pub fn record(&self, tx: &mut tables::Tx, reply: Vec<u8>) -> Result<()> {
        let Self { epoch, request, digest, .. } = *self;
        let done = Done { request, digest, reply, epoch };
        Ok(self.table.put(tx, &self.place, done)?)
    }
}
