//! Checks that new code can read what timers, outboxes, jobs and open matches have stored. The storage checks the records.

use std::collections::BTreeSet;

use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};

use crate::manifest::MatchType;
use crate::program::Program;

/// The messages that one version of the code writes, and a later one reads in its hooks.
const ROLES: [&str; 3] = ["payload", "event", "summary"];

/// Returns each change that would lose or misread such data, with its remedy.
pub(crate) fn conflicts(old: &Program, new: &Program) -> Vec<String> {
    let mut found = Vec::new();
    let mut compare = |owner: String, before: &str, after: &str| {
        let messages = old.messages.get_message_by_name(before).zip(new.messages.get_message_by_name(after));
        if let Some(field) =
            messages.and_then(|(before, after)| changed_field(&before, &after, &mut BTreeSet::new()))
        {
            found.push(format!(
                "{} has another number or type than in the stored messages of {owner}; add a field with a new name and \
                 number instead",
                field.full_name()
            ));
        }
    };

    for before in &old.manifest.work {
        if let Some(after) = new.manifest.find_work(&before.key()) {
            compare(format!("the {}", after.key()), &before.message, &after.message);
        }
    }
    for before in &old.manifest.matches {
        for after in new.manifest.matches.iter().filter(|it| it.id == before.id) {
            for (written, read) in
                ROLES.iter().filter_map(|role| before.messages.get(*role).zip(after.messages.get(*role)))
            {
                compare(format!("the match {}", after.name), written, read);
            }
        }
    }

    for after in &new.manifest.matches {
        if let Some(before) =
            old.manifest.matches.iter().find(|it| it.name == after.name && it.id != after.id)
        {
            found.push(format!(
                "match {} has the ID {}, and its open matches have {}; keep the ID, or change the name too",
                after.name, after.id, before.id
            ));
        }
    }
    found
}

/// Returns each match type whose open matches would tick otherwise, since a provider has one rate for a type.
pub(crate) fn changed_ticks(old: &Program, new: &Program) -> Vec<String> {
    let is_changed = |after: &&MatchType| {
        old.manifest.matches.iter().any(|it| it.id == after.id && it.timing() != after.timing())
    };
    let why = "has another `tickRate` or `rewindMax` than its open matches; keep them, or give it a new name and ID";
    new.manifest.matches.iter().filter(is_changed).map(|it| format!("match {} {why}", it.name)).collect()
}

/// `seen` ends the search in a recursive message.
fn changed_field(
    before: &MessageDescriptor,
    after: &MessageDescriptor,
    seen: &mut BTreeSet<(String, String)>,
) -> Option<FieldDescriptor> {
    if !seen.insert((before.full_name().to_owned(), after.full_name().to_owned())) {
        return None;
    }

    after.fields().find_map(|field| {
        if before.get_field_by_name(field.name()).is_some_and(|it| it.number() != field.number()) {
            return Some(field);
        }

        let earlier = before.get_field(field.number())?;
        match (earlier.kind(), field.kind()) {
            _ if earlier.cardinality() != field.cardinality() => Some(field),
            (Kind::Message(before), Kind::Message(after)) => changed_field(&before, &after, seen),
            (Kind::Enum(_), Kind::Enum(_))
            | (Kind::Int32, Kind::Int64)
            | (Kind::Uint32, Kind::Uint64 | Kind::Int64)
            | (Kind::Sint32, Kind::Sint64) => None,
            (before, after) => (before != after).then_some(field),
        }
    })
}
