//! Decodes text files as editors and shells save them. It guesses no encoding, and keeps the line endings.

use std::borrow::Cow;

/// The bytes are neither UTF-8 nor UTF-16 with a byte order mark. The message is meant to follow a file's name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("is not UTF-8 text")]
#[non_exhaustive]
pub struct NotText;

/// Decodes UTF-8, or the UTF-16 that `>` writes in Windows PowerShell, and removes the byte order mark.
///
/// # Errors
///
/// Fails on any invalid character, since a replacement would silently change a password or a record.
pub fn decode(bytes: &[u8]) -> Result<Cow<'_, str>, NotText> {
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes).map(Cow::Owned),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes).map(Cow::Owned),
        _ => Ok(str::from_utf8(bytes).map_err(|_| NotText)?.trim_start_matches('\u{feff}').into()),
    }
}

/// Returns whether the bytes start with a byte order mark.
pub fn has_mark(bytes: &[u8]) -> bool {
    matches!(bytes, [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0xef, 0xbb, 0xbf, ..])
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (pairs, []) = bytes.as_chunks() else { return Err(NotText) };
    let units = pairs.iter().copied().map(unit).skip_while(|unit| *unit == 0xfeff);
    char::decode_utf16(units).collect::<Result<_, _>>().map_err(|_| NotText)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_are_removed() {
        let text = "{\"name\":\"玩🎲\"}\r\n";
        let marked = format!("\u{feff}{text}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<_>>();

        for bytes in [text.into(), marked.as_str().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(decode(&bytes).as_deref(), Ok(text));
            assert_eq!(has_mark(&bytes), bytes != text.as_bytes());
        }
    }

    #[test]
    fn invalid_text_is_rejected() {
        for bytes in [&b"\"caf\xe9\""[..], b"\xff\xfe{", b"\xff\xfe\x00\xd8"] {
            assert_eq!(decode(bytes), Err(NotText));
        }
    }
}
