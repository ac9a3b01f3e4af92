//! Puts code into a bundle of tables, and compares it with the running process.

use std::path::PathBuf;

use crate::bundle::Bundle;
use crate::code::{self, CODE_TABLE};
use crate::data::Data;
use crate::problem::Problems;
use crate::schema::{Built, Schema, code_problem};

impl Schema {
    /// Returns whether the game has [code](Self::code).
    pub fn has_code(&self) -> bool {
        self.code.is_some()
    }

    /// Adds the code on this machine to tables that were read from files, and evaluates it.
    ///
    /// # Errors
    ///
    /// Fails if it cannot be built or loaded.
    pub fn add_code(&self, mut built: Built) -> Result<Built, Problems> {
        let Some(own) = &self.code else { return Ok(built) };
        let mut document = built.bundle.document()?;
        document.insert(CODE_TABLE.to_owned(), code::table(&own.read().map_err(code_problem)?));

        built.data.code = code::load(&**own, &document).map_err(code_problem)?;
        built.bundle = Bundle::pack(&document)?;
        Ok(built)
    }

    #[doc(hidden)]
    pub fn code_sources(&self) -> Vec<PathBuf> {
        self.code.iter().flat_map(|code| code.sources()).collect()
    }

    /// Returns the declarations of a version's code that this process lacks.
    #[doc(hidden)]
    pub fn lacks(&self, data: &Data) -> Vec<String> {
        self.code.iter().zip(&data.code).flat_map(|(own, loaded)| own.lacks(&*loaded.value)).collect()
    }

    #[doc(hidden)]
    pub fn has_same_declarations(&self, data: &Data) -> bool {
        self.code.iter().zip(&data.code).all(|(own, loaded)| own.has_same_declarations(&*loaded.value))
    }
}

impl Built {
    pub(crate) fn with_code_of(mut self, current: &Bundle) -> Result<Self, Problems> {
        if let Some(bundle) = self.bundle.with_code_of(current)? {
            self.bundle = bundle;
            self.kept.push(CODE_TABLE.to_owned());
        }
        Ok(self)
    }
}

impl Bundle {
    /// Returns these tables with the code of `other`, or `None` if that has none. Nothing is evaluated.
    #[doc(hidden)]
    pub fn with_code_of(&self, other: &Self) -> Result<Option<Self>, Problems> {
        let Some(code) = other.document()?.remove(CODE_TABLE) else { return Ok(None) };
        let mut document = self.document()?;
        document.insert(CODE_TABLE.to_owned(), code);
        Self::pack(&document).map(Some)
    }
}
