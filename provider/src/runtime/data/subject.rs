//! One subject at one provider: its records, and the bundles that it has loaded.

use std::any::{Any, TypeId};
use std::sync::{Arc, Weak};

use arc_swap::ArcSwap;
use game_data::client::Pages;
use game_data::{Bundle, Data};
use node::lock::Mutex;
use tables::{Backend, Db, Table, Tx};
use wire::code;

use super::files::Files;
use super::records::{Catalog, Head, Part, Votes};
use super::settings::Section;
use super::{TABLES, describe, in_background, permanent, refused};
use crate::api::db::DbExt;
use crate::runtime::publication_checks::PublicationChecks;
use crate::runtime::setup::Setup;
use crate::shared::common::Common;
use crate::shared::error::{Error, Result};
use crate::shared::unix_time::unix_millis;

/// The bundles that stay loaded besides the current one. A match holds its own.
const RECENT_MAX: usize = 3;

/// The declaration of a subject.
#[derive(Clone)]
pub(super) enum Content {
    Tables(Files),
    Settings(Section),
}

impl Content {
    pub fn value_type(&self) -> TypeId {
        match self {
            Self::Tables(_) => TypeId::of::<Data>(),
            Self::Settings(section) => section.value_type,
        }
    }
}

/// A bundle that this build accepts.
pub(super) struct Loaded {
    pub bundle: Bundle,
    /// The `Data`, or the settings.
    pub value: Arc<dyn Any + Send + Sync>,
    pub pages: Option<Pages>,
}

/// A hash with its loaded bundle or this build's refusal.
type Checked = (String, Result<Arc<Loaded>>);

pub(super) struct Subject {
    pub name: String,
    pub content: Content,
    pub common: Arc<Common>,
    pub db: Db,
    /// The storage, which has the heads of matches.
    pub backend: Weak<dyn Backend>,
    pub heads: Table<String, Head>,
    pub catalogs: Table<String, Catalog>,
    pub parts: Table<(String, u32), Part>,
    pub votes: Table<String, Votes>,
    pub checks: PublicationChecks,
    /// The hash that this provider has last seen as current.
    pub followed: Mutex<String>,
    /// The latest first.
    checked: ArcSwap<Vec<Checked>>,
    loading: tokio::sync::Mutex<()>,
}

impl Subject {
    pub fn open(setup: &Setup, content: Content) -> Result<Arc<Self>> {
        let db = setup.db()?;
        let records = setup.parts.records.get();
        let records =
            records.ok_or_else(|| Error::framework(&code::EXCEPTION, "the records are not open"))?;
        Ok(Arc::new(Self {
            name: if let Content::Settings(section) = &content { section.name } else { TABLES }.to_owned(),
            content,
            common: setup.parts.common.clone(),
            db,
            backend: records.backend(),
            heads: setup.table()?,
            catalogs: setup.table()?,
            parts: setup.table()?,
            votes: setup.table()?,
            checks: PublicationChecks::open(setup)?,
            followed: Mutex::default(),
            checked: ArcSwap::default(),
            loading: tokio::sync::Mutex::default(),
        }))
    }

    pub fn node(&self) -> String {
        self.common.identity.node.to_string()
    }

    pub fn now_ms(&self) -> u64 {
        unix_millis(self.common.game.clock.now())
    }

    pub fn catalog(&self, tx: &mut Tx) -> Result<Arc<Catalog>> {
        Ok(self.catalogs.get(tx, &self.name)?.unwrap_or_default())
    }

    pub async fn read_catalog(&self) -> Result<Arc<Catalog>> {
        self.db.transact(|tx| self.catalog(tx)).await
    }

    pub fn current(self: &Arc<Self>, tx: &mut Tx) -> Result<Arc<Loaded>> {
        let failed = |why: String| format!("failed to load the current version of {}: {why}", self.name);
        let Some(head) = self.heads.get(tx, &self.name)? else {
            return Err(Error::framework(
                &code::WARMING,
                failed("the first one is not published yet".to_owned()),
            ));
        };
        if let Some(result) = self.find(&head.hash) {
            return result.map_err(|error| Error::framework(&code::EXCEPTION, failed(describe(error))));
        }
        // This provider has not voted on it, because it was starting or cut off.
        let subject = self.clone();
        let load = async move {
            match subject.load(&head.hash).await {
                Err(error) if permanent(&error).is_some() => Err(tables::Error::Schema(describe(error))),
                Err(_) => Err(tables::Error::NotYet),
                Ok(_) => Ok(()),
            }
        };
        Err(tx.wait_for(Box::pin(load)).into())
    }

    fn find(&self, hash: &str) -> Option<Result<Arc<Loaded>>> {
        self.checked.load().iter().find(|(known, _)| known == hash).map(|(_, result)| result.clone())
    }

    /// Reads a stored bundle and checks it with this build's types and rules.
    pub async fn load(self: &Arc<Self>, hash: &str) -> Result<Arc<Loaded>> {
        if let Some(result) = self.find(hash) {
            return result;
        }
        let _alone = self.loading.lock().await;
        if let Some(result) = self.find(hash) {
            return result;
        }
        let bundle = self.download(hash).await?;
        let subject = self.clone();
        let result = in_background(move || subject.check(bundle).map(Arc::new)).await;
        let followed = self.followed.lock().clone();
        let before = self.checked.load_full();
        let kept =
            before.iter().enumerate().filter(|(at, (hash, _))| at + 1 < RECENT_MAX || *hash == followed);
        let added = (hash.to_owned(), result.clone());
        self.checked.store(Arc::new([added].into_iter().chain(kept.map(|(_, it)| it.clone())).collect()));
        // Freeing a large bundle takes long too.
        tokio::task::spawn_blocking(move || drop(before));
        result
    }

    fn check(&self, bundle: Bundle) -> Result<Loaded> {
        match &self.content {
            Content::Tables(files) => {
                let (data, pages) = files.schema.load(&bundle).map_err(refused)?;
                Ok(Loaded { bundle, value: Arc::new(data), pages: Some(pages) })
            }
            Content::Settings(section) => {
                Ok(Loaded { value: section.load(&bundle, &self.common.game.settings)?, bundle, pages: None })
            }
        }
    }
}
