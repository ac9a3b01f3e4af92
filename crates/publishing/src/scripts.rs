//! The rules for a bundle with code: a designer's tables keep the current code, and new code must fit its tables.

use std::sync::Arc;

use game_data::{CODE_TABLE, Data};
use node::task::Boxed;

use crate::error::{Result, invalid, refused};
use crate::in_background;
use crate::provider::Conflicts;
use crate::subject::{Loaded, Subject};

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

    /// Fails if a new version's tables do not fit its code. Returns how strictly the code is prepared.
    pub(crate) async fn check_code(self: &Arc<Self>, proposed: &Loaded) -> Result<Conflicts> {
        let catalog = self.read_catalog().await?;
        if catalog.versions.iter().any(|version| version.hash == proposed.bundle.hash()) {
            return Ok(Conflicts::Skip);
        }

        if let Some(misfit) = &proposed.misfit {
            return Err(refused(format_args!(
                "its tables do not fit its code; publish both with `data publish --code`:\n{misfit}"
            )));
        }

        let has_current_code =
            self.current_code().await?.as_deref() == proposed.data().and_then(Data::code_hash);
        Ok(if has_current_code { Conflicts::Skip } else { Conflicts::Refuse })
    }

    /// Returns the version that was current last among the stored ones that satisfy a condition.
    pub fn find_replaced<'a>(
        self: &'a Arc<Self>,
        is_wanted: &'a (dyn Fn(&Data) -> bool + Sync),
    ) -> Boxed<'a, Result<Option<Arc<Loaded>>>> {
        Box::pin(async move {
            let catalog = self.read_catalog().await?;
            let mut replaced: Vec<_> = catalog.bundles.iter().filter(|it| it.replaced_ms != 0).collect();
            replaced.sort_by_key(|it| it.replaced_ms);

            for bundle in replaced.into_iter().rev() {
                match self.version_for_code(&bundle.hash).await {
                    Ok(loaded) if loaded.data().is_some_and(is_wanted) => return Ok(Some(loaded)),
                    Err(error) if !error.is_permanent() => return Err(error),
                    _ => {}
                }
            }
            Ok(None)
        })
    }

    async fn current_code(self: &Arc<Self>) -> Result<Option<String>> {
        let current = self.load_if_accepted(self.read_catalog().await?.current()).await?;
        Ok(current.and_then(|it| Some(it.value.downcast_ref::<Data>()?.code_hash()?.to_owned())))
    }
}
