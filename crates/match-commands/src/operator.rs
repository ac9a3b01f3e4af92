//! The hosts that the functions for matches operate on. The provider declares those functions.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use arena::Refusal;
use arena::host::{Archive, Host};
use node::lock::Mutex;
use serde_json::{Value, json};

use crate::Catalog;
use crate::download::Download;

/// The hosts of a provider's match types, and the operations on them.
#[derive(Default)]
pub struct Hosts {
    first: List,
    /// The messages of each type, by module.
    catalogs: Mutex<BTreeMap<i32, Arc<Catalog>>>,
    download: Download,
}

/// The hosts at one time. A host is never removed, so a reader borrows the last list without a lock.
#[derive(Default)]
struct List {
    hosts: Vec<Host>,
    next: OnceLock<Box<List>>,
}

impl Hosts {
    /// Adds a host. The caller must not add two at once.
    pub fn add(&self, host: Host, catalog: Arc<Catalog>) {
        self.set_catalog(host.game().module, catalog);
        let last = self.last();
        let hosts = last.hosts.iter().cloned().chain([host]).collect();
        assert!(last.next.set(Box::new(List { hosts, next: OnceLock::new() })).is_ok());
    }

    pub fn set_catalog(&self, module: i32, catalog: Arc<Catalog>) {
        self.catalogs.lock().insert(module, catalog);
    }

    pub(crate) fn catalog(&self, module: i32) -> Option<Arc<Catalog>> {
        self.catalogs.lock().get(&module).cloned()
    }

    pub fn all(&self) -> &[Host] {
        &self.last().hosts
    }

    fn last(&self) -> &List {
        let mut list = &self.first;
        while let Some(next) = list.next.get() {
            list = next;
        }
        list
    }

    pub fn find(&self, module: i32) -> Option<&Host> {
        self.all().iter().find(|host| host.game().module == module)
    }

    /// Returns `matches` for `/status`.
    pub fn status(&self, reset: bool) -> Value {
        self.all().iter().map(|host| host.status(reset)).collect()
    }

    /// Returns the first part of a match's recording.
    pub async fn start_download(&self, module: i32, id: u64) -> Result<Value, arena::Error> {
        let recording = self.archive(module)?.read(id).await?;
        Ok(json!(self.download.start(recording.to_bytes())))
    }

    /// Returns the first part of the bundle with this hash.
    pub async fn start_bundle_download(&self, module: i32, hash: &str) -> Result<Value, arena::Error> {
        let bundle = self.require(module)?.bundle(hash).await?;
        Ok(json!(self.download.start(bundle)))
    }

    /// Returns a further part of the file with this hash.
    pub fn resume_download(&self, hash: u64, offset: usize) -> Result<Value, arena::Error> {
        let why = "the download has expired, or another export has replaced it; retry";
        let part = self.download.resume(hash, offset).ok_or(arena::Error::Unavailable(why.to_owned()))?;
        Ok(json!(part))
    }

    /// Returns the stored matches of a type.
    pub fn archive(&self, module: i32) -> Result<Archive, arena::Error> {
        self.require(module).map(Host::archive)
    }

    fn require(&self, module: i32) -> Result<&Host, arena::Error> {
        let missing =
            || arena::Error::Unavailable(format!("this provider has no match type with module id {module}"));
        self.find(module).ok_or_else(missing)
    }

    /// Returns the host of a match's type. Ids are unique across the types of a storage.
    pub async fn host_of(&self, id: u64) -> Result<&Host, arena::Error> {
        for host in self.all() {
            if host.has(id).await? {
                return Ok(host);
            }
        }
        Err(Refusal::NoMatch.into())
    }
}
