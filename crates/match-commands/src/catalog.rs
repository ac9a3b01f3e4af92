//! A game's match types, and the descriptors with which operators see their messages.

use std::collections::BTreeMap;

use arena::host::MatchType;
use client_types::descriptor::Descriptor;
use client_types::matches::MatchMessages;
use client_types::shapes::Shapes;

/// A match type of a game.
#[derive(Debug, Clone, Copy)]
pub struct DeclaredMatch {
    pub game: MatchType,
    pub descriptor: &'static Descriptor,
    pub messages: MatchMessages,
    /// The Rust path of its event, which clients never receive.
    pub event: &'static str,
}

impl DeclaredMatch {
    pub(crate) fn entity(&self) -> &'static str {
        let [_input, _reply, entity, _summary] = self.messages.paths;
        entity
    }

    pub(crate) fn summary(&self) -> &'static str {
        let [_input, _reply, _entity, summary] = self.messages.paths;
        summary
    }
}

/// A game's match types and the descriptors of its messages.
pub struct Catalog {
    pub types: Vec<DeclaredMatch>,
    pub(crate) shapes: Shapes,
}

impl Catalog {
    /// `descriptors` are the game's compiled `.proto` files. Without usable ones, fields are shown by their tags.
    pub fn new(types: Vec<DeclaredMatch>, descriptors: &[u8]) -> Self {
        Self { types, shapes: Shapes::read(descriptors).unwrap_or_default() }
    }

    /// Returns the names of the `oneof` cases of each type's input, by module and tag.
    pub fn input_names(&self) -> BTreeMap<(i32, u32), String> {
        let mut names = BTreeMap::new();
        for DeclaredMatch { game, messages, .. } in &self.types {
            let [input, ..] = messages.names();
            let shape =
                self.shapes.find(input, game.name).ok().and_then(|full| self.shapes.messages.get(full));
            let cases = shape.into_iter().flat_map(|shape| &shape.fields).filter(|it| it.oneof.is_some());
            names
                .extend(cases.map(|it| ((game.module, it.tag as u32), format!("{}.{}", game.name, it.name))));
        }
        names
    }

    pub(crate) fn find(&self, module: i32) -> Option<&DeclaredMatch> {
        self.types.iter().find(|it| it.game.module == module)
    }
}
