//! Bytes and messages as words of the driver protocol: lower-case hex, or `-` if empty.

use anyhow::{Context, Result};
use prost::Message;

pub fn encode(bytes: impl AsRef<[u8]>) -> String {
    match bytes.as_ref() {
        [] => "-".to_owned(),
        bytes => wire::ticket::Hex(bytes).to_string(),
    }
}

pub fn decode(word: &str) -> Result<Vec<u8>> {
    let digits = if word == "-" { "" } else { word };
    let byte = |at| u8::from_str_radix(digits.get(at..at + 2)?, 16).ok();
    let bytes: Option<_> = (0..digits.len()).step_by(2).map(byte).collect();
    bytes.with_context(|| format!("`{word:.80}` is not hex"))
}

pub fn encode_message(message: &impl Message) -> String {
    encode(message.encode_to_vec())
}

pub fn decode_message<M: Message + Default>(word: &str) -> Result<M> {
    Ok(M::decode(&decode(word)?[..])?)
}
