//! Core: keeps the meaning of the numbers of one message or enum. A number keeps its name unless a rename is declared,
//! and a name keeps its number.

use std::collections::BTreeMap;

use super::enumeration::{EnumValue, Enumeration};
use super::language::Language;
use super::shape::Field;

/// A change of meaning.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Conflict<'a> {
    /// The number is registered under the name `known`.
    Renamed { known: &'a str },
    /// The name is registered under the number `from`.
    Moved { name: &'a str, from: i64 },
}

struct Name<'a> {
    text: &'a str,
    /// The form in which it is compared.
    key: String,
}

/// The registered and the compiled names, by number.
pub(super) struct Numbering<'a> {
    registered: BTreeMap<i64, Vec<Name<'a>>>,
    mine: BTreeMap<i64, Vec<Name<'a>>>,
    reserved: Vec<Name<'a>>,
}

impl<'a> Numbering<'a> {
    pub fn of_fields(registered: &'a [Field], mine: &'a [Field]) -> Self {
        let by_tag = |fields: &'a [Field]| {
            fields.iter().map(|field| (field.tag.into(), keyed(&field.names, &str::to_owned))).collect()
        };
        let reserved = mine.first().map_or(&[][..], |field| &field.reserved);
        Self { registered: by_tag(registered), mine: by_tag(mine), reserved: keyed(reserved, &str::to_owned) }
    }

    fn of_values(registered: &'a Enumeration, mine: &'a Enumeration) -> Self {
        let prefixes: Vec<_> = mine.names.iter().chain(&registered.names).map(|name| folded(name)).collect();
        let key = |name: &str| without_prefixes(&folded(name), &prefixes).to_owned();
        let by_number = |values: &'a [EnumValue]| {
            values.iter().map(|value| (value.number.into(), keyed(&value.names, &key))).collect()
        };

        Self {
            registered: by_number(&registered.values),
            mine: by_number(&mine.values),
            reserved: keyed(&mine.reserved, &key),
        }
    }

    /// Checks one compiled number.
    pub fn conflict(&self, number: i64) -> Option<Conflict<'a>> {
        let mine = self.mine.get(&number)?;
        let registered = self.registered.get(&number).map_or(&[][..], Vec::as_slice);

        // Only the last name counts as reserved, since the `reserved` of an earlier rename stays in the file.
        if let Some(last) = registered.last()
            && !mine.iter().any(|name| contains(registered, name))
            && !contains(&self.reserved, last)
        {
            return Some(Conflict::Renamed { known: last.text });
        }

        for name in mine.iter().filter(|name| !contains(registered, name)) {
            for (&from, names) in &self.registered {
                if contains(names, name) && !self.gives_up(from, name) {
                    return Some(Conflict::Moved { name: name.text, from });
                }
            }
        }
        None
    }

    /// Returns whether a number declares that it is no longer called `name`, as it does before a migration.
    fn gives_up(&self, number: i64, name: &Name<'_>) -> bool {
        let former = self.mine.get(&number).and_then(|names| names.get(1..));
        former.is_some_and(|former| contains(former, name))
    }

    /// Returns the registered names of a number, followed by its new ones. The current name is the last of those.
    fn joined(&self, number: i64) -> Vec<String> {
        let registered = self.registered.get(&number).map_or(&[][..], Vec::as_slice);
        let mine = self.mine.get(&number).map_or(&[][..], Vec::as_slice);

        let new = mine.iter().skip(1).chain(mine.first()).filter(|name| !contains(registered, name));
        registered.iter().chain(new).map(|name| name.text.to_owned()).collect()
    }
}

/// Returns the registered enum of a field, extended with the compiled one.
///
/// # Errors
///
/// The first change of meaning, with its remedy. One inserted value changes all that follow it.
pub(super) fn merge_values(
    registered: &Enumeration,
    mine: &Enumeration,
    language: Language,
) -> Result<Enumeration, String> {
    let numbering = Numbering::of_values(registered, mine);
    let own = mine.names.first().map_or("", String::as_str);

    for EnumValue { number, names } in &mine.values {
        let current = names.first().map_or("", String::as_str);
        match numbering.conflict((*number).into()) {
            None => {}
            Some(Conflict::Renamed { known }) => {
                let remedy = language.rename_value(known);
                return Err(format!(
                    "number {number} of the enum `{own}` is registered to `{known}`, so stored records would read as \
                     `{current}`; give `{current}` a new number, or {remedy}"
                ));
            }
            Some(Conflict::Moved { name, from }) => {
                return Err(format!(
                    "`{name}` of the enum `{own}` is registered with number {from}, not {number}, so stored records \
                     would lose it; restore number {from}, or give the new value its own name"
                ));
            }
        }
    }

    let mut numbers: Vec<_> =
        registered.values.iter().chain(&mine.values).map(|value| value.number).collect();
    numbers.sort_unstable();
    numbers.dedup();
    let values =
        numbers.into_iter().map(|number| EnumValue { number, names: numbering.joined(number.into()) });

    let mut names = registered.names.clone();
    names.extend(mine.names.iter().filter(|name| !registered.names.contains(name)).cloned());
    Ok(Enumeration { names, values: values.collect(), reserved: Vec::new() })
}

fn keyed<'a>(names: &'a [String], key: &dyn Fn(&str) -> String) -> Vec<Name<'a>> {
    names.iter().map(|text| Name { text, key: key(text) }).collect()
}

fn contains(names: &[Name<'_>], wanted: &Name<'_>) -> bool {
    names.iter().any(|name| name.key == wanted.key)
}

/// Makes Rust's `FireMage` equal to a script's `FIRE_MAGE`.
fn folded(name: &str) -> String {
    name.replace('_', "").to_lowercase()
}

/// `prost` leaves the enum's name out of its values: `CALLING_MAGE` is `Calling::Mage`.
fn without_prefixes<'a>(mut name: &'a str, prefixes: &[String]) -> &'a str {
    while let Some(rest) = prefixes.iter().find_map(|prefix| name.strip_prefix(prefix.as_str()))
        && (1..name.len()).contains(&rest.len())
    {
        name = rest;
    }
    name
}
