//! A game's error codes, and how their names travel in a reply.

use std::collections::BTreeSet;

use parking_lot::Mutex;
pub use wire::game_code::{ErrorCode, GameCode};
use wire::tagged::{Reader, Value, Writer};

/// The body of a refusal is a tagged bean, and the name is its only field. The id is Zeze's largest, so a client
/// that decodes the body skips the name.
const NAME_FIELD: u32 = 4_095;
const NAME_BYTES_MAX: usize = 64;
/// Distinct names that a process stores. Further codes are displayed without their names.
const NAMES_MAX: usize = 4_096;

/// Returns the body of a refusal that names its code, or `None` if clients would not accept the name.
#[doc(hidden)]
pub fn encode_name(name: &str) -> Option<Vec<u8>> {
    is_name(name).then(|| {
        let mut body = Vec::new();
        let mut bean = Writer::new(&mut body);
        bean.bytes(NAME_FIELD, name.as_bytes());
        bean.end();
        body
    })
}

/// Returns the name in a refusal's body. Names are interned, because an error holds a `&'static str`.
pub(crate) fn decode_name(body: &[u8]) -> Option<&'static str> {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    let Ok(Some((NAME_FIELD, Value::Bytes(name)))) = Reader::new(body).field() else { return None };
    let name = std::str::from_utf8(name).ok().filter(|name| is_name(name))?;
    intern(&mut NAMES.lock(), name)
}

fn intern(names: &mut BTreeSet<&'static str>, name: &str) -> Option<&'static str> {
    if names.len() < NAMES_MAX && !names.contains(name) {
        names.insert(Box::leak(name.into()));
    }
    names.get(name).copied()
}

fn is_name(name: &str) -> bool {
    (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_well_formed_names_are_decoded() {
        let body = encode_name("NO_GOLD").unwrap();
        assert_eq!(body, b"\xf3\x8f\xf0\x07NO_GOLD\0");
        assert_eq!(decode_name(&body), Some("NO_GOLD"));
        for bad in [&[0][..], &[], &body[..8], b"\xf3\x8f\xf0\x02a\n\0", b"\xf3\x8f\xf0\0\0"] {
            assert_eq!(decode_name(bad), None, "{bad:?}");
        }
        assert_eq!(encode_name(&"A".repeat(NAME_BYTES_MAX + 1)), None);
    }

    #[test]
    fn stored_names_are_bounded() {
        let mut names = BTreeSet::new();
        assert!((0..NAMES_MAX).all(|n| intern(&mut names, &format!("E{n}")).is_some()));
        assert_eq!((intern(&mut names, "E7"), intern(&mut names, "MORE")), (Some("E7"), None));
    }
}
