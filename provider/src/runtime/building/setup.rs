//! The resources that modules get while they are built.

use std::any::{Any, TypeId};
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use base::{Epoch, NodeId, ServerId};
use node::config::BadSetting;
use node::lock::Mutex;
use tables::{Backend, Db, Key, Record};
use wire::code;

use super::parts::Parts;
use crate::api::call_context::CallContext;
use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::dispatch::methods::Redirected;
use crate::gateway::online::Online;
use crate::gateway::state::Gateways;
use crate::records::{Records, Unopened};
use crate::redirect::Calls;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;
use crate::shared::start_error::StartError;

/// Provides tables, handles and identity to a part of a game while it is built: a module, the authenticator,
/// session hooks, match hooks, an interceptor or HTTP routes.
///
/// ```no_run
/// # struct Clock { links: linkstead::players::Links }
/// # #[linkstead::module(id = 1)] impl Clock {}
/// linkstead::provider("clock").module(|setup| Ok(Clock { links: setup.links() }));
/// ```
pub struct Setup {
    pub(crate) parts: Arc<Parts>,
    storage: Option<Arc<dyn Backend>>,
    records: Mutex<Option<Arc<Records>>, { lock_order::DATABASE }>,
    /// Set if a setting prevents opening the storage. The part that has asked for it may pass on any error.
    pub(crate) bad_storage: OnceLock<BadSetting>,
    /// Modules whose redirect methods this provider calls.
    pub(crate) called: Mutex<BTreeMap<i32, &'static Descriptor>>,
    pub(crate) shared: Mutex<BTreeMap<TypeId, Box<dyn Any + Send>>>,
}

impl Setup {
    pub(crate) fn new(parts: Arc<Parts>, storage: Option<Arc<dyn Backend>>) -> Self {
        Self {
            parts,
            storage,
            records: Mutex::new(None),
            bad_storage: OnceLock::new(),
            called: Mutex::default(),
            shared: Mutex::default(),
        }
    }

    /// Returns a `Setup` with which a binding opens tables, work and match types while the provider runs. It keeps the
    /// provider's parts alive, and has none of this one's [`shared`](Self::shared) values.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    #[doc(hidden)]
    pub fn for_later(&self) -> Result<Self> {
        self.db()?;
        let records = Mutex::new(self.parts.records.get().cloned());
        Ok(Self { records, ..Self::new(self.parts.clone(), None) })
    }

    /// Returns this provider's server id.
    pub fn server_id(&self) -> ServerId {
        self.parts.common.identity.server_id
    }

    /// This node's name.
    pub fn node(&self) -> &NodeId {
        &self.parts.common.identity.node
    }

    /// Returns this node's incarnation, which grows with each restart.
    pub fn epoch(&self) -> Epoch {
        self.parts.common.identity.epoch
    }

    /// Returns the WebSocket URLs of the gateways under `dev` and in a test cluster, for a page that the game's routes
    /// serve. They follow `--base-port`. Elsewhere it returns `None`, since only the operator knows the public addresses.
    ///
    /// ```
    /// use linkstead::routes::{Json, Router, routing::get};
    ///
    /// linkstead::provider("game").http(|setup| {
    ///     let urls = setup.dev_gateways().unwrap_or_else(|| vec!["wss://play.example".to_owned()]);
    ///     Ok(Router::new().route("/gateways.json", get(async move || Json(urls))))
    /// });
    /// ```
    pub fn dev_gateways(&self) -> Option<Vec<String>> {
        let addrs = &self.parts.common.config.http.dev_gateways;
        (!addrs.is_empty()).then(|| addrs.iter().map(|addr| format!("ws://{addr}")).collect())
    }

    /// Reaches sessions from outside a handler.
    pub fn links(&self) -> Links {
        Links(self.parts.gateways.clone())
    }

    /// Opens the table of a record type. Modules that use the same record type share it.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened or another record type has the same id.
    pub fn table<K: Key, V: Record<Key = K>>(&self) -> Result<tables::Table<K, V>> {
        let db = self.db()?;
        self.parts.common.table(&db).map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))
    }

    /// Opens a table of dependent records. Each may be opened once.
    #[doc(hidden)]
    pub fn dependents<V: Record, P: Record>(
        &self,
        parents: &tables::Table<P::Key, P>,
        parent_key: fn(&V::Key) -> Option<P::Key>,
    ) -> Result<tables::Dependents<V::Key, V>> {
        let opened = self.db()?.dependents(parents, parent_key);
        opened.map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))
    }

    /// Returns a generator of record keys that are unique across the cluster and never reused.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    pub fn auto_key(&self, name: &str) -> Result<tables::AutoKey> {
        Ok(self.db()?.auto_key(name))
    }

    /// Returns the database, for transactions outside handlers.
    ///
    /// # Errors
    ///
    /// Fails if the storage cannot be opened.
    pub fn db(&self) -> Result<Db> {
        let mut records = self.records.lock();
        if let Some(records) = &*records {
            return Ok(records.db().clone());
        }
        let begun = Records::begin(&self.parts.common, self.storage.clone());
        if let Err(Unopened::Setting(setting)) = &begun {
            self.bad_storage.get_or_init(|| setting.clone());
        }
        let begun = Arc::new(begun.map_err(StartError::from)?);
        let db = begun.db().clone();
        let game = &self.parts.common.game;
        if game.storage.has_dependents {
            db.enable_dependents();
        }
        let once = crate::tx::once::open(&db, &self.parts.common.config.records.write_back)
            .map_err(|error| Error::framework(&code::EXCEPTION, error.to_string()))?;
        // These are only set here, under the lock.
        let _ = (
            self.parts.common.db.set(db.clone()),
            self.parts.common.once.set(once),
            self.parts.records.set(begun.clone()),
        );
        *records = Some(begun);
        Ok(db)
    }

    /// Returns the caller type for the redirect methods of this or another module.
    ///
    /// ```
    /// use linkstead::prelude::*;
    /// # #[derive(Clone, PartialEq, prost::Message)] pub struct Submit { #[prost(uint64, tag = "1")] pub score: u64 }
    ///
    /// pub struct Rank {
    ///     calls: RankCalls,
    /// }
    ///
    /// #[module(id = 7)]
    /// impl Rank {
    ///     #[handler]
    ///     async fn submit(&self, tx: &mut Tx, request: Submit) -> Result<()> {
    ///         // Sent to the owner of hash 5 when this transaction commits.
    ///         self.calls.update(tx, 5, request.score)
    ///     }
    ///
    ///     #[redirect_hash]
    ///     async fn update(&self, tx: &mut Tx, hash: u32, score: u64) -> Result<()> {
    ///         Ok(())
    ///     }
    /// }
    /// # fn main() { linkstead::provider("rank").module(|setup| Ok(Rank { calls: setup.redirect::<Rank>() })); }
    /// ```
    pub fn redirect<M: Redirected>(&self) -> M::Calls {
        let module: &'static Descriptor = &M::DESCRIPTOR;
        self.called.lock().insert(module.id, module);
        M::calls(Calls::new(self.parts.redirects.clone(), module))
    }

    /// Returns a context for calls without a client, such as from timers and tasks.
    pub fn cx(&self) -> Cx {
        CallContext::without_client(&self.parts.gateways)
    }

    /// Returns a live view of the sessions on this provider.
    pub fn online(&self) -> OnlineHandle {
        OnlineHandle(self.parts.gateways.clone())
    }
}

/// An owned handle to [`Online`].
#[derive(Clone)]
pub struct OnlineHandle(Arc<Gateways>);

impl std::ops::Deref for OnlineHandle {
    type Target = Online;

    fn deref(&self) -> &Online {
        &self.0.online
    }
}
