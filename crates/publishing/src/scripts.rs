//! The rules for a bundle with code: a designer's tables keep the current code, and new code must fit the declarations
//! of every provider.

use std::sync::Arc;

use game_data::{CODE_TABLE, Data};

use crate::declarations::Content;
use crate::error::{Result, invalid, refused};
use crate::in_background;
use crate::subject::{Loaded, Subject};
use crate::warnings::Reader;

impl Subject {
    /// Stores the tables of a stored bundle with the current code, and returns the hash of the result.
    pub(crate) async fn keep_code(&self, hash: &str, by: &str) -> Result<String> {
        let tables = self.download(hash).await?;
        let current = self.download(self.read_catalog().await?.current()).await?;
        let base = current.hash().to_owned();
        let Some(bundle) = in_background(move || tables.with_code_of(&current).map_err(invalid)).await?
        else {
            return Ok(hash.to_owned());
        };

        self.upload(&bundle, by).await?;
        self.note_kept(bundle.hash(), &[CODE_TABLE.to_owned()], &base).await?;
        Ok(bundle.hash().to_owned())
    }

    /// Fails if new code declares something that this process lacks. The current code may: a restart precedes the
    /// publication of its successor.
    pub(crate) async fn check_code(self: &Arc<Self>, proposed: &Loaded) -> Result<()> {
        let (Content::Tables(files), Some(data)) = (&self.content, proposed.value.downcast_ref::<Data>())
        else {
            return Ok(());
        };
        let lacking = files.schema.lacks(data);
        if lacking.is_empty() || self.current_code().await?.as_deref() == data.code_hash() {
            return Ok(());
        }

        Err(refused(format_args!(
            "its code changes declarations ({}); restart the providers with this code, and then publish it",
            lacking.join(", ")
        )))
    }

    /// Returns the warning that the approver of a change of the code sees.
    pub(crate) async fn code_warning(
        self: &Arc<Self>,
        proposed: &Loaded,
        reader: Reader,
    ) -> Result<Option<String>> {
        let Some(data) = proposed.value.downcast_ref::<Data>() else { return Ok(None) };
        Ok(match (self.current_code().await?, data.code_hash()) {
            (current, proposed) if current.as_deref() == proposed => None,
            (_, Some(_)) if reader == Reader::Log => None,
            (_, Some(hash)) => Some(format!("this version changes the game's code, to {hash}")),
            (_, None) => Some("this version has no code, so every request to a script will fail".to_owned()),
        })
    }

    async fn current_code(self: &Arc<Self>) -> Result<Option<String>> {
        let current = self.load_if_accepted(self.read_catalog().await?.current()).await?;
        Ok(current.and_then(|it| Some(it.value.downcast_ref::<Data>()?.code_hash()?.to_owned())))
    }
}
