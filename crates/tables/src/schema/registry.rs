//! Registers a provider's tables: reads what is registered, puts its own beside it, and registers that unless somebody else
//! was quicker. A crash leaves one or the other.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use parking_lot::Mutex;
use store::StoreError;

use super::groups::{self, Grouping, Misfit};
use super::shape::TableShape;
use super::standing::Standing;
use super::{check, stored};
use crate::backend::{Backend, BackendError, UNFINISHED};
use crate::cache::Cache;
use crate::error::Error;
use crate::key::Key;
use crate::record::{Durability, Record};
use crate::shell;
use crate::table::Table;

/// What is to be registered, and who hears of it.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub what: What,
    pub standing: Arc<Standing>,
}

/// See [`Waiting`].
#[derive(Debug)]
pub(crate) enum What {
    Table(TableShape),
    Groups(Grouping),
}

/// What is registered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Registered {
    /// How often somebody has registered something.
    pub revision: u64,
    pub tables: usize,
}

/// Gives the tables of one database, and sees to it that each is registered.
#[derive(Clone)]
pub(crate) struct Registrar {
    cache: Arc<Cache>,
    work: Arc<shell::Shared>,
    /// Of all tables that were given and are at the storage.
    standings: Arc<Mutex<Vec<Arc<Standing>>>>,
}

impl Registrar {
    pub fn new(cache: Arc<Cache>, work: Arc<shell::Shared>) -> Self {
        Self { cache, work, standings: Arc::default() }
    }

    /// A table. Nothing is done with it before it is registered.
    pub fn table<K: Key, V: Record<Key = K>>(&self) -> Table<K, V> {
        let standing = match V::DURABILITY {
            // No storage has it.
            Durability::Memory => Standing::open(),
            _ => Standing::pending(),
        };
        if !standing.is_open() {
            self.standings.lock().push(standing.clone());
            let what = What::Table(TableShape::of::<V>());
            self.work.register(Waiting { what, standing: standing.clone() });
        }
        Table::new(self.cache.clone(), standing)
    }

    /// Something that is divided into groups. Nothing is done with it before the storage agrees.
    pub fn groups(&self, grouping: Grouping) -> Arc<Standing> {
        let standing = Standing::pending();
        self.standings.lock().push(standing.clone());
        self.work.register(Waiting { what: What::Groups(grouping), standing: standing.clone() });
        standing
    }

    /// Waits until each is registered.
    pub async fn registered(&self) -> Result<(), Error> {
        let all = self.standings.lock().clone();
        let mut refused = Vec::new();
        for standing in all {
            let judged = tokio::select! {
                biased;
                judged = standing.wait() => judged,
                () = self.cache.stopped() => Err(Error::Stopping),
            };
            match judged {
                Ok(()) => {}
                Err(Error::Schema(words)) if refused.contains(&words) => {}
                Err(Error::Schema(words)) => refused.push(words),
                Err(error) => return Err(error),
            }
        }
        if refused.is_empty() { Ok(()) } else { Err(Error::Schema(refused.join("\n"))) }
    }
}

/// What came of looking once.
enum Looked {
    All(Registered),
    /// Somebody else was quicker.
    Overtaken,
    Refused(Vec<check::Refused>, Vec<Misfit>),
    Unreadable(String),
}

/// Registers these together, until each is registered or refused. `first` and `most`: the waits for a storage that does not
/// answer. `told` hears what stands at the storage before anybody goes on.
pub(crate) async fn register(
    backend: &dyn Backend,
    mut waiting: Vec<Waiting>,
    (first, most): (Duration, Duration),
    told: impl Fn(Registered),
) {
    let (mut wait, mut warned) = (first, false);
    while !waiting.is_empty() {
        let (mut shapes, mut groupings) = (Vec::new(), Vec::new());
        for one in &waiting {
            match &one.what {
                What::Table(shape) => shapes.push(shape.clone()),
                What::Groups(grouping) => groupings.push(grouping.clone()),
            }
        }
        // A backend that panics has not answered.
        let looked = AssertUnwindSafe(look(backend, &shapes, &groupings)).catch_unwind().await;
        let panicked = |_| Err(BackendError::Storage(StoreError::Failed("it panicked".to_owned())));
        match looked.unwrap_or_else(panicked) {
            Ok(Looked::All(registered)) => {
                told(registered);
                return waiting.into_iter().for_each(|one| one.standing.tell(Ok(())));
            }
            Ok(Looked::Overtaken) => {}
            Ok(Looked::Refused(refused, misfits)) => waiting = without(waiting, &refused, &misfits),
            Ok(Looked::Unreadable(why)) => {
                tracing::error!(%why, "the schema of the storage can't be read");
                let error = Error::Schema(format!("the schema of the storage can't be read: {why}"));
                return waiting.into_iter().for_each(|one| one.standing.tell(Err(error.clone())));
            }
            Err(error) => {
                if !std::mem::replace(&mut warned, true) {
                    tracing::warn!(%error, "tables can't be registered at the storage; their records wait until they are");
                }
                tokio::time::sleep(wait).await;
                wait = (wait * 2).min(most);
            }
        }
    }
}

async fn look(
    backend: &dyn Backend,
    mine: &[TableShape],
    groupings: &[Grouping],
) -> Result<Looked, BackendError> {
    let (revision, bytes) = backend.schema().await?;
    if *bytes == *UNFINISHED {
        return Ok(Looked::Unreadable(
            "an import has not ended; import again, into an empty database".to_owned(),
        ));
    }
    let registered = match stored::read(&bytes) {
        Ok(registered) => registered,
        Err(why) => return Ok(Looked::Unreadable(why)),
    };
    let (mut merged, mut refused) = (registered.clone(), Vec::new());
    match check::merge(&registered, mine) {
        Err(all) => refused = all,
        Ok(Some(with_mine)) => merged = with_mine,
        Ok(None) => {}
    }
    let misfits = groups::merge(&mut merged, groupings).err().unwrap_or_default();
    if !refused.is_empty() || !misfits.is_empty() {
        return Ok(Looked::Refused(refused, misfits));
    }
    let tables = merged.tables.len();
    if merged == registered {
        return Ok(Looked::All(Registered { revision, tables }));
    }
    Ok(match backend.register(revision, stored::write(&merged)).await? {
        true => Looked::All(Registered { revision: revision + 1, tables }),
        false => Looked::Overtaken,
    })
}

/// What was refused hears of it, each with all its words; the others are registered without it.
fn without(waiting: Vec<Waiting>, refused: &[check::Refused], misfits: &[Misfit]) -> Vec<Waiting> {
    let mut rest = Vec::new();
    for one in waiting {
        let words: Vec<_> = match &one.what {
            What::Table(shape) => {
                refused.iter().filter(|refused| refused.id == shape.id).map(ToString::to_string).collect()
            }
            What::Groups(grouping) => {
                misfits.iter().filter(|misfit| misfit.name == grouping.name).map(|m| m.why.clone()).collect()
            }
        };
        if words.is_empty() {
            rest.push(one);
            continue;
        }
        for words in &words {
            tracing::error!("{words}");
        }
        one.standing.tell(Err(Error::Schema(words.join("\n"))));
    }
    rest
}
