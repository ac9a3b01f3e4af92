//! The builder's methods for generating client types.

use super::start::Builder;
use crate::types::shapes::Shapes;
use crate::types::{TypesError, js};

impl Builder {
    /// Sets the compiled `FileDescriptorSet` of the game's `.proto` files. Only the `types` subcommand reads
    /// it; a game without clients in other languages needs none.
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
    /// Fails unless every protocol message is in the descriptors exactly once, in `proto3`.
    pub fn types_js(&self) -> Result<String, TypesError> {
        let shapes = Shapes::read(self.descriptors.ok_or(TypesError::NoDescriptors)?)?;
        js::module(&self.modules, &shapes)
    }
}
