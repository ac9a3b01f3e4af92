//! One subject at one provider: its records, and the bundles that it has loaded.

use std::any::Any;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use arc_swap::ArcSwap;
use game_data::client::Pages;
use game_data::{Built, Bundle, Data, Problem};
use node::lock::Mutex;
use node::task::Boxed;
use tables::{Db, Table, Tx};
use tokio::sync::{Notify, OnceCell};
use wire::code;

use crate::declarations::Content;
use crate::error::{Error, Result, invalid, refused};
use crate::files::Files;
use crate::folder::Folder;
use crate::provider::Provider;
use crate::records::{Catalog, Head, Part, Releases, StoredMeanings, Votes};
use crate::serving::Serving;
use crate::{in_background, unix_millis};

/// The bundles that stay loaded besides the current one. A match holds its own.
const RECENT_MAX: usize = 3;

/// A bundle that this build accepts.
pub struct Loaded {
    pub bundle: Bundle,
    /// The `Data`, or the settings.
    pub value: Arc<dyn Any + Send + Sync>,
    pub pages: Option<Pages>,
    pub(crate) warnings: Vec<Problem>,
    /// The optional tables that the bundle lacks.
    pub(crate) omitted: Vec<String>,
    /// Why its tables do not fit its code.
    pub(crate) misfit: Option<String>,
    /// Whether transactions may use it. In a game with code, only the activated one is.
    pub(crate) is_active: AtomicBool,
}

/// This build's verdict on a bundle.
#[derive(Clone)]
struct Checked {
    hash: String,
    result: Result<Arc<Loaded>>,
}

/// The tables that all subjects share.
pub(crate) struct Tables {
    heads: Table<String, Head>,
    catalogs: Table<String, Catalog>,
    parts: Table<(String, u32), Part>,
    votes: Table<String, Votes>,
    releases: Table<String, Releases>,
    meanings: Table<String, StoredMeanings>,
}

impl Tables {
    pub(crate) fn open(db: &Db) -> Result<Self> {
        Ok(Self {
            heads: db.table()?,
            catalogs: db.table()?,
            parts: db.table()?,
            votes: db.table()?,
            releases: db.table()?,
            meanings: db.table()?,
        })
    }
}

/// All data tables, or one section of live settings.
pub struct Subject {
    pub(crate) name: String,
    pub(crate) content: Content,
    pub(crate) provider: Arc<Provider>,
    pub(crate) heads: Table<String, Head>,
    pub(crate) catalogs: Table<String, Catalog>,
    pub(crate) parts: Table<(String, u32), Part>,
    pub(crate) votes: Table<String, Votes>,
    pub(crate) releases: Table<String, Releases>,
    pub(crate) meanings: Table<String, StoredMeanings>,
    /// The parts of the bundles that were split last, by hash.
    pub(crate) digests: Mutex<Vec<(String, release::Parts)>>,
    /// The files of this provider's start, or `None` if it has none.
    pub(crate) folder: OnceCell<Result<Option<Arc<Folder>>>>,
    /// Notified when the start has passed its checks.
    pub(crate) has_started: Notify,
    /// The hash that this provider has last seen as current.
    pub(crate) followed: Mutex<String>,
    pub(crate) serving: Serving,
    /// The latest first.
    checked: ArcSwap<Vec<Checked>>,
    loading: tokio::sync::Mutex<()>,
}

impl Subject {
    pub(crate) fn new(content: Content, provider: Arc<Provider>, tables: &Tables) -> Arc<Self> {
        Arc::new(Self {
            name: content.name().to_owned(),
            content,
            provider,
            heads: tables.heads.clone(),
            catalogs: tables.catalogs.clone(),
            parts: tables.parts.clone(),
            votes: tables.votes.clone(),
            releases: tables.releases.clone(),
            meanings: tables.meanings.clone(),
            digests: Mutex::default(),
            folder: OnceCell::new(),
            has_started: Notify::new(),
            followed: Mutex::default(),
            serving: Serving::default(),
            checked: ArcSwap::default(),
            loading: tokio::sync::Mutex::default(),
        })
    }

    pub(crate) fn node(&self) -> String {
        self.provider.node.clone()
    }

    pub(crate) fn now_ms(&self) -> u64 {
        unix_millis(self.provider.clock.now())
    }

    pub(crate) fn transact<T>(
        &self,
        code: impl FnMut(&mut Tx) -> Result<T>,
    ) -> impl Future<Output = Result<T>> {
        self.provider.db.run(code)
    }

    pub(crate) fn catalog(&self, tx: &mut Tx) -> Result<Arc<Catalog>> {
        Ok(self.catalogs.get(tx, &self.name)?.unwrap_or_default())
    }

    pub(crate) async fn read_catalog(&self) -> Result<Arc<Catalog>> {
        self.transact(|tx| self.catalog(tx)).await
    }

    /// Returns the version of this transaction. If it is not loaded and activated yet, the transaction runs again once it is.
    ///
    /// # Errors
    ///
    /// Fails as the read of a record does, or if this provider refuses the current version.
    pub fn current(self: &Arc<Self>, tx: &mut Tx) -> Result<Arc<Loaded>> {
        let failed = |why: String| format!("failed to load the current version of {}: {why}", self.name);
        let Some(head) = self.heads.get(tx, &self.name)? else {
            return Err(Error::framework(
                &code::WARMING,
                failed("the first one is not published yet".to_owned()),
            ));
        };

        match self.find(&head.hash) {
            Some(Ok(loaded)) if loaded.is_active.load(Ordering::Acquire) => return Ok(loaded),
            Some(Err(error)) => return Err(Error::framework(&code::EXCEPTION, failed(error.to_string()))),
            _ => {}
        }

        // The head has just changed, or this provider has not voted on it because it was starting or cut off.
        let subject = self.clone();
        let load = async move {
            match subject.serve_current().await {
                Err(error) if error.is_permanent() => Err(tables::Error::Schema(error.to_string())),
                Err(_) => Err(tables::Error::NotYet),
                Ok(_) => Ok(()),
            }
        };
        Err(tx.wait_for(Box::pin(load)).into())
    }

    /// Returns the version with this hash, or else the current one.
    pub fn version<'a>(self: &'a Arc<Self>, hash: Option<&'a str>) -> Boxed<'a, Result<Arc<Loaded>>> {
        Box::pin(async move {
            match hash {
                Some(hash) => self.load(hash).await,
                None => self.transact(|tx| self.current(tx)).await,
            }
        })
    }

    /// Like [`version`](Self::version), for a match whose rules are the version's code. They read no row type, so
    /// this build's refusal of another table does not concern them.
    pub fn version_for_code<'a>(self: &'a Arc<Self>, hash: &'a str) -> Boxed<'a, Result<Arc<Loaded>>> {
        Box::pin(async move {
            match self.load(hash).await {
                Err(Error::Refused(_)) => {
                    self.load_as(&format!("code of {hash}"), hash, Self::check_code_alone).await
                }
                loaded => loaded,
            }
        })
    }

    /// Returns the version of this transaction, if this provider has activated it.
    pub(crate) fn active(&self, tx: &mut Tx) -> Result<Option<Arc<Loaded>>, tables::Error> {
        let Some(head) = self.heads.get(tx, &self.name)? else { return Ok(None) };
        Ok(self
            .find(&head.hash)
            .and_then(Result::ok)
            .filter(|loaded| loaded.is_active.load(Ordering::Acquire)))
    }

    pub(crate) fn find(&self, hash: &str) -> Option<Result<Arc<Loaded>>> {
        self.checked.load().iter().find(|it| it.hash == hash).map(|it| it.result.clone())
    }

    /// Returns a stored bundle without checking it.
    pub(crate) async fn loaded_or_downloaded(&self, hash: &str) -> Result<Bundle> {
        // Otherwise the result would depend on what this provider happens to have loaded.
        self.read_catalog().await?.bundle(hash)?;
        match self.find(hash) {
            Some(Ok(loaded)) => Ok(loaded.bundle.clone()),
            _ => self.download(hash).await,
        }
    }

    /// Reads a stored bundle and checks it with this build's types and rules.
    pub(crate) async fn load(self: &Arc<Self>, hash: &str) -> Result<Arc<Loaded>> {
        self.load_as(hash, hash, Self::check).await
    }

    /// `key` identifies the result among the loaded ones.
    async fn load_as(
        self: &Arc<Self>,
        key: &str,
        hash: &str,
        check: fn(&Self, Bundle) -> Result<Loaded>,
    ) -> Result<Arc<Loaded>> {
        if let Some(result) = self.find(key) {
            return result;
        }

        let _alone = self.loading.lock().await;
        if let Some(result) = self.find(key) {
            return result;
        }

        let bundle = self.download(hash).await?;
        let subject = self.clone();
        let result = in_background(move || check(&subject, bundle).map(Arc::new)).await;

        let followed = self.followed.lock().clone();
        let before = self.checked.load_full();
        let kept = before.iter().enumerate().filter(|(at, it)| at + 1 < RECENT_MAX || it.hash == followed);
        let added = Checked { hash: key.to_owned(), result: result.clone() };
        self.checked.store(Arc::new([added].into_iter().chain(kept.map(|(_, it)| it.clone())).collect()));

        // Freeing a large bundle takes long too.
        node::task::spawn_blocking(move || drop(before));
        result
    }

    pub(crate) fn check(&self, bundle: Bundle) -> Result<Loaded> {
        match &self.content {
            Content::Tables(files) => {
                let (built, pages) = files.schema.load_with_findings(&bundle).map_err(refused)?;
                let Built { data, warnings, omitted, misfit, .. } = built;
                let is_active = AtomicBool::new(!files.schema.has_code());
                Ok(Loaded {
                    bundle,
                    value: Arc::new(data),
                    pages: Some(pages),
                    warnings,
                    omitted,
                    misfit,
                    is_active,
                })
            }
            Content::Settings(section) => {
                let value = section.load(&bundle, &self.provider.settings)?;
                Ok(Loaded::new(bundle, value))
            }
        }
    }

    fn check_code_alone(&self, bundle: Bundle) -> Result<Loaded> {
        let data = self.files()?.schema.load_code_alone(&bundle).map_err(refused)?;
        Ok(Loaded::new(bundle, Arc::new(data)))
    }

    pub(crate) fn files(&self) -> Result<&Files> {
        match &self.content {
            Content::Tables(files) => Ok(files),
            Content::Settings(_) => Err(invalid("live settings have no files")),
        }
    }
}

impl Loaded {
    fn new(bundle: Bundle, value: Arc<dyn Any + Send + Sync>) -> Self {
        Self {
            bundle,
            value,
            pages: None,
            warnings: Vec::new(),
            omitted: Vec::new(),
            misfit: None,
            is_active: true.into(),
        }
    }

    /// Returns `None` for live settings.
    pub(crate) fn data(&self) -> Option<&Data> {
        self.value.downcast_ref()
    }
}
