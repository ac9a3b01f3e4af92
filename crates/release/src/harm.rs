//! A loss that a release would cause, and that an operator must accept by its name.

use serde::Serialize;

/// Keeps a list of harms within the size of a function's result.
const LISTED_MAX: usize = 100;

/// A loss that waits for consent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Harm {
    /// A topic and a hash of the text, so that a consent holds only for the text that the operator has read.
    pub name: String,
    pub text: String,
}

impl Harm {
    /// `topic` is one word, such as `clients`.
    pub fn new(topic: &str, text: impl Into<String>) -> Self {
        let text = text.into();
        let hash = base::hash::bytes(text.as_bytes()) & 0xFF_FFFF;
        Self { name: format!("{topic}-{hash:06x}"), text }
    }

    /// Returns why a release waits, or `None` if each harm is accepted. `remedy` gets the missing names.
    pub fn unaccepted(
        harms: &[Self],
        accepted: &[String],
        remedy: impl Fn(&[&str]) -> String,
    ) -> Option<String> {
        let missing: Vec<_> = harms.iter().filter(|harm| !accepted.contains(&harm.name)).collect();
        if missing.is_empty() {
            return None;
        }

        let names: Vec<_> = missing.iter().map(|harm| harm.name.as_str()).collect();
        let mut why = format!("it does harm that is not accepted; {}", remedy(&names));
        for Self { name, text } in missing {
            why += &format!("\n{name}: {text}");
        }
        Some(why)
    }
}

/// Removes repeated harms, and joins those beyond the limit into one.
pub(crate) fn listed(harms: Vec<Harm>) -> Vec<Harm> {
    let mut seen = std::collections::BTreeSet::new();
    let mut harms: Vec<_> = harms.into_iter().filter(|harm| seen.insert(harm.text.clone())).collect();
    if harms.len() <= LISTED_MAX {
        return harms;
    }

    let further = harms.split_off(LISTED_MAX);
    let all: String = further.iter().map(|harm| harm.text.as_str()).collect();
    let text = format!("there are {} further harms, such as: {}", further.len(), further[0].text);
    harms.push(Harm { text, ..Harm::new("more", all) });
    harms
}
