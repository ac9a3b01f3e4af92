//! Lets a gateway pass the inputs of matches to a provider of its own process, without their connection. The code that
//! starts both gives each a clone of one [`Shortcuts`].

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use base::{LinkSid, NodeId, TypeId};
use parking_lot::Mutex;

/// Takes a client's payload on the gateway's thread, in place of a Dispatch. Returns false to get that instead.
/// The last argument is whether the payload is traced.
pub type Shortcut = Box<dyn Fn(LinkSid, TypeId, &[u8], bool) -> bool + Send + Sync>;

/// The shortcuts that one gateway has not taken yet, by the provider and the gateway's worker.
#[derive(Clone, Default)]
pub struct Shortcuts(Arc<Mutex<BTreeMap<(NodeId, u32), Shortcut>>>);

impl Shortcuts {
    /// Offers the shortcut of a new connection, in place of that of an earlier one.
    pub fn offer(&self, provider: &NodeId, worker: u32, shortcut: Shortcut) {
        self.0.lock().insert((provider.clone(), worker), shortcut);
    }

    pub fn take(&self, provider: &NodeId, worker: u32) -> Option<Shortcut> {
        self.0.lock().remove(&(provider.clone(), worker))
    }
}

impl fmt::Debug for Shortcuts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shortcuts").finish_non_exhaustive()
    }
}
