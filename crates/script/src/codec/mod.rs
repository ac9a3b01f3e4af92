//! Converts between protobuf and the objects of a script. They have the shape of the JavaScript client's: fields in
//! camel case, `bigint` for 64 bits, numbers for enums, `Map` and `Uint8Array`.

mod decode;
mod encode;

use linkstead::{Error, code};
use prost_reflect::{DescriptorPool, MessageDescriptor};
use rquickjs::{Ctx, Object, Value};

use self::encode::Depth;
use crate::budget::add_work;
use crate::fault::{Fault, Result};
use crate::values::is_absent;

const BYTES_PER_MICRO: usize = 64;

/// A type of message. The default is the empty one.
#[derive(Debug, Clone, Default)]
pub(crate) struct Codec(pub Option<MessageDescriptor>);

impl Codec {
    /// Finds a message by its full name. An empty name is the empty message.
    pub fn find(messages: &DescriptorPool, name: &str) -> Result<Self, String> {
        if name.is_empty() {
            return Ok(Self(None));
        }
        let found = messages.get_message_by_name(name);
        found.map(|it| Self(Some(it))).ok_or_else(|| format!("no .proto file has the message {name}"))
    }

    /// Returns the name without its package, as protocols list it.
    pub fn name(&self) -> &str {
        self.0.as_ref().map_or("", MessageDescriptor::name)
    }

    pub fn decode<'js>(&self, ctx: &Ctx<'js>, bytes: &[u8]) -> Result<Value<'js>> {
        add_work(2 + bytes.len() / BYTES_PER_MICRO);
        let Some(descriptor) = &self.0 else { return Ok(Object::new(ctx.clone())?.into_value()) };
        decode::message(ctx, descriptor, bytes, 0).map_err(|fault| match fault {
            Fault::Misuse(why) => {
                Error::framework(&code::DECODE_ERROR, format!("{}: {why}", self.name())).into()
            }
            other => other,
        })
    }

    /// It refuses a property that is no field. Equal values get equal bytes, if their maps have the same order.
    pub fn encode(&self, value: &Value<'_>) -> Result<Vec<u8>> {
        self.encode_at(value, Depth::default())
    }

    /// Like [`encode`](Self::encode), for a record or a match's state. It also refuses a field that is `undefined`.
    pub fn encode_stored(&self, value: &Value<'_>) -> Result<Vec<u8>> {
        self.encode_at(value, Depth { levels: 0, is_stored: true })
    }

    fn encode_at(&self, value: &Value<'_>, depth: Depth) -> Result<Vec<u8>> {
        let mut bytes = Vec::new();
        match &self.0 {
            Some(descriptor) if !is_absent(value) => {
                encode::message(descriptor, value, depth, &mut bytes)
                    .map_err(|fault| fault.within(self.name()))?;
            }
            Some(_) => {}
            None => encode::check_empty(value)?,
        }

        add_work(2 + bytes.len() / BYTES_PER_MICRO);
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests;
