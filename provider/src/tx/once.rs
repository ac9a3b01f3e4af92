//! A request that is sent again is answered again, and not done again: its result stands in a table, written in the
//! transaction that did it.
//!
//! The request says which of its account's requests it is, by a number that grows. Each account has as many places as a
//! window has results, and a request's place is its number modulo that: so looking and writing touch one record, and an
//! account never has more.

use std::cmp::Ordering;

use base::{Epoch, NodeId};
use tables::Table;
use wire::{code, skim};

use crate::api::cx::Cx;
use crate::redirect::CALLS_KEPT;
use crate::shared::error::{Error, Result};
use crate::shared::stored_result::Done;

/// Results that are kept of each account.
const RESULTS_MAX: u64 = base::request::RESULTS_MAX as u64;

/// One request that is done once.
pub(crate) struct Once {
    table: Table<(String, u64), Done>,
    place: (String, u64),
    epoch: u64,
    request: u64,
    digest: u64,
}

/// What is known of it.
pub(crate) enum Seen {
    New,
    Before(Vec<u8>),
}

/// A client's request that says which it is in this field; `None`: the handler may be done again. Errors: it does not say.
pub(crate) fn of(protocol: &str, field: u32, cx: &Cx, body: &[u8]) -> Result<Option<Once>> {
    if field == 0 {
        return Ok(None);
    }
    let (Ok(Some(skim::Key::Number(request @ 1..))), Some(table)) =
        (skim::field(body, field), cx.common().once.get())
    else {
        let text = format!("field {field} of {protocol} says which request it is: 1 or more");
        return Err(Error::framework(&code::DECODE_ERROR, text));
    };
    let account = format!("{}\u{0}{protocol}", cx.account().as_str());
    let digest = base::hash::parts([protocol.as_bytes(), body]);
    let place = (account, request % RESULTS_MAX);
    Ok(Some(Once { table: table.clone(), place, epoch: 0, request, digest }))
}

/// Another provider's call: `request` is its number among those for one group, in this start of the node.
pub(crate) fn of_call(
    table: &Table<(String, u64), Done>,
    (node, epoch): (&NodeId, Epoch),
    (module, group): (i32, u32),
    request: u64,
    digest: u64,
) -> Once {
    // A control character stands in no account and no node, so no client's request has this place.
    let place = (format!("\u{1}{node}\u{0}{module}\u{0}{group}"), request % CALLS_KEPT);
    Once { table: table.clone(), place, epoch: epoch.0, request, digest }
}

/// One request as its place remembers it: which start of whose node, its number there, and what it said.
pub type Asked = (u64, u64, u64);

/// What the result that stands in a request's place says of the request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It is of an earlier one: this one is new.
    Earlier,
    /// It is this one's.
    Its,
    /// It is of one with the same number that said something else.
    Another,
    /// It is of a later one: whether this one was done is not remembered.
    Later,
}

/// Judges the result in its place.
pub fn judge(there: Asked, here: Asked) -> Standing {
    let order = (there.0, there.1).cmp(&(here.0, here.1));
    match order {
        Ordering::Less => Standing::Earlier,
        Ordering::Greater => Standing::Later,
        Ordering::Equal if there.2 == here.2 => Standing::Its,
        Ordering::Equal => Standing::Another,
    }
}

impl Once {
    pub(super) fn look(&self, tx: &mut tables::Tx) -> Result<Seen> {
        let Some(done) = self.table.get(tx, &self.place)? else { return Ok(Seen::New) };
        let there = (done.epoch, done.request, done.digest);
        match judge(there, (self.epoch, self.request, self.digest)) {
            Standing::Earlier => Ok(Seen::New),
            Standing::Its => Ok(Seen::Before(done.reply.clone())),
            Standing::Later => {
                let text = format!("request {} is older than what is remembered", self.request);
                Err(Error::framework(&code::RESYNC_REQUIRED, text))
            }
            Standing::Another => {
                let text = format!("request {} said something else before", self.request);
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
