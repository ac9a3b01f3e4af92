//! Rewrites the ordinary ways to write a value into the form that its type reads. The schema decides, so this
//! applies to every key and source. A value that has no such reading is left for its type to reject.

use std::net::SocketAddr;

use toml::Value as Toml;

use super::address;
use super::problem::Problem;
use super::schema::{Keys, canonical};
use super::tree::{Entry, Table, Value};
use super::units::Time;

/// Rewrites every value below `path`, and adds a warning for each ambiguous one.
pub(super) fn normalize(table: &mut Table, keys: Keys<'_>, path: &str, warnings: &mut Vec<Problem>) {
    table.retain(|name, entry| {
        let Some(keys) = keys.child(name) else { return true };
        let key = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        rewrite(entry, keys, &key, warnings);
        // Templates leave an optional setting empty.
        !(keys.allows("null") && matches!(&entry.value, Value::Leaf(Toml::String(text)) if text.is_empty()))
    });
}

fn rewrite(entry: &mut Entry, keys: Keys<'_>, key: &str, warnings: &mut Vec<Problem>) {
    if keys.is_only("array") {
        into_list(entry, keys.format() == Some("peers"));
    }
    match &mut entry.value {
        Value::Table(inner) => normalize(inner, keys, key, warnings),
        Value::Array(items) => {
            if keys.format() == Some("peers") {
                warnings.extend(items.iter().filter_map(|item| undiallable(item, key)));
            }
            let Some(below) = keys.item() else { return };
            items.iter_mut().for_each(|item| rewrite(item, below, key, warnings));
        }
        Value::Leaf(leaf) => {
            let mut warn = |why| {
                warnings.push(Problem::BadValue { place: entry.origin.clone(), key: key.to_owned(), why });
            };
            if let Some(plain) = scalar(leaf, keys, &mut warn) {
                *leaf = plain;
            }
            if key.ends_with(".data_dir") && leaf.as_str().is_some_and(|path| path.starts_with('~')) {
                warn(
                    "`~` is not expanded, so this is below the working directory; write the full path"
                        .to_owned(),
                );
            }
        }
    }
}

/// Returns a warning for a peer that can never be dialled. The others in its list may be enough.
fn undiallable(item: &Entry, key: &str) -> Option<Problem> {
    let Value::Leaf(Toml::String(text)) = &item.value else { return None };
    let why = address::why_not_peer(text.split_once('=').map_or(text, |(_, address)| address))?;
    Some(Problem::BadValue { place: item.origin.clone(), key: key.to_owned(), why })
}

/// Turns one value, or a text with commas, into a list. Addresses contain neither commas nor spaces, so
/// `peers` also splits the items of a list.
fn into_list(entry: &mut Entry, peers: bool) {
    let (items, splits) = match std::mem::replace(&mut entry.value, Value::Array(Vec::new())) {
        Value::Array(items) => (items, peers),
        value => (vec![Entry { origin: entry.origin.clone(), value }], true),
    };
    let pieces = |item: Entry| match &item.value {
        Value::Leaf(Toml::String(text)) if splits => split(text, peers)
            .into_iter()
            .map(|text| Entry { origin: item.origin.clone(), value: Value::Leaf(text.into()) })
            .collect(),
        _ => vec![item],
    };
    entry.value = Value::Array(items.into_iter().flat_map(pieces).collect());
}

fn split(text: &str, peers: bool) -> Vec<String> {
    // A shell removes the quotes of `["a","b"]`. A lone IPv6 address keeps its brackets.
    let text = text.trim();
    let inner = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']'));
    let text = inner.filter(|inner| inner.parse::<std::net::Ipv6Addr>().is_err()).unwrap_or(text);
    let tight = text.split('=').map(str::trim).collect::<Vec<_>>().join("=");
    let separates = |c: char| matches!(c, ',' | '\n') || (peers && (c == ';' || c.is_whitespace()));
    let pieces = if peers { &tight } else { text }.split(separates);
    let pieces = pieces.map(|piece| piece.trim().trim_matches(['"', '\''])).filter(|piece| !piece.is_empty());
    pieces.map(|piece| if peers { address::peer(piece) } else { piece.to_owned() }).collect()
}

fn scalar(leaf: &Toml, keys: Keys<'_>, warn: &mut dyn FnMut(String)) -> Option<Toml> {
    let text = match leaf {
        Toml::String(_) if keys.format() == Some("secret") => return None,
        Toml::String(text) => text.trim().to_owned(),
        Toml::Integer(number) => number.to_string(),
        Toml::Boolean(flag) => flag.to_string(),
        // `1.10` and `1.1` are the same number but different texts, so only a count is converted.
        Toml::Float(number) if keys.is_only("integer") => number.to_string(),
        _ => return None,
    };
    let words = keys.words();
    match keys.format() {
        Some("time") => time(&text, warn).map(Toml::from),
        Some("size") => size(text, warn).map(Toml::from),
        _ if !words.is_empty() => Some(word(text, &words).into()),
        _ if keys.is_only("boolean") => boolean(&text).map(Toml::from),
        _ if keys.is_only("integer") => text.replace('_', "").parse::<i64>().ok().map(Toml::from),
        _ if keys.is_only("number") => text.parse::<f64>().ok().map(Toml::from),
        _ => keys.is_text().then(|| text.into()),
    }
    .or_else(|| leaf.as_str().map(|text| text.trim().into()))
}

fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "1" => Some(true),
        "false" | "no" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// Matches an enum's variant in any case and with any separator. YAML turns `off` into `false`.
fn word(text: String, words: &[&str]) -> String {
    let off = || words.iter().find(|word| **word == "off" && boolean(&text) == Some(false));
    let exact = words.iter().find(|word| **word == text);
    let found = exact.or_else(|| words.iter().find(|word| canonical(word) == canonical(&text))).or_else(off);
    found.map_or(text.clone(), |word| (*word).to_owned())
}

/// Units are read in lower case. That includes `M`, which the duration syntax would read as months.
fn time(text: &str, warn: &mut dyn FnMut(String)) -> Option<String> {
    let lower = if text == "0" { "0s".to_owned() } else { text.to_lowercase() };
    let time = lower.parse::<Time>().ok()?;
    if text.split(|c: char| !c.is_alphabetic()).any(|unit| unit == "M") {
        warn(format!(
            "the unit M in {text:?} can mean minutes or months, and is read as minutes ({time}); write m or months"
        ));
    }
    Some(lower)
}

fn size(text: String, warn: &mut dyn FnMut(String)) -> Option<String> {
    let text = text.replace('_', "");
    let size = text.parse::<super::Size>().ok()?;
    let unit = text.trim_start_matches(|c: char| !c.is_alphabetic()).to_ascii_uppercase();
    if matches!(unit.as_str(), "K" | "M" | "G" | "T") {
        warn(format!(
            "the unit of {text:?} can be a power of 1000 or of 1024, and is read as {} bytes; write {unit}B or \
             {unit}iB",
            size.0
        ));
    }
    Some(text)
}

/// Returns another reading of a text that its type rejected. This covers what the schema does not show:
/// socket addresses, and the keywords of types that parse themselves.
pub(super) fn respell(text: &str) -> String {
    match address::listen(text) {
        Some(address) => address,
        None if boolean(text) == Some(false) && text != "0" => "off".to_owned(),
        None => text.to_ascii_lowercase(),
    }
}

/// Replaces a type's message where that does not give the cause.
pub(super) fn explain(message: &str, value: Option<&Toml>) -> String {
    let bad_address = "".parse::<SocketAddr>().err().map(|error| error.to_string());
    match value {
        Some(Toml::String(text)) if Some(message) == bad_address.as_deref() => address::why_not_listen(text),
        Some(Toml::Float(_)) if message.ends_with("a string") => {
            format!("{message}; put the value in quotes")
        }
        _ => message.to_owned(),
    }
}
