//! Finds the versions of the data tables that open matches use, whichever provider or match type they belong to.

use std::collections::BTreeMap;
use std::ops::Bound;

use bytes::Bytes;
use tables::Backend;

use super::records::Head;
use super::{HEADS, PAGE, UNLOADED, last_number, unseal};
use crate::error::Error;

/// Returns the id of one match for each hash in use. It misses no match whose head was stored before the call.
///
/// # Errors
///
/// Fails if the storage does.
pub async fn data_in_use(backend: &dyn Backend) -> Result<BTreeMap<String, u64>, Error> {
    let mut users = BTreeMap::new();
    // In this order, because a match that is loaded again leaves its copy among the unloaded ones.
    for table in [HEADS, UNLOADED] {
        let mut after: Option<Bytes> = None;
        loop {
            let from = after.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
            let page = backend.scan(table, from, PAGE).await?;
            for (key, stored) in &page {
                // A match with a damaged head is aborted without its data.
                if let Some(head) = unseal::<Head>(&stored.value) {
                    users.entry(head.data).or_insert_with(|| last_number(key));
                }
            }
            let Some((last, _)) = page.last() else { break };
            after = Some(last.clone());
        }
    }
    Ok(users)
}

/// Returns the match types with open matches that are not `known`, each with the hash of one such match's version if it
/// has one. It reads a few heads of each.
///
/// # Errors
///
/// Fails if the storage does.
pub async fn data_of_other_types(
    backend: &dyn Backend,
    known: &[i32],
) -> Result<BTreeMap<i32, Option<String>>, Error> {
    let mut hashes = BTreeMap::new();
    for table in [HEADS, UNLOADED] {
        let mut from = Some(0_u32);
        while let Some(start) = from.map(u32::to_be_bytes) {
            let page = backend.scan(table, Bound::Included(&start), PAGE).await?;
            let Some(module) = page.first().and_then(|(key, _)| key.first_chunk().copied()) else { break };
            from = u32::from_be_bytes(module).checked_add(1);
            if known.contains(&i32::from_be_bytes(module)) {
                continue;
            }

            let heads = page.iter().filter(|(key, _)| key.starts_with(&module));
            let mut used = heads.filter_map(|(_, stored)| Some(unseal::<Head>(&stored.value)?.data));
            hashes.entry(i32::from_be_bytes(module)).or_insert_with(|| used.find(|hash| !hash.is_empty()));
        }
    }
    Ok(hashes)
}
