//! The hosts that the functions for matches operate on. The provider declares those functions.

use std::sync::OnceLock;

use arena::Refusal;
use arena::host::{Archive, Host};
use serde_json::{Value, json};

use crate::Catalog;
use crate::download::Download;

/// The hosts of a provider's match types, and the operations on them.
#[derive(Default)]
pub struct Hosts {
    hosts: OnceLock<Vec<Host>>,
    pub(crate) catalog: OnceLock<Catalog>,
    download: Download,
}

impl Hosts {
    /// Sets the hosts of the catalog's types. Only the first call has an effect.
    pub fn set(&self, catalog: Catalog, hosts: Vec<Host>) {
        self.catalog.get_or_init(|| catalog);
        self.hosts.get_or_init(|| hosts);
    }

    pub fn all(&self) -> &[Host] {
        self.hosts.get().map_or(&[], Vec::as_slice)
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

    /// Returns a further part of the recording with this hash.
    pub fn resume_download(&self, hash: u64, offset: usize) -> Result<Value, arena::Error> {
        let why = "the download has expired, or another export has replaced it; retry";
        let part = self.download.resume(hash, offset).ok_or(arena::Error::Unavailable(why.to_owned()))?;
        Ok(json!(part))
    }

    /// Returns the stored matches of a type.
    pub fn archive(&self, module: i32) -> Result<Archive, arena::Error> {
        let missing =
            || arena::Error::Unavailable(format!("this provider has no match type with module id {module}"));
        self.find(module).map(Host::archive).ok_or_else(missing)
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
