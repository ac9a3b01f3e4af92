//! Keeps an upload of some tables from undoing later changes to the others, of which its bundle has copies.

use game_data::{CODE_TABLE, Digests};
use tables::Tx;
use wire::code;

use crate::error::{Error, Result, invalid, refused};
use crate::in_background;
use crate::records::Publication;
use crate::subject::Subject;

impl Subject {
    /// Notes that a stored bundle has these tables of the bundle `from`.
    pub(crate) async fn note_kept(&self, hash: &str, tables: &[String], from: &str) -> Result<()> {
        let note = |tx: &mut Tx| {
            let catalog = self.catalogs.get_or_default(tx, &self.name)?;
            let is_published = catalog.current() == hash;
            if let Some(bundle) = catalog.bundles.iter_mut().find(|it| it.hash == hash && !is_published) {
                bundle.kept = tables.to_vec();
                from.clone_into(&mut bundle.kept_from);
            }
            Ok(())
        };
        self.transact(note).await
    }

    /// Returns the bundle for a scheduled publication of tables. A folder may have been released since it was scheduled. It
    /// gets the current code, and the released rows of each table that it did not change itself.
    pub(crate) async fn with_released_tables(&self, due: &Publication) -> Result<String> {
        let hash = &due.hash;
        let (catalog, releases) =
            self.transact(|tx| Ok((self.catalog(tx)?, self.read_releases(tx)?))).await?;
        let stored = catalog.bundle(hash)?;
        if !self.releases_folder() {
            return Ok(stored.hash.clone());
        }

        let own = self.download(hash).await?;
        let scheduled = self.digests(own.clone()).await?;
        let before = match catalog.bundle(&due.base) {
            Ok(base) => self.digests(self.download(&base.hash).await?).await?,
            Err(_) => Digests::new(),
        };
        let is_unchanged = |name: &str| before.get(name) == scheduled.get(name);
        if !is_unchanged(CODE_TABLE) && !stored.kept.iter().any(|table| table == CODE_TABLE) {
            return Ok(stored.hash.clone());
        }

        let live = self.download(catalog.current()).await?;
        let mut released = self.digests(live.clone()).await?;
        released.retain(|name, digest| releases.digests.get(name) == Some(digest) && is_unchanged(name));
        let taken = Vec::from_iter(released.into_keys().chain([CODE_TABLE.to_owned()]));

        let bundle = in_background(move || own.with_tables_of(&live, &taken).map_err(invalid)).await?;
        if bundle.hash() != stored.hash {
            self.upload(&bundle, &stored.by).await?;
            self.note_kept(bundle.hash(), &stored.kept, &stored.kept_from).await?;
        }
        Ok(bundle.hash().to_owned())
    }

    /// Fails if a table that the bundle has copied has changed since. If it has copies, returns the current hash,
    /// for [`require_current`](Self::require_current).
    pub(crate) async fn check_kept(&self, hash: &str) -> Result<Option<String>> {
        let catalog = self.read_catalog().await?;
        let stored = catalog.bundle(hash)?.clone();
        if stored.kept.is_empty() {
            return Ok(None);
        }
        if stored.kept_from == catalog.current() {
            return Ok(Some(stored.kept_from));
        }

        let own = self.download(hash).await?;
        let current = self.download(catalog.current()).await?;
        let compare = move || {
            let own = own.document().map_err(invalid)?;
            let current = current.document().map_err(invalid)?;
            match stored.kept.iter().find(|table| own.get(*table) != current.get(*table)) {
                Some(table) => Err(refused(format_args!(
                    "nothing was published, because it would undo a change of table {table} since its upload; upload \
                     the files again"
                ))),
                None => Ok(()),
            }
        };
        in_background(compare).await?;
        Ok(Some(catalog.current().to_owned()))
    }

    /// Fails if another bundle has become current since the check.
    pub(crate) fn require_current(&self, tx: &mut Tx, checked: Option<&str>) -> Result<()> {
        let catalog = self.catalog(tx)?;
        if checked.is_some_and(|hash| hash != catalog.current()) {
            let text = "another publication ran at the same time; nothing was published";
            return Err(Error::framework(&code::BUSY, text));
        }
        Ok(())
    }
}
