//! The untyped configuration tree, in which each value records its origin.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::problem::{Origin, Problem};

pub(super) type Table = BTreeMap<String, Entry>;

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub origin: Origin,
    pub value: Value,
}

#[derive(Debug, Clone)]
pub(super) enum Value {
    Table(Table),
    Array(Vec<Entry>),
    Leaf(toml::Value),
}

/// Reads TOML and keeps the line of each key.
pub(super) fn parse(text: &str, path: &Path) -> Result<Table, Problem> {
    let path: Arc<Path> = Arc::from(path);
    let syntax = |error: toml::de::Error| {
        let line = error.span().map_or(0, |span| line_of(text, span.start));
        let written = text.lines().nth(line.saturating_sub(1)).unwrap_or_default();
        let why = match written.chars().find(|c| is_typographic(*c)) {
            Some(c) => format!(
                "{}; replace U+{:04X} in this line by a plain space or quote",
                error.message(),
                c as u32
            ),
            None if ["escape", "unicode"].iter().any(|word| error.message().contains(word)) => {
                format!(r"{}; put a Windows path in single quotes, as in 'C:\games'", error.message())
            }
            None => error.message().to_owned(),
        };
        Problem::Syntax { place: Origin::File { path: path.clone(), line }, why }
    };
    // Parsed twice: once for the values, once for the spans.
    let values: toml::Table = toml::from_str(text).map_err(syntax)?;
    let spans = DeTable::parse(text).map_err(syntax)?;
    Ok(table(values, Some(spans.get_ref()), &|at| Origin::File {
        path: path.clone(),
        line: line_of(text, at),
    }))
}

/// Returns whether `c` is a space or quote that comes with text copied from a document or a web page.
fn is_typographic(c: char) -> bool {
    (c.is_whitespace() && !c.is_ascii()) || matches!(c, '\u{200b}' | '\u{feff}' | '\u{2018}'..='\u{201f}')
}

/// Converts a table whose values all have one origin.
pub(super) fn with_origin(values: toml::Table, origin: &Origin) -> Table {
    table(values, None, &|_| origin.clone())
}

/// One value at a dotted path.
pub(super) fn single(path: &[String], value: toml::Value, origin: &Origin) -> Table {
    let mut inner = Entry { origin: origin.clone(), value: entry(value, None, &|_| origin.clone()) };
    for key in path.iter().skip(1).rev() {
        inner = Entry { origin: origin.clone(), value: Value::Table(Table::from([(key.clone(), inner)])) };
    }
    path.first().map(|key| Table::from([(key.clone(), inner)])).unwrap_or_default()
}

fn table(values: toml::Table, spans: Option<&DeTable<'_>>, origin: &dyn Fn(usize) -> Origin) -> Table {
    let entry = |(key, value): (String, toml::Value)| {
        let span = spans.and_then(|table| table.get_key_value(key.as_str()));
        let at = span.map_or(0, |(key, _)| key.span().start);
        let value = entry(value, span.map(|(_, value)| value), origin);
        (key, Entry { origin: origin(at), value })
    };
    values.into_iter().map(entry).collect()
}

fn entry(value: toml::Value, span: Option<&Spanned<DeValue<'_>>>, origin: &dyn Fn(usize) -> Origin) -> Value {
    match value {
        toml::Value::Table(values) => {
            Value::Table(table(values, span.and_then(|value| value.get_ref().as_table()), origin))
        }
        toml::Value::Array(values) => {
            let spans = span.and_then(|value| value.get_ref().as_array());
            let item = |(index, value)| {
                let span = spans.and_then(|array| array.get::<usize>(index));
                let at = span.map_or(0, |value| value.span().start);
                Entry { origin: origin(at), value: entry(value, span, origin) }
            };
            Value::Array(values.into_iter().enumerate().map(item).collect())
        }
        leaf => Value::Leaf(leaf),
    }
}

fn line_of(text: &str, at: usize) -> usize {
    text.bytes().take(at).filter(|&byte| byte == b'\n').count() + 1
}

/// Merges `over` into `under`: tables merge key by key, and everything else is replaced.
pub(super) fn overlay(under: &mut Table, over: Table) {
    for (key, new) in over {
        match under.get_mut(&key) {
            Some(Entry { value: Value::Table(old), .. }) if matches!(new.value, Value::Table(_)) => {
                if let Value::Table(new) = new.value {
                    overlay(old, new);
                }
            }
            _ => {
                under.insert(key, new);
            }
        }
    }
}

/// Removes the values of `table` that `other` also sets.
pub(super) fn subtract(table: &mut Table, other: &Table) {
    table.retain(|key, entry| match (&mut entry.value, other.get(key).map(|it| &it.value)) {
        (Value::Table(inner), Some(Value::Table(other))) => {
            subtract(inner, other);
            true
        }
        (_, other) => other.is_none(),
    });
}

/// The entry at `path`, or the closest one above it.
pub(super) fn find<'a>(table: &'a Table, path: &[String]) -> Option<&'a Entry> {
    let (first, rest) = path.split_first()?;
    let entry = table.get(first)?;
    let below = match &entry.value {
        Value::Table(inner) => find(inner, rest),
        Value::Array(items) => rest.split_first().and_then(|(index, rest)| {
            let item = items.get(index.parse::<usize>().ok()?)?;
            let Value::Table(inner) = &item.value else { return Some(item) };
            find(inner, rest).or(Some(item))
        }),
        Value::Leaf(_) => None,
    };
    Some(below.unwrap_or(entry))
}

/// The value at exactly `path`, unless it is a table or a list.
pub(super) fn leaf_mut<'a>(table: &'a mut Table, path: &[String]) -> Option<&'a mut toml::Value> {
    let (first, rest) = path.split_first()?;
    let entry = rest.iter().try_fold(table.get_mut(first)?, |entry, part| match &mut entry.value {
        Value::Table(inner) => inner.get_mut(part),
        Value::Array(items) => items.get_mut(part.parse::<usize>().ok()?),
        Value::Leaf(_) => None,
    })?;
    match &mut entry.value {
        Value::Leaf(leaf) => Some(leaf),
        Value::Table(_) | Value::Array(_) => None,
    }
}

/// Removes the entry at `path`, or the closest one above it that can be removed by key.
pub(super) fn remove(table: &mut Table, path: &[String]) -> bool {
    let Some((first, rest)) = path.split_first() else { return false };
    if let Some(Entry { value: Value::Table(inner), .. }) = table.get_mut(first)
        && remove(inner, rest)
    {
        return true;
    }
    table.remove(first).is_some()
}

pub(super) fn plain(table: &Table) -> toml::Table {
    table.iter().map(|(key, entry)| (key.clone(), plain_value(&entry.value))).collect()
}

fn plain_value(value: &Value) -> toml::Value {
    match value {
        Value::Table(table) => toml::Value::Table(plain(table)),
        Value::Array(items) => {
            toml::Value::Array(items.iter().map(|item| plain_value(&item.value)).collect())
        }
        Value::Leaf(leaf) => leaf.clone(),
    }
}
