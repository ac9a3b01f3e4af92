//! Core: to which group of arbiters a word about a record goes. The directory tells it a little late; a group that asks for a
//! record shows sooner that it has it.

use std::collections::BTreeMap;

use global_cache::slots::{self, Routes};
use wire::{cache, code};

use super::{Heard, Word};

/// See the module.
#[derive(Debug, Default)]
pub struct Routing {
    listed: Routes,
    /// Who has asked for a record of a slot since the list last changed.
    asked_by: BTreeMap<u8, String>,
}

impl Routing {
    /// The directory says who has what.
    pub fn listed(&mut self, routes: &Routes) {
        if self.listed != *routes {
            self.listed.clone_from(routes);
            self.asked_by.clear();
        }
    }

    /// Forgets what groups have asked that are no longer there: they will never say that a record has moved.
    pub fn retain(&mut self, is_there: impl Fn(&str) -> bool) {
        self.asked_by.retain(|_, group| is_there(group));
    }

    /// Whether [`heard`](Self::heard) may change anything; hardly ever.
    pub fn is_news(&self, group: &str, heard: &Heard) -> bool {
        match heard {
            Heard::Reduce { record, .. } => self.of_record(*record) != group,
            Heard::Denied { code, .. } => *code == code::MOVED.number,
            _ => false,
        }
    }

    /// A group says something.
    pub fn heard(&mut self, group: &str, heard: &Heard) {
        if !self.is_news(group, heard) {
            return;
        }
        match heard {
            Heard::Reduce { record, .. } => {
                self.asked_by.insert(slots::of(*record), group.to_owned());
            }
            // What it had asked may have been overtaken by the list, which then never changes again.
            Heard::Denied { .. } => {
                self.retain(|asked_by| asked_by != group);
            }
            _ => {}
        }
    }

    /// The name of the group that is to hear this.
    pub fn group(&self, word: &Word) -> &str {
        self.of_record(match word {
            Word::Ask { key, .. } => cache::record(key),
            Word::Reduced { record, .. } | Word::Refused { record, .. } | Word::Reassert { record, .. } => {
                *record
            }
        })
    }

    fn of_record(&self, record: u128) -> &str {
        self.asked_by.get(&slots::of(record)).map_or_else(|| self.listed.group(record), String::as_str)
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;
    use crate::arbiter::Mode;

    /// Holds: S21, D51.
    #[test]
    fn a_late_reduce_misleads_until_its_group_says_that_the_record_has_moved() {
        let (mut routing, mut routes) = (Routing::default(), Routes::default());
        let ask = Word::Ask { request: 1, want: Mode::Share, have: 0, key: "role/1".into() };
        routes.learn("b", &"0-255@2".parse().unwrap());
        routing.listed(&routes);
        let record = cache::record(b"role/1");
        routing.heard("a", &Heard::Reduce { record, seq: 1, to: Mode::Invalid, within: Span::ZERO });
        assert_eq!(routing.group(&ask), "a");
        routing.heard("a", &Heard::Denied { request: 1, code: code::MOVED.number, retry_after: Span::ZERO });
        assert_eq!(routing.group(&ask), "b");
    }
}
