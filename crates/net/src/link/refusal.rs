//! Builds and formats the rejection that a peer receives instead of a reply.

use wire::code::Code;
use wire::hello::Refusal;

/// Formats a rejection for people: the name of its code, then its text.
pub fn describe(refusal: &Refusal) -> String {
    match Code::find(refusal.code) {
        Some(code) => format!("{}: {}", code.name, refusal.text),
        None => format!("unknown code {}: {}", refusal.code, refusal.text),
    }
}

/// Builds the wire form of a rejection with this code.
pub fn refusal(code: &Code, text: impl Into<String>) -> Refusal {
    let retry_after_ms = match code.retry {
        base::Retry::After(span) => u32::try_from(span.as_millis()).unwrap_or(u32::MAX),
        _ => 0,
    };
    Refusal { code: code.number, text: text.into(), retry_after_ms, game: 0 }
}
