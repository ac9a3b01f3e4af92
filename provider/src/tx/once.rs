//! Request deduplication: a repeated request gets the stored reply and does not run again. The reply is
//! written in the same transaction as the request's changes.
//!
//! Each request carries an increasing per-account id. An account has a fixed number of slots, and a request
//! uses its id modulo that number. A lookup or write therefore touches one record, and storage per account is
//! bounded.
//!
//! A client may instead take its ids from a range that [`issue_range`] reserves. These ids have slots of their
//! own, divided into blocks. Consecutive ranges use different blocks, so that clients of one account do not replace
//! each other's results.

pub(crate) mod expiry;
mod used_ids;

use std::cmp::Ordering;
use std::ops::Range;

use base::{Account, Epoch, NodeId};
use client::once::NUMBER_TAG;
use wire::{code, skim};

use self::used_ids::BlockKey;
pub(crate) use self::used_ids::open;
use crate::api::cx::Cx;
use crate::redirect::CALLS_KEPT;
use crate::shared::error::{Error, Result};
use crate::shared::stored_result::{Done, Results, SlotKey};
use crate::shared::unix_time::unix_millis;

/// Results stored per account.
const RESULTS_MAX: u64 = base::request::RESULTS_MAX as u64;

/// An issued id is these top 12 bits, then 32 bits of its range's number, then its position in the range. The top
/// bits separate it from ids that a game chooses, which matters to handlers that use the id as a key.
const ISSUED: u64 = 0x7A5 << 52;
const POSITION_BITS: u32 = 20;
/// Ids in one range.
pub(crate) const RANGE_IDS: u64 = 1 << POSITION_BITS;
/// Consecutive ranges of an account and module that share no slot.
const BLOCKS: u64 = 16;
const BLOCK_SLOTS: u64 = RESULTS_MAX / BLOCKS;

/// A client's request, as its handler decodes it.
pub(crate) struct Body {
    pub bytes: Vec<u8>,
    /// The id is from an issued range.
    issued: bool,
}

impl Body {
    /// Copies a request. If its id `field` is empty and it carries an issued id, the copy has that id in the field.
    pub fn new(field: u32, body: &[u8]) -> Self {
        let (mut bytes, mut issued) = (body.to_vec(), false);
        if field != 0
            && let Ok(None | Some(skim::Key::Number(0))) = skim::field(body, field)
            && let Ok(Some(skim::Key::Number(id))) = skim::field(body, NUMBER_TAG)
            && id >> 52 == ISSUED >> 52
        {
            prost::encoding::uint64::encode(field, &id, &mut bytes);
            issued = true;
        }
        Self { bytes, issued }
    }
}

/// Reserves the account's next range for a module, and returns its first id. The table is `sync`, so the
/// reservation is durable before the client receives it.
pub(crate) fn issue_range(cx: &Cx, tx: &mut tables::Tx, module: i32, module_name: &str) -> Result<u64> {
    let Results { slots, used } = cx.common().once.get().ok_or(tables::Error::Stopping)?;
    let account = cx.account().as_str();
    let parent = format!("\u{2}{account}\u{0}{module_name}");

    // Both cache misses are fetched in one batch.
    let fetched = used.iter().try_for_each(|used| used.prefetch_mut(tx, std::slice::from_ref(&parent)));
    let last = slots.table().get_or_default(tx, &(format!("\u{3}{account}\u{0}{module}"), 0))?;
    fetched?;
    if last.request >= u64::from(u32::MAX) {
        return Err(Error::framework(&code::LIMIT, "the account has used all ranges of request ids"));
    }

    last.request += 1;
    let first = ISSUED | (last.request << POSITION_BITS);
    if let Some(used) = used {
        // The range's first requests then find their bound in the row.
        BlockKey { parent, index: block_of(first) as usize }.note_used(used, tx, first - 1)?;
    }
    Ok(first)
}

fn block_of(issued_id: u64) -> u64 {
    (issued_id >> POSITION_BITS) % BLOCKS
}

/// A deduplicated request.
pub(crate) struct Once<'a> {
    results: &'a Results,
    slot: SlotKey,
    /// Present if the slot has a parent.
    block: Option<BlockKey>,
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
pub(crate) fn of<'a>(protocol: &str, field: u32, cx: &'a Cx, body: &Body) -> Result<Option<Once<'a>>> {
    if field == 0 {
        return Ok(None);
    }

    let (Ok(Some(skim::Key::Number(request @ 1..))), Some(results)) =
        (skim::field(&body.bytes, field), cx.common().once.get())
    else {
        let text = format!("field {field} of {protocol} must hold a request id of 1 or more");
        return Err(Error::framework(&code::DECODE_ERROR, text));
    };

    let account = cx.account().as_str();
    let digest = base::hash::parts([protocol.as_bytes(), &body.bytes]);
    let slot = if body.issued {
        (format!("\u{2}{account}\u{0}{protocol}"), block_of(request) * BLOCK_SLOTS + request % BLOCK_SLOTS)
    } else {
        (format!("{account}\u{0}{protocol}"), request % RESULTS_MAX)
    };

    let block = results.used.as_ref().and_then(|_| BlockKey::of(&slot));
    Ok(Some(Once { results, slot, block, epoch: 0, request, digest }))
}

/// Returns the ranges of keys that hold the slots of an account's requests, as [`of`] names them.
pub(crate) fn slot_ranges(account: &Account) -> [Range<(String, u64)>; 2] {
    let account = account.as_str();
    ["", "\u{2}"].map(|kind| (format!("{kind}{account}\u{0}"), 0)..(format!("{kind}{account}\u{1}"), 0))
}

/// Identifies a redirect call. `request` is its number for this group in the caller's incarnation.
pub(crate) fn of_call<'a>(
    results: &'a Results,
    (node, epoch): (&NodeId, Epoch),
    (module, group): (i32, u32),
    request: u64,
    digest: u64,
) -> Once<'a> {
    // Accounts and node ids contain no control characters, so this key cannot collide with a client's.
    let slot = (format!("\u{1}{node}\u{0}{module}\u{0}{group}"), request % CALLS_KEPT);
    Once { results, slot, block: None, epoch: epoch.0, request, digest }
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

impl Once<'_> {
    pub(super) fn lookup(&self, tx: &mut tables::Tx) -> Result<PriorRun> {
        let Some((used, key)) = self.results.used.as_ref().zip(self.block.as_ref()) else {
            return self.lookup_slot(tx);
        };

        let block = key.read(used, tx)?;
        if self.request > block.highest_possible() && self.results.slots.has_switched(tx)? {
            return Ok(PriorRun::New);
        }
        match self.lookup_slot(tx)? {
            PriorRun::New if self.request <= block.expired => {
                let text = format!("request {} is not newer than one whose reply has expired", self.request);
                Err(Error::framework(&code::RESYNC_REQUIRED, text))
            }
            prior => Ok(prior),
        }
    }

    fn lookup_slot(&self, tx: &mut tables::Tx) -> Result<PriorRun> {
        let slots = &self.results.slots;
        let done = match slots.get(tx, &self.slot) {
            Ok(Some(done)) => done,
            Ok(None) => return Ok(PriorRun::New),
            Err(error) => {
                // A new request writes the slot, so it is acquired in that mode at once instead of being upgraded.
                slots.prefetch_mut(tx, std::slice::from_ref(&self.slot))?;
                return Err(error.into());
            }
        };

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
        if let Some((used, key)) = self.results.used.as_ref().zip(self.block.as_ref()) {
            key.note_used(used, tx, request)?;
        }

        // Also without an age limit, which the game may set later.
        let stored_ms = if self.block.is_some() { unix_millis(tx.now()) } else { 0 };
        Ok(self.results.slots.put(tx, &self.slot, Done { request, digest, reply, epoch, stored_ms })?)
    }
}
