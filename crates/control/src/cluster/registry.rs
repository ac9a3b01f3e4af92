//! The shared registry of agents: which instance owns each one, and which functions it offers. It holds no address
//! of an agent. Every change is a compare-and-set on the session generation, so a delayed write of an old connection
//! never replaces that of a newer one.

use std::collections::BTreeMap;
use std::sync::Arc;

use agent::protocol::{Function, Generation, Scope};
use control_store::{Error, Row, Store, Update, Write};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

pub(super) const OWNERS: &str = "owner/";
/// These rows are large. They sort first, so that a scan of another prefix does not read on into them.
pub(super) const SNAPSHOTS: &str = "_snapshot/";
const CLAIM_ATTEMPTS_MAX: u32 = 8;

/// An agent's identity.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct AgentKey {
    pub scope: Scope,
    pub id: String,
}

impl AgentKey {
    pub fn under(&self, prefix: &str) -> String {
        format!("{prefix}{}/{}", self.scope, self.id)
    }
}

/// The claim of one start of an instance on one connection of an agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Owner {
    pub agent: AgentKey,
    pub generation: Generation,
    pub instance: String,
    pub epoch: u64,
}

/// The stored row of an [`Owner`].
#[derive(Serialize, Deserialize)]
struct Claim {
    #[serde(flatten)]
    owner: Owner,
    /// That of the stored snapshot, which a release of scripts changes. A claim of 1859de7 has none.
    #[serde(default)]
    functions_hash: u64,
}

/// The registration of one start of an agent. It outlasts the claim, so that functions stay listed during a failover.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub agent: AgentKey,
    pub agent_epoch: u64,
    pub version: String,
    pub functions: Vec<Function>,
    /// The ID of the agent's storage, and the previous one. That lets the agent take its name back from a provider of
    /// another cluster, which has connected during its restart.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub storages: Vec<String>,
}

impl Snapshot {
    pub fn function(&self, id: &str) -> Option<&Function> {
        self.functions.iter().find(|function| function.id == id)
    }

    fn functions_hash(&self) -> u64 {
        base::hash::bytes(&serde_json::to_vec(&self.functions).expect("they were received as JSON"))
    }

    /// Returns whether this agent takes its name from `holder`, or `None` if their generations decide that. Those of
    /// two storages come from two service managers, and do not compare.
    pub fn takes_back_from(&self, holder: &Self) -> Option<bool> {
        let own = self.storages.first()?;
        (own != holder.storages.first()?).then(|| holder.storages.get(1) == Some(own))
    }
}

/// An agent as it was last read from the store.
#[derive(Debug, Clone)]
pub(super) struct Listing {
    pub owner: Option<Owner>,
    pub snapshot: Arc<Snapshot>,
    /// That of the snapshot.
    functions_hash: u64,
}

impl Listing {
    fn unclaimed(snapshot: Snapshot) -> Self {
        Self { owner: None, functions_hash: snapshot.functions_hash(), snapshot: Arc::new(snapshot) }
    }
}

/// The registry in the store, and a cache of it.
pub(super) struct Registry {
    store: Store,
    cache: Mutex<BTreeMap<AgentKey, Listing>>,
}

impl Registry {
    pub fn new(store: Store) -> Self {
        Self { store, cache: Mutex::default() }
    }

    /// Writes the claim and the snapshot. Returns false if a newer connection holds the claim.
    pub async fn claim(&self, owner: &Owner, snapshot: &Snapshot) -> Result<bool, Error> {
        self.write(owner, snapshot, true).await
    }

    /// Renews the claim, and restores it if it is missing. Returns false if a newer connection holds it.
    pub async fn touch(&self, owner: &Owner, snapshot: &Snapshot) -> Result<bool, Error> {
        self.write(owner, snapshot, false).await
    }

    /// Removes exactly this claim.
    pub async fn release(&self, owner: &Owner) -> Result<(), Error> {
        let release = |found: Option<Owner>| match found {
            Some(found) if found == *owner => (Update::Delete, ()),
            _ => (Update::Keep, ()),
        };
        self.store.update(&owner.agent.under(OWNERS), release).await
    }

    pub async fn owner(&self, agent: &AgentKey) -> Result<Option<Owner>, Error> {
        Ok(self.store.get(&agent.under(OWNERS)).await?.map(|row| row.value))
    }

    pub async fn snapshot(&self, agent: &AgentKey) -> Result<Option<Snapshot>, Error> {
        Ok(self.store.get(&agent.under(SNAPSHOTS)).await?.map(|row| row.value))
    }

    /// Returns the cached agents of one scope, or of all.
    pub fn cached(&self, scope: Option<&Scope>) -> Vec<Listing> {
        let cache = self.cache.lock();
        let listed = cache.iter().filter(|(agent, _)| scope.is_none_or(|scope| agent.scope == *scope));
        listed.map(|(_, listing)| listing.clone()).collect()
    }

    /// Reads the claims of one scope or of all, and the snapshots that are not cached.
    pub async fn refresh(&self, scope: Option<&Scope>) -> Result<(), Error> {
        let prefix = scope.map_or_else(|| OWNERS.to_owned(), |scope| format!("{OWNERS}{scope}/"));
        let mut claimed = BTreeMap::new();
        for Row { value: Claim { owner, functions_hash }, .. } in self.store.scan_all(&prefix).await? {
            let cached = self.cache.lock().get(&owner.agent).cloned();
            let is_current = |listing: &Listing| {
                listing.functions_hash == functions_hash
                    && listing.snapshot.agent_epoch == owner.generation.epoch
            };
            let listing = match cached.filter(is_current) {
                Some(listing) => Some(listing),
                None => self.snapshot(&owner.agent).await?.map(Listing::unclaimed),
            };
            if let Some(listing) = listing {
                claimed.insert(owner.agent.clone(), Listing { owner: Some(owner), ..listing });
            }
        }
        let mut cache = self.cache.lock();
        let read = cache.iter_mut().filter(|(agent, _)| scope.is_none_or(|scope| agent.scope == *scope));
        read.for_each(|(_, listing)| listing.owner = None);
        cache.append(&mut claimed);
        Ok(())
    }

    /// Replaces the cached agents that have no claim.
    pub fn set_unclaimed(&self, snapshots: Vec<Snapshot>) {
        let mut cache = self.cache.lock();
        cache.retain(|_, listing| listing.owner.is_some());
        for snapshot in snapshots {
            cache.entry(snapshot.agent.clone()).or_insert_with(|| Listing::unclaimed(snapshot));
        }
    }

    async fn write(&self, owner: &Owner, snapshot: &Snapshot, registers: bool) -> Result<bool, Error> {
        let key = owner.agent.under(OWNERS);
        for _ in 0..CLAIM_ATTEMPTS_MAX {
            let found = self.store.get::<Claim>(&key).await?;
            let is_own = found.as_ref().is_some_and(|row| row.value.owner == *owner);
            if let Some(holder) = found.as_ref().filter(|_| !is_own) {
                let takes_back =
                    self.snapshot(&owner.agent).await?.and_then(|held| snapshot.takes_back_from(&held));
                if !takes_back.unwrap_or(owner.generation > holder.value.owner.generation) {
                    return Ok(false);
                }
            }

            let renewed = found.as_ref().filter(|_| is_own && !registers);
            let functions_hash =
                renewed.map_or_else(|| snapshot.functions_hash(), |row| row.value.functions_hash);
            let claim = Claim { owner: owner.clone(), functions_hash };
            let mut write = Write::put(&key, found.as_ref().map_or(0, |row| row.version), &claim);
            if renewed.is_none() {
                write = write.and_put(&owner.agent.under(SNAPSHOTS), snapshot);
            }
            if self.store.commit(write).await? {
                return Ok(true);
            }
        }
        Err(Error::Unavailable(format!(
            "the claim on provider {} conflicted with other writers",
            owner.agent.id
        )))
    }
}
