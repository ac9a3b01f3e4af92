//! Puts code into a bundle of tables, and reads tables as their code declares them.

use std::path::{Path, PathBuf};

use crate::bundle::{Bundle, Document};
use crate::code::{self, CODE_TABLE, Code, CodeFiles, LoadedCode};
use crate::data::Data;
use crate::problem::Problems;
use crate::row::RawRules;
use crate::schema::{Built, Schema, code_problem};
use crate::source::ReadOptions;

/// One of the methods of [`Code`] that return its files.
pub type ReadCode = fn(&dyn Code) -> Result<CodeFiles, String>;

impl Schema {
    /// Returns whether the game has [code](Self::code).
    pub fn has_code(&self) -> bool {
        self.code.is_some()
    }

    /// Fails if the code that has declared the tables is older than its sources.
    #[doc(hidden)]
    pub fn require_current_code(&self) -> Result<(), String> {
        self.code.iter().try_for_each(|own| own.read_started().map(drop))
    }

    /// Adds the code on this machine to tables that were read from files, and evaluates it.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be built or loaded.
    pub fn add_code(&self, built: Built) -> Result<Built, Problems> {
        let Some(own) = &self.code else { return Ok(built) };
        let files = own.read().map_err(code_problem)?;
        built.with_code(&files, code::load(&**own, &files).map_err(code_problem)?)
    }

    /// Reads the code, and then a directory of tables as that code declares them.
    #[doc(hidden)]
    pub fn build_with_code(
        &self,
        path: &Path,
        options: &ReadOptions,
        read: ReadCode,
    ) -> Result<Built, Problems> {
        let Some(own) = &self.code else { return self.build(path, options) };
        let files = read(&**own).map_err(code_problem)?;
        let loaded = code::load(&**own, &files).map_err(code_problem)?;
        self.declared_by(Some(&loaded)).build(path, options)?.with_code(&files, loaded)
    }

    /// Loads only the code of a bundle and its own tables, which a build with other row types can still read.
    #[doc(hidden)]
    pub fn load_code_alone(&self, bundle: &Bundle) -> Result<Data, Problems> {
        let mut schema = self.clone();
        schema.tables.retain(|spec| spec.is_raw);
        Ok(schema.load(bundle)?.0)
    }

    /// Evaluates the code of a bundle, if it and this game have any.
    pub(crate) fn load_code(&self, document: &Document) -> Result<Option<LoadedCode>, Problems> {
        let Some(own) = &self.code else { return Ok(None) };
        let files = code::files(document).map_err(code_problem)?;
        files.map(|files| code::load(&**own, &files).map_err(code_problem)).transpose()
    }

    /// Returns this schema with the raw tables of a version.
    pub(crate) fn declared_by(&self, loaded: Option<&LoadedCode>) -> Self {
        let declared = self.code.as_ref().zip(loaded).and_then(|(own, loaded)| own.tables(&*loaded.value));
        declared.map_or_else(|| self.clone(), |tables| self.with_raw_tables(tables))
    }

    /// Returns this schema with other raw tables. A row type wins over one of the same name.
    #[doc(hidden)]
    pub fn with_raw_tables(&self, Self { tables: mut raw, context, .. }: Self) -> Self {
        let mut schema = self.clone();
        schema.tables.retain(|spec| !spec.is_raw);
        raw.retain(|it| !schema.tables.iter().any(|spec| spec.is_named(it.name)));
        schema.tables.extend(raw);

        schema.context.retain(|value| !value.0.is::<RawRules>());
        schema.context.extend(context);
        schema
    }

    #[doc(hidden)]
    pub fn code_sources(&self) -> Vec<PathBuf> {
        self.code.iter().flat_map(|code| code.sources()).collect()
    }

    /// Describes the code of a version.
    #[doc(hidden)]
    pub fn definition(&self, data: &Data) -> release::Definition {
        let both = self.code.as_ref().zip(data.code.as_ref());
        both.map(|(own, loaded)| own.definition(&*loaded.value)).unwrap_or_default()
    }
}

impl Built {
    fn with_code(mut self, files: &CodeFiles, loaded: LoadedCode) -> Result<Self, Problems> {
        let mut document = self.bundle.document()?;
        document.insert(CODE_TABLE.to_owned(), code::table(files));

        self.data.code = Some(loaded);
        self.bundle = Bundle::pack(&document)?;
        Ok(self)
    }

    pub(crate) fn with_code_of(mut self, current: &Bundle) -> Result<Self, Problems> {
        if let Some(bundle) = self.bundle.with_code_of(current)? {
            self.bundle = bundle;
            self.kept.push(CODE_TABLE.to_owned());
        }
        Ok(self)
    }
}

impl Bundle {
    /// Returns the code, if there is any. Nothing is evaluated.
    #[doc(hidden)]
    pub fn code(&self) -> Result<Option<CodeFiles>, Problems> {
        code::files(&self.document()?).map_err(code_problem)
    }

    /// Returns these tables with the code of `other`, or `None` if that has none. Nothing is evaluated.
    #[doc(hidden)]
    pub fn with_code_of(&self, other: &Self) -> Result<Option<Self>, Problems> {
        let Some(code) = other.document()?.remove(CODE_TABLE) else { return Ok(None) };
        let mut document = self.document()?;
        document.insert(CODE_TABLE.to_owned(), code);
        Self::pack(&document).map(Some)
    }
}
