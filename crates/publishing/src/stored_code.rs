//! Reads published code straight from the storage, for a start that has not opened its records yet. It may miss a
//! publication that runs meanwhile.

use game_data::{Bundle, CodeFiles};
use prost::Message;
use tables::backend::BackendError;
use tables::{Backend, Key, Record};

use crate::records::{Catalog, Part};
use crate::{TABLES, in_background};

/// Returns the code of the bundle with this hash, or else of the current one. A damaged bundle counts as one without
/// code, and its load reports it.
///
/// # Errors
///
/// Fails if the storage does.
pub async fn stored_code(
    backend: &dyn Backend,
    hash: Option<&str>,
) -> Result<Option<CodeFiles>, BackendError> {
    let catalog: Catalog = load(backend, &TABLES.to_owned()).await?;
    let Ok(entry) = catalog.bundle(hash.unwrap_or(catalog.current())) else { return Ok(None) };

    let mut bytes = Vec::new();
    for position in entry.parts() {
        let part: Part = load(backend, &(entry.hash.clone(), position)).await?;
        bytes.extend_from_slice(&part.bytes);
    }

    let unpack = move || Ok(Bundle::from_bytes(bytes.into()).and_then(|bundle| bundle.code()).ok().flatten());
    Ok(in_background(unpack).await.ok().flatten())
}

async fn load<V: Record + Message + Default>(backend: &dyn Backend, key: &V::Key) -> Result<V, BackendError> {
    let mut encoded = Vec::new();
    Key::encode(key, &mut encoded);
    let stored = backend.load(V::ID, &encoded).await?;
    Ok(stored.and_then(|it| <V as Message>::decode(it.value).ok()).unwrap_or_default())
}
