//! A match's log as a file: a first line that names the format, a protobuf message, and its checksum.

mod verify;

use std::sync::Arc;

use prost::Message;
use wire::arena::Refusal;
use wire::arena::message::MatchResult;

use crate::error::Error;
use crate::simulation::MatchType;
use crate::storage::records::{Head, LogSegment, Spec};
use crate::storage::{DATA, MatchStore, Part, Storage, last_number, seal, unseal};
pub use verify::{Divergence, Verification};

const FORMAT_NAME: &[u8] = b"linkstead match ";
const FORMAT_VERSION: &[u8] = b"1\n";
/// Attempts of an export, during which the owner may truncate the log.
const ATTEMPTS: usize = 3;

/// Everything that a replay of one match needs, except the rules and the data tables. It contains the players'
/// accounts, payloads and inputs.
#[derive(Debug, Clone, PartialEq)]
pub struct Recording(Content);

#[derive(Clone, PartialEq, Message)]
struct Content {
    #[prost(int32, tag = "1")]
    module: i32,
    #[prost(uint64, tag = "2")]
    id: u64,
    #[prost(message, required, tag = "3")]
    spec: Spec,
    #[prost(message, required, tag = "4")]
    head: Head,
    /// The snapshot of [`Head::replay_start`].
    #[prost(bytes = "vec", optional, tag = "5")]
    snapshot: Option<Vec<u8>>,
    #[prost(message, repeated, tag = "6")]
    segments: Vec<LogSegment>,
    /// All events since the start, or since a zone's snapshot.
    #[prost(bytes = "vec", repeated, tag = "7")]
    events: Vec<Vec<u8>>,
    #[prost(message, optional, tag = "8")]
    result: Option<MatchResult>,
}

impl Recording {
    /// The size of the largest recording.
    pub const BYTES_MAX: usize = 256 * 1024 * 1024;

    /// Decodes the file of `match export`.
    ///
    /// # Errors
    ///
    /// Fails if it is another file, of a later format, or damaged.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, Error> {
        let failed = |why: &str| Error::Unavailable(format!("failed to read a recording: {why}"));
        let rest =
            bytes.strip_prefix(FORMAT_NAME).ok_or_else(|| failed("it is not a file of `match export`"))?;
        let rest = rest
            .strip_prefix(FORMAT_VERSION)
            .ok_or_else(|| failed("it has a later format, or was converted as text"))?;
        unseal(rest).map(Self).ok_or_else(|| failed("it is truncated or damaged; export it again"))
    }

    /// Encodes it as a file.
    pub fn to_bytes(&self) -> Vec<u8> {
        [FORMAT_NAME, FORMAT_VERSION, &seal(&self.0)].concat()
    }

    /// Returns the match's id.
    pub fn match_id(&self) -> u64 {
        self.0.id
    }

    /// Returns the [module](crate::Match::MODULE) of its type.
    pub fn module(&self) -> i32 {
        self.0.module
    }

    /// Returns the build that ran it last.
    pub fn build(&self) -> &str {
        &self.0.head.build
    }

    /// Returns the hash of the data tables that the match ran with; empty for none.
    pub fn data_hash(&self) -> &str {
        &self.0.head.data
    }

    /// Returns whether its log has been cut, which `provider.matches.keep_log` prevents.
    pub fn is_truncated(&self) -> bool {
        self.0.head.zone.is_none()
            && self.0.head.truncated
            && self.0.head.migration_of(self.0.head.snapshot).is_none()
    }

    /// Returns the number of its seats, including the open ones; for a zone, the most that any has.
    pub fn seat_count(&self) -> usize {
        if self.0.head.zone.is_some() { 500 } else { self.0.spec.seats.len() }
    }
}

/// Reads the stored matches of one type. It needs no host, and writes nothing.
pub struct Archive(MatchStore);

impl Archive {
    /// Creates the reader.
    pub fn new(storage: Arc<Storage>, game: &MatchType) -> Self {
        Self(MatchStore { storage, module: game.module, unloads: game.unloads() })
    }

    /// Returns the lowest id above `after` of a match that still has a log, whether it is open or has ended.
    pub async fn next_id(&self, mut after: u64) -> Result<Option<u64>, Error> {
        let store = &self.0;
        let prefix_bytes = store.key(&[0]).len();
        while let Some((key, _)) =
            store.page(DATA, &store.key(&[]), Some(&store.key(&[after, u64::MAX])), 1).await?.pop()
        {
            after = last_number(key.get(..prefix_bytes).unwrap_or_default()).max(after + 1);
            if store.last_head(after).await?.is_some_and(|head| head.logged && !head.is_new_zone()) {
                return Ok(Some(after));
            }
        }
        Ok(None)
    }

    /// Reads a match up to its last durable tick.
    pub async fn read(&self, id: u64) -> Result<Recording, Error> {
        for _ in 0..ATTEMPTS {
            let head = replayable(&self.0, id).await?;
            let start = head.replay_start();
            let content = self.read_as_of(id, head).await;
            if replayable(&self.0, id).await?.replay_start() == start {
                return content.map(Recording);
            }
        }
        Err(Error::Unavailable("its log was truncated during the export; retry".to_owned()))
    }

    async fn read_as_of(&self, id: u64, head: Head) -> Result<Content, Error> {
        let store = &self.0;
        let spec = Spec { secret: Vec::new(), ..store.part(id, Part::Spec).await? };
        let mut content = Content { module: store.module, id, spec, ..Content::default() };
        let mut tick = 0;
        if let Some(snapshot) = head.replay_start() {
            content.snapshot = Some(store.snapshot(id, snapshot).await?);
            tick = snapshot.tick;
        }
        let mut bytes = content.encoded_len();
        let mut count = |added: usize| {
            bytes += added;
            let too_large =
                || Error::Unavailable(format!("its recording exceeds {} bytes", Recording::BYTES_MAX));
            (bytes <= Recording::BYTES_MAX).then_some(()).ok_or_else(too_large)
        };
        while let page = store.segments(id, tick, head.tick).await?
            && let Some(last) = page.last()
        {
            tick = last.last;
            count(prost::encoding::message::encoded_len_repeated(1, &page))?;
            content.segments.extend(page);
        }
        for number in head.unrecorded_events() + 1..=head.events {
            let event: Vec<u8> = store.part(id, Part::Event(number)).await?;
            count(event.encoded_len())?;
            content.events.push(event);
        }
        content.result = store.result(id).await?.filter(|_| head.ended).map(|stored| stored.result);
        Ok(Content { head, ..content })
    }
}

/// Returns the head of a match that has a log.
pub(crate) async fn replayable(store: &MatchStore, id: u64) -> Result<Head, Error> {
    let head = store.last_head(id).await?.ok_or(Refusal::NoMatch)?;
    let why = match (head.logged, store.load(DATA, &store.part_key(id, Part::Spec)).await?) {
        (false, _) if head.generation == 0 => "its ownership record is damaged",
        (false, _) => "its mode is results_only, which has no log",
        _ if head.is_new_zone() => "the zone has no tick yet",
        (_, None) if head.ended => "its log was removed after provider.matches.replay_retention",
        _ => return Ok(head),
    };
    Err(Error::Unavailable(why.to_owned()))
}
