//! Stores a bundle in parts, reads it back, and removes it.

use std::ops::Range;

use bytes::Bytes;
use game_data::{BUNDLE_BYTES_MAX, Bundle};
use prost::Message;
use tables::{Backend, Key, Record, Tx};

use crate::error::{Result, invalid};
use crate::in_background;
use crate::records::{Part, StoredBundle};
use crate::retention::BUNDLES_MAX;
use crate::subject::Subject;

pub(crate) const PART_BYTES: usize = 512 * 1024;

impl StoredBundle {
    pub(crate) fn parts(&self) -> Range<u32> {
        0..self.bytes.div_ceil(PART_BYTES as u32)
    }
}

/// Reads a bundle directly from a storage, for a command without a provider.
///
/// # Errors
///
/// Fails if the storage does, or if the bundle is freed or damaged.
pub async fn read_stored_bundle(backend: &dyn Backend, hash: &str) -> Result<Bundle> {
    let mut bytes = Vec::new();
    for position in 0..BUNDLE_BYTES_MAX.div_ceil(PART_BYTES) as u32 {
        let mut key = Vec::new();
        Key::encode(&(hash.to_owned(), position), &mut key);
        let Some(stored) = backend.load(Part::ID, &key).await.map_err(invalid)? else { break };
        bytes.extend_from_slice(&Part::decode(stored.value).map_err(invalid)?.bytes);
    }

    if bytes.is_empty() {
        return Err(invalid("it is no longer stored"));
    }
    Bundle::from_bytes(bytes.into()).map_err(invalid)
}

impl Subject {
    pub(crate) async fn upload(&self, bundle: &Bundle, by: &str) -> Result<()> {
        self.upload_within(bundle, by, BUNDLES_MAX).await
    }

    pub(crate) async fn upload_within(&self, bundle: &Bundle, by: &str, bundles_max: usize) -> Result<()> {
        let bytes = bundle.bytes();
        let entry = StoredBundle {
            hash: bundle.hash().to_owned(),
            bytes: bytes.len() as u32,
            by: by.to_owned(),
            ..StoredBundle::default()
        };

        for (position, part) in (0..).zip(bytes.chunks(PART_BYTES)) {
            if self.upload_part(&entry, position, bytes.slice_ref(part), bundles_max).await? {
                break;
            }
        }
        Ok(())
    }

    /// Stores one part; they come in order. Returns whether the bundle is complete.
    pub(crate) async fn upload_part(
        &self,
        entry: &StoredBundle,
        position: u32,
        bytes: Bytes,
        bundles_max: usize,
    ) -> Result<bool> {
        let fits = entry.bytes as usize <= BUNDLE_BYTES_MAX && bytes.len() <= PART_BYTES;
        if !fits || !entry.parts().contains(&position) || entry.hash.len() != 64 {
            return Err(invalid("the part does not fit its bundle"));
        }

        let store = |tx: &mut Tx| {
            let catalog = self.catalog(tx)?;
            match catalog.bundles.iter().find(|it| it.hash == entry.hash) {
                Some(stored) if stored.is_complete => return self.renew(tx, entry).map(|()| Some(true)),
                Some(stored) if stored.bytes == entry.bytes => {}
                // Another build compresses the same content differently.
                Some(unfinished) => self.remove(tx, unfinished).and_then(|()| self.add_entry(tx, entry))?,
                None if catalog.bundles.len() >= bundles_max => return Ok(None),
                None => self.add_entry(tx, entry)?,
            }
            self.parts.put(tx, &(entry.hash.clone(), position), Part { bytes: bytes.clone() })?;
            Ok(Some(false))
        };

        let is_complete = loop {
            match self.transact(store).await? {
                Some(is_complete) => break is_complete,
                None => Box::pin(self.free_bundle()).await?,
            }
        };

        if is_complete || position + 1 < entry.parts().end {
            return Ok(is_complete);
        }

        let verified = self.read_parts(entry).await?;
        let complete = |tx: &mut Tx| {
            let is_unchanged = self.joined_parts(tx, entry)? == *verified.bytes();
            let bundles = &mut self.catalogs.get_or_default(tx, &self.name)?.bundles;
            let stored = bundles.iter_mut().find(|it| it.hash == entry.hash && is_unchanged);
            stored.ok_or_else(|| invalid("another upload has replaced this one; repeat it"))?.is_complete =
                true;
            Ok(true)
        };
        self.transact(complete).await
    }

    fn add_entry(&self, tx: &mut Tx, entry: &StoredBundle) -> Result<()> {
        let bundles = &mut self.catalogs.get_or_default(tx, &self.name)?.bundles;
        bundles.push(StoredBundle { at_ms: self.now_ms(), ..entry.clone() });
        Ok(())
    }

    /// An old bundle that is uploaded again must not be the next one to be freed.
    fn renew(&self, tx: &mut Tx, entry: &StoredBundle) -> Result<()> {
        if self.catalog(tx)?.current() == entry.hash {
            return Ok(());
        }

        let bundles = &mut self.catalogs.get_or_default(tx, &self.name)?.bundles;
        let stored = bundles.extract_if(.., |it| it.hash == entry.hash).next();
        let renewed = |it| StoredBundle { at_ms: self.now_ms(), by: entry.by.clone(), ..it };
        bundles.extend(stored.map(renewed));
        Ok(())
    }

    pub(crate) fn remove(&self, tx: &mut Tx, entry: &StoredBundle) -> Result<()> {
        let results: Vec<_> =
            entry.parts().map(|at| self.parts.remove(tx, &(entry.hash.clone(), at))).collect();
        results.into_iter().try_for_each(|result| result.map(drop))?;

        self.catalogs.get_or_default(tx, &self.name)?.bundles.retain(|it| it.hash != entry.hash);
        Ok(())
    }

    pub(crate) async fn download(&self, hash: &str) -> Result<Bundle> {
        self.read_parts(self.read_catalog().await?.bundle(hash)?).await
    }

    async fn read_parts(&self, entry: &StoredBundle) -> Result<Bundle> {
        let bytes = self.transact(|tx| self.joined_parts(tx, entry)).await?;
        let bundle = in_background(move || Bundle::from_bytes(bytes).map_err(invalid)).await?;
        if bundle.hash() != entry.hash {
            return Err(invalid(format_args!("the content of bundle {} has another hash", entry.hash)));
        }
        Ok(bundle)
    }

    fn joined_parts(&self, tx: &mut Tx, entry: &StoredBundle) -> Result<Bytes> {
        // All reads come first, so that the cache misses are fetched together.
        let parts: Vec<_> = entry.parts().map(|at| self.parts.get(tx, &(entry.hash.clone(), at))).collect();

        let mut bytes = Vec::new();
        for part in parts {
            bytes.extend_from_slice(&part?.unwrap_or_default().bytes);
        }
        Ok(bytes.into())
    }
}
