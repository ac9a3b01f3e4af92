//! A storage that a test has for itself, and how it is opened again.

use std::sync::Arc;

use store::{Kind, Options, StoreId};
use tables::backend::{Database, DatabaseSettings};
use tables::{Backend, Local};
use tempfile::TempDir;

pub enum World {
    Memory(Arc<dyn Backend>),
    Disk(Kind, TempDir),
    Server(&'static str, String),
}

impl World {
    /// One of each kind that this machine keeps.
    pub fn local() -> Vec<Self> {
        let mut all = vec![Self::Memory(Arc::new(Local::memory(StoreId(1)).unwrap()))];
        all.extend(Kind::ALL.map(|kind| Self::Disk(kind, tempfile::tempdir().unwrap())));
        all
    }

    pub fn name(&self) -> &'static str {
        match self {
            Self::Memory(_) => "memory",
            Self::Disk(kind, _) => kind.as_str(),
            Self::Server(name, _) => name,
        }
    }

    pub async fn open(&self) -> Arc<dyn Backend> {
        match self {
            Self::Memory(backend) => backend.clone(),
            Self::Disk(kind, dir) => {
                let opened = store::open(dir.path(), *kind, &Options::default()).unwrap();
                Arc::new(Local::new(&opened).unwrap())
            }
            Self::Server(_, url) => Arc::new(Database::open(&DatabaseSettings::new(url)).await.unwrap()),
        }
    }

    /// Closes it and opens it again.
    pub async fn again(&self, backend: Arc<dyn Backend>) -> Arc<dyn Backend> {
        drop(backend);
        self.open().await
    }
}
