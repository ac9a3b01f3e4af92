//! Remembers the meaning of each number of a message or an enum, in all versions so far, and finds the numbers that a new
//! version would read otherwise. The storage does that for records, in its registered schema.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::definition::{Definition, Readers};
use crate::types::{Member, Type, Types, short_name};

/// Above this number of messages in declarations, those that no longer exist are forgotten for clients.
const USES_MAX: usize = 4_000;
/// The meanings that a number keeps besides its latest.
const EARLIER_MAX: usize = 8;

/// The meanings of all numbers that stored data or clients may still have. Its JSON is a stored format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meanings {
    /// Apart from `clients`, since a change that is accepted for them must still be refused here.
    storage: Ledger,
    clients: Ledger,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Ledger {
    /// The latest message of each role of a declaration, such as `request of handler Shop.buy`.
    uses: BTreeMap<String, String>,
    types: BTreeMap<String, Numbers>,
}

type Numbers = BTreeMap<i32, Meaning>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Meaning {
    latest: Member,
    /// The latest version of its type lacks the number.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_removed: bool,
    /// Its names before declared renames.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    former_names: BTreeSet<String>,
    /// The narrower types, and the meanings that an operator has replaced.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    earlier: Vec<Member>,
}

/// The numbers of one message or enum that get another meaning.
#[derive(Debug)]
pub(crate) struct Misreading {
    pub readers: Readers,
    /// Each number gets a meaning back that it has had.
    pub is_return: bool,
    /// Names the type, its use and the numbers.
    pub text: String,
}

impl Meanings {
    /// Reads the stored form. An empty text has no meanings.
    ///
    /// # Errors
    ///
    /// Fails if the text is damaged.
    pub fn from_json(json: &str) -> Result<Self, String> {
        if json.is_empty() {
            return Ok(Self::default());
        }
        serde_json::from_str(json)
            .map_err(|error| format!("failed to read the messages of earlier versions: {error}"))
    }

    /// Returns the stored form.
    pub fn to_json(&self) -> String {
        serde_json::to_string(self).expect("the keys are texts and numbers")
    }

    /// Adds the meanings of a version, and returns where it contradicts the earlier ones.
    pub(crate) fn add(&mut self, definition: &Definition) -> Vec<Misreading> {
        let mut found = self.storage.add(definition, Readers::Storage);
        found.extend(self.clients.add(definition, Readers::Clients));
        found
    }
}

impl Ledger {
    fn add(&mut self, definition: &Definition, readers: Readers) -> Vec<Misreading> {
        let mut uses = BTreeMap::new();
        for ((kind, name), declaration) in &definition.declarations {
            for usage in declaration.messages.iter().filter(|usage| usage.readers == readers) {
                uses.insert(format!("{} of {kind} {name}", usage.role), usage.message.clone());
            }
        }
        // A message without fields contradicts nothing, and the one before it may still be in use.
        uses.retain(|_, message| !message.is_empty());

        let earlier = self.types.clone();
        let mut walk = Walk {
            earlier: &earlier,
            declared: &definition.types,
            merged: &mut self.types,
            seen: BTreeSet::new(),
            found: Vec::new(),
            readers,
        };
        for (place, message) in &uses {
            walk.follow(place, self.uses.get(place).map(String::as_str), message);
        }
        let found = walk.found;

        if readers == Readers::Clients && self.uses.len() > USES_MAX {
            self.uses.clear();
        }
        self.uses.extend(uses);
        self.forget_unused_types();
        found
    }

    fn forget_unused_types(&mut self) {
        let mut used = BTreeSet::new();
        let mut pending: Vec<_> = self.uses.values().cloned().collect();
        while let Some(name) = pending.pop() {
            if let Some(numbers) = self.types.get(&name).filter(|_| used.insert(name.clone())) {
                pending.extend(numbers.values().filter_map(|meaning| meaning.latest.target.clone()));
            }
        }
        self.types.retain(|name, _| used.contains(name));
    }
}

/// Compares types by their place and not by their name, since the wire has no names of types.
struct Walk<'a> {
    earlier: &'a BTreeMap<String, Numbers>,
    declared: &'a Types,
    merged: &'a mut BTreeMap<String, Numbers>,
    /// The compared pairs. They end the walk through a recursive message.
    seen: BTreeSet<(String, String)>,
    found: Vec<Misreading>,
    readers: Readers,
}

impl Walk<'_> {
    /// Compares the type `name` with its own past, and with the type that was in its place.
    fn follow(&mut self, place: &str, replaced: Option<&str>, name: &str) {
        // This comes first, so that a renamed type inherits the former names.
        if let Some(replaced) = replaced {
            self.compare(place, replaced, name);
        }
        self.compare(place, name, name);
    }

    fn compare(&mut self, place: &str, replaced: &str, name: &str) {
        let Some(declared) = self.declared.get(name) else { return };
        if !self.seen.insert((replaced.to_owned(), name.to_owned())) {
            return;
        }
        let before = self.earlier.get(replaced).cloned().unwrap_or_default();

        let mut changes = Vec::new();
        let mut is_return = true;
        for (number, member) in &declared.members {
            if let Some(change) = contradiction(&before, declared, *number, member) {
                changes.push(change);
                is_return &= before.get(number).is_some_and(|meaning| meaning.has_been(member));
            }
        }
        if !changes.is_empty() {
            let text = format!("{}, in the {place}: {}", short_name(name), changes.join("; "));
            self.found.push(Misreading { readers: self.readers, is_return, text });
        }

        merge(self.merged.entry(name.to_owned()).or_default(), &before, declared);
        for (number, member) in &declared.members {
            let Some(target) = &member.target else { continue };
            let same_kind = before.get(number).filter(|meaning| meaning.latest.kind == member.kind);
            self.follow(place, same_kind.and_then(|meaning| meaning.latest.target.as_deref()), target);
        }
    }
}

impl Meaning {
    fn has_been(&self, member: &Member) -> bool {
        let mut all = self.earlier.iter().chain([&self.latest]);
        all.any(|known| {
            known.name == member.name && known.kind == member.kind && known.is_list == member.is_list
        })
    }

    fn is_named(&self, member: &Member, declared: &Type) -> bool {
        self.latest.name == member.name
            || declared.reserved.contains(&self.latest.name) && !self.is_removed
            || self.former_names.contains(&member.name)
    }
}

/// Describes how a member contradicts the earlier meaning of its number or of its name.
fn contradiction(before: &Numbers, declared: &Type, number: i32, member: &Member) -> Option<String> {
    let meaning = before.get(&number);
    if let Some(meaning) = meaning
        && !(meaning.is_named(member, declared) && member.reads(&meaning.latest))
    {
        return Some(format!("number {number} was {}, and is {member}", meaning.latest));
    }
    if meaning.is_some_and(|meaning| !meaning.is_removed && meaning.latest.name == member.name) {
        return None;
    }

    let (other, _) =
        before.iter().find(|(other, meaning)| **other != number && meaning.latest.name == member.name)?;
    Some(format!("`{}` had number {other}, and has {number}", member.name))
}

fn merge(merged: &mut Numbers, before: &Numbers, declared: &Type) {
    for (number, meaning) in before {
        merged.entry(*number).or_insert_with(|| meaning.clone());
    }

    for (number, member) in &declared.members {
        let meaning =
            merged.entry(*number).or_insert_with(|| Meaning { latest: member.clone(), ..Meaning::default() });
        if meaning.latest == *member {
            continue;
        }

        if !meaning.is_named(member, declared) {
            meaning.former_names.clear();
        } else if meaning.latest.name != member.name {
            meaning.former_names.insert(meaning.latest.name.clone());
        }
        meaning.earlier.retain(|known| *known != meaning.latest);
        meaning.earlier.push(std::mem::replace(&mut meaning.latest, member.clone()));
        if meaning.earlier.len() > EARLIER_MAX {
            meaning.earlier.remove(0);
        }
    }

    for (number, meaning) in merged {
        meaning.is_removed = !declared.members.contains_key(number);
    }
}
