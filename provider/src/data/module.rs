//! The module `GameData`: the requests of clients and the functions that the console and the `data` subcommand share.

use game_data::client::Page;
use node::lock::Mutex;
use publishing::{
    Cancel, Compare, Finish, Outcome, Piece, Publish, Report, Rollback, Set, Staging, Subjects,
};
use serde_json::Value;
use tables::Tx as DbTx;
use tokio::task::JoinSet;

use super::{DataError, functions, subjects};
use crate::api::cx::Cx;
use crate::dispatch::module::Module;
use crate::functions::call::GmCall;
use crate::runtime::building::setup::Setup;
use crate::shared::error::Result;
use crate::shared::start_error::StartError;
use crate::tx::Tx;
use crate::views::subscriber::Subscriber;

/// The client columns of the current data tables.
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Version {
    /// It changes only when a client column does.
    #[prost(string, tag = "1")]
    pub hash: String,
    /// The number of pages.
    #[prost(uint32, tag = "2")]
    pub pages: u32,
}

impl Version {
    /// Returns the request for each page.
    pub fn requests(&self) -> impl Iterator<Item = Fetch> {
        (0..self.pages).map(|page| Fetch { hash: self.hash.clone(), page })
    }
}

/// The request for one [`Page`].
#[derive(Clone, PartialEq, Eq, prost::Message)]
#[non_exhaustive]
pub struct Fetch {
    /// The hash of the [`Version`].
    #[prost(string, tag = "1")]
    pub hash: String,
    /// The position of the page, from 0.
    #[prost(uint32, tag = "2")]
    pub page: u32,
}

/// The module from which clients fetch the columns marked `client`. A game with data tables or live settings has it.
pub struct GameData {
    subjects: Subjects,
    staging: Staging,
    tasks: Mutex<JoinSet<()>>,
}

impl GameData {
    pub(super) fn open(setup: &Setup) -> Result<Self> {
        setup.parts.data_functions.get_or_init(functions::only_for_ops_port);
        Ok(Self { subjects: subjects::open(setup)?, staging: Staging::default(), tasks: Mutex::default() })
    }
}

const _: () = assert!(<GameData as Module>::DESCRIPTOR.id == publishing::MODULE_ID);

// The id is in the reserved range that the macro admits for the kit.
#[redirect_macros::module(id = 11280, choice = "hash_account", movable, errors(DataError))]
impl GameData {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        let started = self.subjects.start().await;
        *self.tasks.lock() = started.map_err(|error| StartError::Schema(error.to_string()))?;
        Ok(())
    }

    #[on_stop]
    async fn stop(&self, _cx: &Cx) -> Result<()> {
        let mut tasks = std::mem::take(&mut *self.tasks.lock());
        tasks.shutdown().await;
        Ok(())
    }

    /// Returns the hash of the client columns, and sends the new one after a publication.
    #[view]
    fn current(&self, tx: &mut DbTx, _player: &Subscriber, _arguments: ()) -> Result<Version> {
        let loaded = self.subjects.tables()?.current(tx)?;
        let version =
            loaded.pages.as_ref().map(|it| Version { hash: it.hash.clone(), pages: it.pages.len() as u32 });
        Ok(version.unwrap_or_default())
    }

    /// Returns a page of the current version. A version that is not yet published stays secret.
    #[handler]
    async fn fetch(&self, tx: &mut Tx, request: Fetch) -> Result<Page> {
        let loaded = self.subjects.tables()?.current(tx)?;
        let version =
            loaded.pages.as_ref().filter(|it| it.hash == request.hash).ok_or(DataError::Outdated)?;
        Ok(version.pages.get(request.page as usize).ok_or(DataError::Invalid)?.clone())
    }

    /// Lists the versions, stored bundles and scheduled publications of the data tables and live settings.
    #[gm_function(id = "data.list", risk = "read")]
    async fn list(&self, _cx: &Cx) -> Result<Value> {
        Ok(self.subjects.list().await?)
    }

    /// Shows the differences between two bundles.
    #[gm_function(id = "data.diff", risk = "read", timeout = "2m")]
    async fn diff(&self, _cx: &Cx, request: Compare) -> Result<Value> {
        Ok(self.subjects.compare(request).await?)
    }

    /// Receives a piece of a data file, for `data.check`.
    #[gm_function(id = "data.upload", risk = "write")]
    async fn upload(&self, _cx: &Cx, piece: Piece, call: &GmCall) -> Result<()> {
        self.subjects.tables()?;
        Ok(self.staging.add(piece, call.caller())?)
    }

    /// Checks the uploaded files, and stores them as a bundle if they have no errors. It publishes nothing.
    #[gm_function(id = "data.check", risk = "write", timeout = "2m")]
    async fn check(&self, _cx: &Cx, request: Finish, call: &GmCall) -> Result<Report> {
        Ok(self.staging.finish(self.subjects.tables()?, request, call.caller()).await?)
    }

    /// Publishes a stored bundle, now or at a set time, if every provider accepts it.
    #[gm_function(id = "data.publish", risk = "danger", timeout = "2m")]
    async fn publish(&self, _cx: &Cx, request: Publish, call: &GmCall) -> Result<Outcome> {
        Ok(self.subjects.publish(request, &call.author()).await?)
    }

    /// Publishes an earlier version again, or some of its parts.
    #[gm_function(id = "data.rollback", risk = "danger", timeout = "2m")]
    async fn rollback(&self, _cx: &Cx, request: Rollback, call: &GmCall) -> Result<Outcome> {
        Ok(self.subjects.roll_back(request, &call.author()).await?)
    }

    /// Changes the overrides of a section of live settings, now or at a set time.
    #[gm_function(id = "data.set", risk = "danger", timeout = "2m")]
    async fn set(&self, _cx: &Cx, request: Set, call: &GmCall) -> Result<Outcome> {
        Ok(self.subjects.set(request, &call.author()).await?)
    }

    /// Cancels a scheduled publication.
    #[gm_function(id = "data.cancel", risk = "danger")]
    async fn cancel(&self, _cx: &Cx, request: Cancel) -> Result<()> {
        Ok(self.subjects.cancel(request).await?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dispatch::module::Module;

    /// With another package, a gateway would refuse this provider beside one of 1859de7.
    #[test]
    fn contract_is_that_of_the_last_release() {
        assert_eq!(GameData::DESCRIPTOR.package, "linkstead");
    }
}
