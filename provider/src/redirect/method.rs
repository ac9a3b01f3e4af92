//! What a module's methods are to other providers: their descriptions, and how each is run. `#[module]` writes the calls.

use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use base::{ServerId, TypeId};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;

use wire::redirect::Held;

use super::owners::Place;
use super::run;
use crate::api::cx::Cx;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::fast_map::FastMap;
use crate::shared::method::{Method, Way};

/// How long a call may take, unless its method says otherwise.
pub const TIMEOUT: Duration = Duration::from_secs(30);
/// How long a call may take whatever is said, as the macro has it, too.
#[cfg(feature = "cluster")]
pub const TIMEOUT_MAX: Duration = Duration::from_secs(300);
/// Groups of a method that does not say how many.
pub const GROUPS: u32 = 128;

/// What an argument or a result of a method that other providers call may be.
#[diagnostic::on_unimplemented(
    message = "`{Self}` can't travel between providers",
    label = "not an argument or a result of a method that is called from elsewhere",
    note = "derive it: `#[derive(serde::Serialize, serde::Deserialize)]`, and own what it holds"
)]
pub trait Argument: Serialize + DeserializeOwned + Send + 'static {}

#[diagnostic::do_not_recommend]
impl<T: Serialize + DeserializeOwned + Send + 'static> Argument for T {}

/// What a run of a method comes to: the result as it travels.
pub(crate) type Running = Pin<Box<dyn Future<Output = Result<Bytes>> + Send>>;
/// Begins one call: reads its arguments and builds what runs it. `Err`: they can't be read.
pub(crate) type Start = Box<dyn Fn(Cx, &Bytes, run::Ask) -> Result<Running> + Send + Sync>;

/// A method with what runs it.
pub(crate) struct Entry {
    pub method: &'static Method,
    pub module: &'static Descriptor,
    pub start: Start,
}

/// Every method of a provider.
#[derive(Default)]
pub(crate) struct MethodTable {
    entries: FastMap<i64, Entry>,
}

impl MethodTable {
    pub fn add(&mut self, entries: Vec<Entry>) {
        for entry in entries {
            self.entries.insert(wire::redirect::method(entry.module.id, entry.method.id).0, entry);
        }
    }

    pub fn get(&self, method: TypeId) -> Option<&Entry> {
        self.entries.get(&method.0)
    }

    /// Whether it has methods of this module.
    pub fn has(&self, module: &Descriptor) -> bool {
        self.entries.values().any(|entry| entry.module.id == module.id)
    }

    /// The modules that have some, in the order of their names.
    pub fn modules(&self) -> Vec<&'static Descriptor> {
        let mut all: Vec<_> = self.entries.values().map(|entry| entry.module).collect();
        all.sort_by_key(|module| module.name);
        all.dedup_by_key(|module| module.id);
        all
    }
}

/// What a place is to a method by number of server.
pub const fn server(place: u32) -> ServerId {
    ServerId(place)
}

impl Method {
    /// The same, as owners know it.
    pub(crate) fn owned(&self, module: i32, place: u32) -> Option<Place> {
        Some(Place { module, groups: self.groups()?, group: self.group(place)? })
    }

    /// What a call has to itself while it runs: those that it makes may not wait for it. `None`: it may overlap with others.
    pub(crate) fn held(&self, module: i32, place: u32) -> Option<Held> {
        match self.way {
            Way::Hash { serial: true, .. } => Some(Held { module, hash: place }),
            _ => None,
        }
    }
}
