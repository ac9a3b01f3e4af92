//! Arguments and results as they travel, and how a transaction is run for another node.

use std::cell::RefCell;

use base::{Epoch, NodeId};
use bytes::Bytes;
use serde::Serialize;
use serde::de::DeserializeOwned;
use wire::code;

use crate::shared::error::{Error, Result};

/// What is known of a call beside its arguments.
#[derive(Debug, Clone)]
pub(crate) struct Ask {
    /// Hash, group or server id.
    pub place: u32,
    /// The module's number.
    pub module: i32,
    /// The node that calls, and which start of it.
    pub caller: (NodeId, Epoch),
    /// Its number of this transaction among those for one group; 0: nothing of it is kept.
    pub once: u64,
    pub digest: u64,
    /// The answer leaves for another node.
    pub elsewhere: bool,
}

/// Results and arguments that one call may have.
const BYTES_MAX: usize = wire::node::FRAME_BYTES_MAX - 1_024;

/// The value in MessagePack, each field by its name.
pub(crate) fn write<T: Serialize>(value: &T) -> Result<Bytes> {
    // Taken out: whatever a value does while it is written finds a room of its own.
    let mut room = ROOM.take();
    room.clear();
    let written = value.serialize(&mut rmp_serde::Serializer::new(&mut room).with_struct_map());
    let bytes = match written {
        Ok(()) if room.len() > BYTES_MAX => {
            let text = format!("{} bytes are more than the {BYTES_MAX} that one call may carry", room.len());
            Err(Error::framework(&code::LIMIT, text))
        }
        Ok(()) => Ok(Bytes::copy_from_slice(&room)),
        Err(error) => Err(Error::framework(
            &code::EXCEPTION,
            format!("a value can't be written for another provider: {error}"),
        )),
    };
    room.shrink_to(ROOM_BYTES);
    ROOM.set(room);
    bytes
}

/// What a thread keeps for the next value.
const ROOM_BYTES: usize = 4 * 1024;

thread_local! {
    /// Where values are written before it is known how long they are.
    static ROOM: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Reads what [`write`] wrote, in this version or the one before or after.
pub(crate) fn read<T: DeserializeOwned>(bytes: &[u8]) -> Result<T> {
    rmp_serde::from_slice(bytes).map_err(|error| {
        Error::framework(&code::BAD_MESSAGE, format!("what another provider wrote: {error}"))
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

    /// The bytes that `tests/tests/calls/stranger.rs` sends.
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
    fn what_is_missing_has_its_default_and_what_is_not_known_is_not_looked_at() {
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
