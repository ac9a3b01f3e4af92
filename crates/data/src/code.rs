//! A game's code inside its bundles. It is stored as one more table, which a build without code ignores. This crate
//! does not know its language.

use std::any::Any;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;

use crate::bundle::{Document, StoredTable, sha256};
use crate::schema::Schema;

/// No game's table can have this name.
pub const CODE_TABLE: &str = release::CODE;

/// The texts of built code, by name.
pub type CodeFiles = BTreeMap<String, String>;

/// Code that is published with the data tables; see [`Schema::code`](crate::Schema::code). An error is shown to
/// the operator.
pub trait Code: Send + Sync + std::panic::RefUnwindSafe + 'static {
    /// Returns the code on this machine, after building it if it can.
    fn read(&self) -> Result<CodeFiles, String>;

    /// Returns the code that this process has started with. It builds nothing.
    fn read_started(&self) -> Result<CodeFiles, String> {
        self.read()
    }

    /// Like [`read`](Self::read), but it fails if sources exist that it cannot build.
    fn read_to_publish(&self) -> Result<CodeFiles, String> {
        self.read()
    }

    /// Returns the files and directories whose saves `dev` publishes. Each build may change them.
    fn sources(&self) -> Vec<PathBuf>;

    /// Evaluates one version. [`Data::code`](crate::Data::code) returns the result.
    fn load(&self, files: &CodeFiles) -> Result<Arc<dyn Any + Send + Sync>, String>;

    /// Describes a loaded version, for the plan of its release.
    fn definition(&self, _loaded: &dyn Any) -> release::Definition {
        release::Definition::default()
    }

    /// Returns the [raw tables](Schema::raw_table) of a loaded version. They replace those of the process when that
    /// version is read.
    fn tables(&self, _loaded: &dyn Any) -> Option<Schema> {
        None
    }
}

impl std::fmt::Debug for dyn Code {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Code")
    }
}

/// One version of the code, evaluated.
#[derive(Debug, Clone)]
pub(crate) struct LoadedCode {
    pub hash: String,
    pub value: Arc<dyn Any + Send + Sync>,
}

pub(crate) fn table(files: &CodeFiles) -> StoredTable {
    let rows = files.iter().map(|(name, text)| vec![name.as_str().into(), text.as_str().into()]).collect();
    StoredTable {
        key: 0,
        further_keys: Vec::new(),
        columns: vec!["file".to_owned(), "text".to_owned()],
        rows,
        omitted: Vec::new(),
    }
}

/// Returns the code of a bundle, if it has any.
pub(crate) fn files(document: &Document) -> Result<Option<CodeFiles>, String> {
    let Some(stored) = document.get(CODE_TABLE) else { return Ok(None) };
    let file = |row: &Vec<serde_json::Value>| {
        Some((row.first()?.as_str()?.to_owned(), row.get(1)?.as_str()?.to_owned()))
    };
    Ok(Some(stored.rows.iter().map(file).collect::<Option<_>>().ok_or("it is damaged; build it again")?))
}

pub(crate) fn load(code: &dyn Code, files: &CodeFiles) -> Result<LoadedCode, String> {
    let hash = sha256(&serde_json::to_vec(files).map_err(|error| error.to_string())?);
    Ok(LoadedCode { hash, value: code.load(files)? })
}
