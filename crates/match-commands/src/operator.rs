//! Serves `linkstead match` and a game's `match export`. The calls arrive like those of an operable service, but
//! need no mesh.

use std::sync::OnceLock;

use arena::Refusal;
use arena::host::{Archive, Host};
use node::admin::{Call, CallFailure};
use node::task::Boxed;
use serde::Deserialize;
use serde_json::{Value, json};
use wire::code;

use crate::Catalog;
use crate::download::Download;

/// The service name of these calls.
pub const SERVICE: &str = "_matches";
/// The most matches of one type that `list` returns.
const LISTED_MAX: usize = 10_000;

/// The arguments of all methods.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Arguments {
    id: u64,
    /// The successor of `handover`; empty for any.
    to: String,
    limit: Option<usize>,
    /// `status` restarts the tick statistics.
    reset: bool,
    /// The viewer of `entities`; `None` for a spectator.
    seat: Option<u32>,
    /// The match type of `recording` and `next_recording`.
    module: i32,
    /// The file and the position of `recording_part`.
    hash: u64,
    offset: usize,
}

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

    /// Serves a call of [`SERVICE`] within its timeout.
    pub fn operate<'a>(&'a self, call: &'a Call) -> Boxed<'a, Result<String, CallFailure>> {
        Box::pin(self.serve(call))
    }

    async fn serve(&self, call: &Call) -> Result<String, CallFailure> {
        let failure = |code, text| CallFailure { code, text };
        let arguments = serde_json::from_str::<Option<Arguments>>(&call.json);
        let arguments = arguments.map_err(|error| failure(code::DECODE_ERROR.number, error.to_string()))?;

        let performing = Box::pin(self.perform(&call.method, arguments.unwrap_or_default()));
        match tokio::time::timeout(call.timeout, performing).await {
            Ok(Ok(Some(value))) => Ok(value.to_string()),
            Ok(Ok(None)) => Err(failure(
                code::METHOD_NOT_FOUND.number,
                format!("matches have no method {:?}", call.method),
            )),
            Ok(Err(error)) => Err(failure(
                error.refusal().map_or(code::UNAVAILABLE.number, |it| it as i32),
                error.to_string(),
            )),
            Err(_) => Err(failure(code::TIMEOUT.number, format!("timed out after {:?}", call.timeout))),
        }
    }

    async fn perform(&self, method: &str, arguments: Arguments) -> Result<Option<Value>, arena::Error> {
        let Arguments { id, to, limit, reset, seat, module, hash, offset } = arguments;
        Ok(Some(match method {
            "status" => self.status(reset),
            "list" => {
                let mut types = Vec::new();
                for host in self.all() {
                    types.push(host.list(limit.unwrap_or(LISTED_MAX).min(LISTED_MAX)).await?);
                }
                types.into()
            }
            "unloaded_builds" => {
                let mut types = Vec::new();
                for host in self.all() {
                    types.push(host.unloaded_builds().await?);
                }
                types.into()
            }
            "show" | "end" => {
                let host = self.host_of(id).await?;
                let shown = if method == "end" { host.end(id).await? } else { host.show(id).await? };
                self.with_summary(host, shown)
            }
            "entities" => self.entities(id, seat).await?,
            "handover" => self.host_of(id).await?.hand_over(id, &to).await?,
            "replay" => self.host_of(id).await?.replay(id).await?,
            "next_recording" => self.archive(module)?.next_id(id).await?.into(),
            "recording" => {
                let recording = self.archive(module)?.read(id).await?;
                json!(self.download.start(recording.to_bytes()))
            }
            "recording_part" => {
                let why = "the download has expired, or another export has replaced it; retry";
                json!(self.download.resume(hash, offset).ok_or(arena::Error::Unavailable(why.to_owned()))?)
            }
            _ => return Ok(None),
        }))
    }

    fn archive(&self, module: i32) -> Result<Archive, arena::Error> {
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
