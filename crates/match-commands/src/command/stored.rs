//! Reads stored matches from the configured storage, or through the ops port of a running provider.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use arena::host::{Archive, MatchType, Storage};
use arena::{Recording, Refusal};
use base64::prelude::{BASE64_STANDARD, Engine};
use game_program::ops::{Credentials, Target, find_providers};
use game_program::sources::SourceArgs;
use node::admin::{Client, FunctionCall};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tables::Backend;
use tables::backend::{self, Database, LocalError, LocalKind, StoreError};

use super::{BundleReader, Game, Location, files, warn};
use crate::download::Part;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, clap::Args)]
pub(super) struct StoredArgs {
    /// Read through a running cluster, at the ops address of any node [default, if the local store is in use: node.ops,
    /// or 127.0.0.1:7700].
    #[arg(long, value_name = "ADDR")]
    ops: Option<String>,
    /// Read this local store [default: the storage of provider.records, ./data, or ./data/dev].
    #[arg(long, value_name = "DIR", conflicts_with = "ops")]
    data_dir: Option<PathBuf>,
    #[command(flatten)]
    credentials: Credentials,
}

/// The stored matches of all types of this program.
pub(super) struct Stored {
    readers: Vec<Reader>,
    /// An archive does not keep its storage open.
    backend: Option<(Arc<dyn Backend>, BundleReader)>,
}

/// The stored matches of one type.
enum Reader {
    Storage(Archive),
    Provider { client: Box<Client>, module: i32 },
}

impl StoredArgs {
    pub async fn open(self, game: Box<dyn Game>, sources: &SourceArgs) -> Result<Stored, String> {
        let types: Vec<_> = game.catalog().types.iter().map(|it| it.game).collect();
        let target = game.target(sources)?;
        let bundles = game.bundle_reader();
        if self.ops.is_some() {
            return self.connect(&target, &types).await;
        }
        if let Some(dir) = &self.data_dir {
            return self.open_local(dir, &target, &types, bundles).await;
        }

        let location = game.location(sources)?;
        match location {
            Location::Database(settings) => {
                match Database::open_for(&settings, tables::backend::Purpose::Read).await {
                    Ok(database) => Ok(Stored::new(Arc::new(database), &types, bundles)),
                    Err(error) => Err(format!("failed to open the records: {error}")),
                }
            }
            Location::Local(dir) => self.open_local(&dir, &target, &types, bundles).await,
            Location::Memory => {
                Err("failed to open the records: they are in a provider's memory; add --ops".to_owned())
            }
        }
    }

    async fn open_local(
        &self,
        dir: &Path,
        target: &Target,
        types: &[MatchType],
        bundles: BundleReader,
    ) -> Result<Stored, String> {
        if backend::is_new_local(dir) {
            return Err(format!("{} has no store; add --config, --data-dir or --ops", dir.display()));
        }

        let kind = backend::check_local(LocalKind::Sled, dir).map_or(LocalKind::Redb, |()| LocalKind::Sled);
        match backend::open(kind, dir) {
            Ok(backend) => Ok(Stored::new(backend, types, bundles)),
            Err(LocalError::Store(StoreError::InUse { .. })) => {
                warn(&format!(
                    "{} is in use; reading through the running game, as with --ops",
                    dir.display()
                ));
                self.connect(target, types).await
            }
            Err(error) => Err(format!("failed to open the records: {error}")),
        }
    }

    async fn connect(&self, target: &Target, types: &[MatchType]) -> Result<Stored, String> {
        let ops = target.entry(&self.credentials, self.ops.as_deref()).await;
        let ops = &ops.map_err(|error| error.to_string())?;
        let nodes = async { self.credentials.connect(ops).await?.topology().await };
        let nodes = nodes.await.map_err(|error| error.to_string())?;

        let mut readers = Vec::new();
        for game in types {
            let addresses = find_providers(&self.credentials, &nodes, game.module).await;
            // A new release may add a type.
            if addresses.is_empty() {
                warn(&format!("warning: the cluster at {ops} has no running provider of {}", game.name));
            } else {
                readers.push(self.first_responding(target, &addresses, game).await?);
            }
        }
        Ok(Stored { readers, backend: None })
    }

    async fn first_responding(
        &self,
        target: &Target,
        addresses: &[String],
        game: &MatchType,
    ) -> Result<Reader, String> {
        let mut failure = String::new();
        for address in addresses {
            let probing = async {
                let client = target.connect(&self.credentials, address).await?;
                let mut reader = Reader::Provider { client: Box::new(client), module: game.module };
                reader.next_id(0).await.map(|_| reader).map_err(|error| error.to_string())
            };
            match probing.await {
                Ok(reader) => return Ok(reader),
                Err(why) => failure = why,
            }
        }
        Err(format!("failed to read the matches of {} from a provider: {failure}", game.name))
    }
}

impl Stored {
    fn new(backend: Arc<dyn Backend>, types: &[MatchType], bundles: BundleReader) -> Self {
        let storage = Storage::start(Arc::downgrade(&backend), &tokio::runtime::Handle::current());
        let readers = types.iter().map(|game| Reader::Storage(Archive::new(storage.clone(), game))).collect();
        Self { readers, backend: Some((backend, bundles)) }
    }

    /// Lists the matches that have a log. A command lists them first, so that new matches cannot keep it running.
    pub async fn ids(&mut self) -> Result<Vec<u64>, String> {
        let mut ids = Vec::new();
        let failed = |error: arena::Error| format!("failed to list the stored matches: {error}");
        for reader in &mut self.readers {
            let mut after = 0;
            while let Some(id) = reader.next_id(after).await.map_err(failed)? {
                ids.push(id);
                after = id;
            }
        }
        Ok(ids)
    }

    pub async fn read(&mut self, id: u64) -> Result<Recording, String> {
        for reader in &mut self.readers {
            match reader.read(id).await {
                Err(arena::Error::Refused(Refusal::NoMatch, _)) => {}
                read => return read.map_err(|error| error.to_string()),
            }
        }
        Err("no stored match has this id".to_owned())
    }

    /// Returns the version with this hash, which a match of this module has used.
    pub async fn read_bundle(&mut self, module: i32, hash: &str) -> Result<Vec<u8>, String> {
        if let Some((backend, read)) = &self.backend {
            return read(&**backend, hash).await;
        }

        for reader in &mut self.readers {
            if let Reader::Provider { client, module: served } = reader
                && *served == module
            {
                let version = json!({ "module": module, "hash": hash });
                return download(client, "match.recording.version", version)
                    .await
                    .map_err(|error| error.to_string());
            }
        }
        Err("no provider has its match type".to_owned())
    }
}

impl Reader {
    async fn next_id(&mut self, after: u64) -> Result<Option<u64>, arena::Error> {
        match self {
            Self::Storage(archive) => archive.next_id(after).await,
            Self::Provider { client, module } => {
                call(client, "match.recording.next", json!({ "module": module, "id": after })).await
            }
        }
    }

    async fn read(&mut self, id: u64) -> Result<Recording, arena::Error> {
        let (client, module) = match self {
            Self::Storage(archive) => return archive.read(id).await,
            Self::Provider { client, module } => (client, *module),
        };

        let recording = json!({ "module": module, "id": id });
        Recording::from_bytes(&download(client, "match.recording.start", recording).await?)
    }
}

/// Joins the parts of a file, whose first part the function `start` returns.
async fn download(client: &mut Client, start: &str, arguments: Value) -> Result<Vec<u8>, arena::Error> {
    let mut part: Part = call(client, start, arguments).await?;
    let mut bytes = Vec::new();
    loop {
        BASE64_STANDARD.decode_vec(&part.base64, &mut bytes).map_err(unavailable)?;
        if part.is_last || bytes.len() > files::BYTES_MAX {
            return Ok(bytes);
        }
        part =
            call(client, "match.recording.part", json!({ "hash": part.hash, "offset": bytes.len() })).await?;
    }
}

async fn call<T: DeserializeOwned>(
    client: &mut Client,
    function: &str,
    arguments: Value,
) -> Result<T, arena::Error> {
    let call = FunctionCall::builtin(function, &arguments, TIMEOUT);
    match client.call_function(call).await.map_err(unavailable)? {
        Ok(json) => serde_json::from_str(&json).map_err(unavailable),
        Err(failure) if failure.code == Refusal::NoMatch as i32 => Err(Refusal::NoMatch.into()),
        Err(failure) => Err(unavailable(failure.text)),
    }
}

fn unavailable(why: impl ToString) -> arena::Error {
    arena::Error::Unavailable(why.to_string())
}
