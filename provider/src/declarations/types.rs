//! The builder's methods for generating client types.

use client_types::shapes::Shapes;
use client_types::{Game, Language, TypesError};

use crate::runtime::startup::start::Builder;
use crate::shared::descriptor::{Descriptor, ModuleDetails};
use crate::shared::request_field::{self, Purpose};

impl Builder {
    /// Returns the lines of `protocols.lock`.
    #[doc(hidden)]
    pub fn protocols_lock(&self) -> Vec<String> {
        crate::dispatch::table::Table::lock(&self.modules)
    }

    /// Sets the compiled `FileDescriptorSet` of the game's `.proto` files. The `types` subcommand needs it.
    /// Without it, operators see the messages of matches with tags instead of field names.
    ///
    /// ```ignore
    /// const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));
    /// linkstead::provider("tavern").descriptors(DESCRIPTORS)
    /// ```
    pub fn descriptors(mut self, compiled: &'static [u8]) -> Self {
        self.descriptors = Some(compiled);
        self
    }

    /// Generates the JavaScript module of this provider's protocols, for `clients/js`. The `types js`
    /// subcommand prints it.
    ///
    /// # Errors
    ///
    /// Fails unless every protocol message is in the descriptors exactly once, and has no group.
    pub fn types_js(&self) -> Result<String, TypesError> {
        self.for_clients().generate(Language::Js)
    }

    /// Returns the C++ header that `types cpp` prints.
    ///
    /// # Errors
    ///
    /// As [`types_csharp`](Self::types_csharp).
    pub fn types_cpp(&self) -> Result<String, TypesError> {
        self.for_clients().generate(Language::Cpp)
    }

    /// Returns the C# file that `types csharp` prints.
    ///
    /// # Errors
    ///
    /// Fails if the descriptors are missing, or lack a message that a protocol uses.
    pub fn types_csharp(&self) -> Result<String, TypesError> {
        self.for_clients().generate(Language::Csharp)
    }

    /// Generates the TypeScript module of this provider's protocols, for the npm package in `clients/js`. The
    /// `types ts` subcommand prints it.
    ///
    /// # Errors
    ///
    /// As [`types_js`](Self::types_js).
    pub fn types_ts(&self) -> Result<String, TypesError> {
        self.for_clients().generate(Language::Ts)
    }

    /// Returns the Lua module that `types lua` prints.
    ///
    /// # Errors
    ///
    /// Fails unless every protocol message is in the descriptors exactly once, and has no group.
    pub fn types_lua(&self) -> Result<String, TypesError> {
        self.for_clients().generate(Language::Lua)
    }

    /// Returns the module id, number, name and text of each code that the modules list in `errors(…)`.
    pub fn error_codes(&self) -> Vec<(i32, i32, &'static str, &'static str)> {
        let of_module = |module: &ModuleDetails| {
            let id = module.id;
            module.codes.iter().copied().flatten().map(move |code| (id, code.code, code.name, code.text))
        };
        self.details.iter().flat_map(of_module).collect()
    }

    /// Returns the tag of a protocol's request id field, or `None` if its handler has no `once`.
    pub fn once_tag(&self, module: i32, protocol: i32) -> Option<u32> {
        let module = self.details.iter().find(|details| details.id == module)?;
        request_field::tag_of(&module.fields, protocol, Purpose::Once)
    }

    /// Describes the game for the generators and the playground.
    #[doc(hidden)]
    pub fn for_clients(&self) -> Game {
        Game {
            name: self.name.clone(),
            modules: self.client_modules(),
            details: self.details.iter().map(client_details).collect(),
            match_types: self.match_types.iter().map(|it| it.messages).collect(),
            shapes: self.shapes(),
        }
    }

    /// Returns the modules, except those of plugins that serve only operators.
    fn client_modules(&self) -> Vec<Descriptor> {
        let is_hidden = |module: &Descriptor| {
            let is_empty = |it: &ModuleDetails| it.id == module.id && it.codes.is_empty();
            self.game.codes.plugin_modules.contains(&module.id)
                && module.protocols.is_empty()
                && module.pushes.is_empty()
                && self.details.iter().any(is_empty)
        };
        self.modules.iter().filter(|module| !is_hidden(module)).copied().collect()
    }

    fn shapes(&self) -> Result<Shapes, TypesError> {
        if self.descriptors.is_none() && self.plugins.is_empty() {
            return Err(TypesError::NoDescriptors);
        }

        let mut shapes = Shapes::read(self.descriptors.unwrap_or_default())?;
        self.plugins.iter().try_for_each(|plugin| shapes.add(plugin))?;
        self.details.iter().for_each(|module| shapes.add_handler_comments(module.id, module.comments));
        self.push_messages.iter().for_each(|(push, message)| shapes.add_push_message(push, message));
        Ok(shapes)
    }
}

fn client_details(module: &ModuleDetails) -> client_types::ModuleDetails {
    let once_tag =
        |protocol| Some((protocol, request_field::tag_of(&module.fields, protocol, Purpose::Once)?));
    let once_tags = module.fields.iter().filter_map(|field| once_tag(field.protocol)).collect();
    client_types::ModuleDetails { id: module.id, codes: module.codes, once_tags, views: module.views }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn game_without_descriptors_has_no_types() {
        assert_eq!(crate::provider("game").types_js(), Err(TypesError::NoDescriptors));
    }
}
