//! Reads the value of `record set` from the command line, a file or standard input.

use std::io::Read;
use std::path::Path;

use crate::Failed;

/// Size limit of the JSON. A request to an ops port may have 4 MiB.
const VALUE_BYTES_MAX: usize = 3 * 1024 * 1024;

/// Returns the JSON text. `-` stands for standard input.
pub fn value(argument: Option<&str>, file: Option<&Path>) -> Result<String, Failed> {
    let (source, read) = match (argument, file) {
        (Some(json), _) if json != "-" => return Ok(json.to_owned()),
        (_, Some(file)) if file != "-" => {
            let read = node::files::read_any(file, VALUE_BYTES_MAX);
            (file.display().to_string(), read.map_err(|error| error.to_string()))
        }
        _ => ("standard input".to_owned(), standard_input()),
    };
    let text = read.and_then(|bytes| text(&bytes).ok_or_else(|| "is not UTF-8 text; convert it".to_owned()));
    text.map_err(|why| Failed::Usage(format!("failed to read the value: {source} {why}")))
}

fn standard_input() -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = std::io::stdin().take(VALUE_BYTES_MAX as u64 + 1).read_to_end(&mut bytes);
    match read.map_err(|error| format!("can't be read: {error}"))? {
        0..=VALUE_BYTES_MAX => Ok(bytes),
        _ => Err(format!("is larger than {VALUE_BYTES_MAX} bytes")),
    }
}

/// Decodes UTF-8, or UTF-16 with a byte order mark. Invalid text is rejected, since a replacement character would
/// be stored.
fn text(bytes: &[u8]) -> Option<String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (pairs, []) = bytes.as_chunks() else { return None };
        char::decode_utf16(pairs.iter().copied().map(unit)).collect::<Result<_, _>>().ok()
    };
    match bytes {
        [0xff, 0xfe, rest @ ..] => utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => utf16(rest, u16::from_be_bytes),
        [0xef, 0xbb, 0xbf, rest @ ..] | rest => String::from_utf8(rest.to_vec()).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn byte_order_marks_are_removed() {
        let (json, marked) = ("{\"name\":\"玩🎲\"}", "\u{feff}{\"name\":\"玩🎲\"}");
        let utf16 = |unit: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(unit).collect::<Vec<_>>();
        for bytes in [json.into(), marked.into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
            assert_eq!(text(&bytes).as_deref(), Some(json));
        }
    }

    #[test]
    fn invalid_text_is_rejected() {
        for bytes in [&b"\"caf\xe9\""[..], b"\xff\xfe{", b"\xff\xfe\x00\xd8"] {
            assert_eq!(text(bytes), None);
        }
    }
}
