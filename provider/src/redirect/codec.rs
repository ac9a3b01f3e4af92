//! Encoding of the arguments and results of calls.

use std::cell::RefCell;

use base::{Epoch, NodeId};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use crate::shared::error::{Error, Result};

/// The metadata of a call.
#[derive(Debug, Clone)]
pub(crate) struct CallInfo {
    /// Hash, group or server id.
    pub route_key: u32,
    /// The module id.
    pub module: i32,
    /// The calling node and its incarnation.
    pub caller: (NodeId, Epoch),
    /// The caller's per-group transaction number; 0 if no result is stored.
    pub once: u64,
    pub digest: u64,
    /// The response goes to another node.
    pub elsewhere: bool,
}

/// Size limit of a call's arguments or result.
const BYTES_MAX: usize = wire::node::FRAME_BYTES_MAX - 1_024;

/// Encodes a value as MessagePack with named fields.
pub(crate) fn write<T: Serialize>(value: &T) -> Result<Bytes> {
    // Taken out, so that a nested call during serialization gets its own buffer.
    let mut scratch = SCRATCH.take();
    scratch.clear();
    let written = value.serialize(&mut rmp_serde::Serializer::new(&mut scratch).with_struct_map());
    let bytes = match written {
        Ok(()) if scratch.len() > BYTES_MAX => {
            let text = format!("{} bytes exceed the limit of {BYTES_MAX} per call", scratch.len());
            Err(Error::framework(&code::LIMIT, text))
        }
        Ok(()) => Ok(Bytes::copy_from_slice(&scratch)),
        Err(error) => Err(Error::framework(
            &code::EXCEPTION,
            format!("failed to encode a value for another provider: {error}"),
        )),
    };
    scratch.shrink_to(SCRATCH_BYTES);
    SCRATCH.set(scratch);
    bytes
}

/// Capacity that a thread retains for the next value.
const SCRATCH_BYTES: usize = 4 * 1024;

thread_local! {
    /// Scratch buffer for values whose length is not yet known.
    static SCRATCH: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Decodes the output of [`write`] from this or an adjacent version.
pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    rmp_serde::from_slice(bytes).map_err(|error| {
        Error::framework(
            &code::BAD_MESSAGE,
            format!("failed to decode a value from another provider: {error}"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde::Deserialize;

    #[derive(Serialize)]
    struct Older {
        more: u64,
    }

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Newer {
        more: u64,
        #[serde(default)]
        why: String,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    struct Oldest {
        more: u64,
    }

    /// The bytes that `tests/tests/it/calls/raw_client.rs` sends.
    ///
    /// Holds: Z-42.
    #[test]
    fn arguments_are_a_map_of_their_names() {
        assert_eq!(&write(&Older { more: 2 }).unwrap()[..], b"\x81\xa4more\x02");
        let newer = Newer { more: 2, why: "x".into() };
        assert_eq!(&write(&newer).unwrap()[..], b"\x82\xa4more\x02\xa3why\xa1x");
        assert_eq!(&write(&(2u64, 1u32)).unwrap()[..], b"\x92\x02\x01");
        assert_eq!(&write(&()).unwrap()[..], b"\xc0");
    }

    #[test]
    fn missing_fields_default_and_unknown_are_ignored() {
        let older: Newer = read(&write(&Older { more: 2 }).unwrap()).unwrap();
        assert_eq!(older, Newer { more: 2, why: String::new() });
        let newer: Oldest = read(&write(&Newer { more: 2, why: "x".into() }).unwrap()).unwrap();
        assert_eq!(newer, Oldest { more: 2 });
        let missing = read::<Newer>(b"\x81\xa3why\xa1x").unwrap_err().to_string();
        assert!(missing.starts_with(code::BAD_MESSAGE.name) && missing.contains("more"), "{missing}");
        let large = write(&vec![0u8; BYTES_MAX]).unwrap_err().to_string();
        assert!(large.starts_with(code::LIMIT.name), "{large}");
    }
}
