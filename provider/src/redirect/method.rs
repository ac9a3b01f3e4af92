//! The table of redirect methods, and their defaults.

use std::time::Duration;

use base::{ServerId, TypeId};
use bytes::Bytes;
use node::task::Boxed;
use serde::Serialize;
use serde::de::DeserializeOwned;

use wire::redirect::Held;

use super::codec;
use super::owners::GroupId;
use crate::api::cx::Cx;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::Result;
use crate::shared::fast_map::FastMap;
use crate::shared::method::{Method, RedirectMode};

/// Default timeout of a call.
pub const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum timeout of a call; the macro enforces the same limit.
#[cfg(feature = "cluster")]
pub const TIMEOUT_MAX: Duration = Duration::from_secs(300);
/// Default number of groups of a method.
pub const GROUPS: u32 = 128;

/// An argument or result of a redirect method.
#[diagnostic::on_unimplemented(
    message = "`{Self}` cannot be sent between providers",
    label = "not a valid argument or result of a redirect method",
    note = "derive it: `#[derive(serde::Serialize, serde::Deserialize)]`, and use owned fields"
)]
pub trait Argument: Serialize + DeserializeOwned + Send + 'static {}

#[diagnostic::do_not_recommend]
impl<T: Serialize + DeserializeOwned + Send + 'static> Argument for T {}

/// A running method, which yields the encoded result.
pub(crate) type Running = Boxed<'static, Result<Bytes>>;
/// Decodes a call's arguments and builds its future. Fails if they cannot be decoded.
pub(crate) type Start = Box<dyn Fn(Cx, &Bytes, codec::CallInfo) -> Result<Running> + Send + Sync>;

/// A method and its starter.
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

    /// Returns the modules that have methods, sorted by name.
    pub fn modules(&self) -> Vec<&'static Descriptor> {
        let mut all: Vec<_> = self.entries.values().map(|entry| entry.module).collect();
        all.sort_by_key(|module| module.name);
        all.dedup_by_key(|module| module.id);
        all
    }
}

/// Converts the routing argument of a `#[redirect_to_server]` method to a server id.
pub const fn server(route_key: u32) -> ServerId {
    ServerId(route_key)
}

/// The group and the hash that a call of a [`Method`] occupies.
pub(super) trait MethodExt {
    /// Returns the group that a call belongs to; `None` for a method routed by server id.
    fn owned(&self, module: i32, route_key: u32) -> Option<GroupId>;

    /// Returns the hash that a call holds exclusively, which its nested calls must not wait for. `None` if
    /// calls may overlap.
    fn held(&self, module: i32, route_key: u32) -> Option<Held>;
}

impl MethodExt for Method {
    fn owned(&self, module: i32, route_key: u32) -> Option<GroupId> {
        Some(GroupId { module, groups: self.groups()?, group: self.group(route_key)? })
    }

    fn held(&self, module: i32, route_key: u32) -> Option<Held> {
        match self.way {
            RedirectMode::Hash { serial: true, .. } => Some(Held { module, hash: route_key }),
            _ => None,
        }
    }
}
