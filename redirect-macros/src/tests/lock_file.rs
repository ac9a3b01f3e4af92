//! `protocols.lock` as Windows saves it, and when it is unreadable.

use std::fs;

use super::{SAY, error_messages};
use crate::lock::Lock;

#[test]
fn no_form_of_the_file_turns_the_check_off() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("protocols.lock");
    let check = |cause: &str| {
        let lock = Lock::in_folder(Some(folder.path()), false);
        let out = crate::expanded("id = 7".parse().unwrap(), SAY.parse().unwrap(), &lock);
        let found = error_messages(&out.to_string());
        assert!(found.iter().any(|error| error.starts_with(cause)), "{found:?}");
    };

    let text = "\u{feff}Rank.shout 7:5\r\n";
    let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect::<Vec<_>>();
    for bytes in [text.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
        fs::write(&path, bytes).unwrap();
        check("`Rank.shout` is listed in protocols.lock but no longer defined");
    }

    for bytes in [&b"caf\xe9"[..], b"\xff\xfeR", &utf16(u16::to_le_bytes)[2..]] {
        fs::write(&path, bytes).unwrap();
        check("failed to read protocols.lock: it is not UTF-8 text");
    }

    fs::remove_file(&path).unwrap();
    fs::create_dir(&path).unwrap();
    check("failed to read protocols.lock: ");
}
