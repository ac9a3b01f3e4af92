//! Game-master functions. Their arguments and results are messages, which operators see as protobuf's JSON.

use linkstead::gm::{Function, GmCall};
use linkstead::prelude::DbTx;
use linkstead::{Error, code};
use prost::Message;
use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, SerializeOptions};
use serde_json::{Map, Value, json};

use crate::codec::Codec;
use crate::fault::exception;
use crate::manifest::{self, MemberKind};
use crate::program::Signature;
use crate::provider::Provider;
use crate::runtime::entry;
use crate::transaction::{Call, Sender, declared_as};

/// A form has no fields for deeper messages, which may contain themselves.
const DEPTH_MAX: usize = 4;

pub(crate) fn describe(declared: &manifest::Function, signature: &Signature) -> Function {
    let schema =
        |Codec(message): &Codec| message.as_ref().map_or(json!({ "type": "object" }), |it| schema(it, 0));

    let mut function = Function::new(&declared.id, declared.risk);
    function.description.clone_from(&declared.description);
    function.input = schema(&signature.request);
    function.output = schema(&signature.reply);
    function
}

impl Provider {
    pub fn call_function(
        &self,
        tx: &mut DbTx,
        key: &str,
        arguments: &Value,
        call: &GmCall,
    ) -> Result<Value, Error> {
        let version = self.version(tx)?;
        let Signature { request, reply, .. } =
            declared_as(&version.program, key, Some(MemberKind::Function))?;
        let parsed =
            request.0.clone().map(|message| DynamicMessage::deserialize(message, arguments)).transpose();
        let parsed = parsed
            .map_err(|error| Error::framework(&code::DECODE_ERROR, format!("invalid arguments: {error}")))?;
        let bytes = parsed.map(|it| it.encode_to_vec()).unwrap_or_default();

        let result = Call { provider: self, version: &version, sender: &Sender::default(), key }
            .run(tx, |ctx| {
                reply.encode(&entry(ctx, "call", (key, request.decode(ctx, &bytes)?, call.operator()))?)
            })?;

        let Some(message) = reply.0.clone() else { return Ok(json!({})) };
        let options = SerializeOptions::new().use_proto_field_name(true).skip_default_fields(false);
        let result = DynamicMessage::decode(message, &result[..]).map_err(exception)?;
        result.serialize_with_options(serde_json::value::Serializer, &options).map_err(exception)
    }
}

fn schema(message: &MessageDescriptor, depth: usize) -> Value {
    if depth == DEPTH_MAX || message.package_name() == "google.protobuf" {
        return json!({});
    }

    let property = |field: FieldDescriptor| (field.name().to_owned(), field_schema(&field, depth));
    let properties: Map<_, _> = message.fields().map(property).collect();
    let mut schema = json!({ "type": "object", "properties": properties, "additionalProperties": false });

    // Only an optional field shows the function that the operator has omitted it.
    let required = message.fields().filter(|field| !field.supports_presence() || field.is_required());
    let required: Vec<_> = required.map(|field| field.name().to_owned()).collect();
    if !required.is_empty() {
        schema["required"] = required.into();
    }
    schema
}

fn field_schema(field: &FieldDescriptor, depth: usize) -> Value {
    let one = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            return json!({ "type": "object", "additionalProperties": field_schema(&entry.map_entry_value_field(), depth) });
        }
        Kind::Message(inner) => schema(&inner, depth + 1),
        Kind::Enum(values) => {
            json!({ "type": "string", "enum": values.values().map(|it| it.name().to_owned()).collect::<Vec<_>>() })
        }
        Kind::Double | Kind::Float => json!({ "type": "number" }),
        Kind::Bool => json!({ "type": "boolean" }),
        Kind::String | Kind::Bytes => json!({ "type": "string" }),
        Kind::Uint32 | Kind::Fixed32 | Kind::Uint64 | Kind::Fixed64 => {
            json!({ "type": "integer", "minimum": 0 })
        }
        _ => json!({ "type": "integer" }),
    };
    if field.is_list() { json!({ "type": "array", "items": one }) } else { one }
}

#[cfg(test)]
mod tests {
    use prost_reflect::DescriptorPool;

    use super::*;

    #[test]
    fn form_requires_the_fields_that_cannot_be_unset() {
        let compiled =
            protox::compile(["game.proto"], [concat!(env!("CARGO_MANIFEST_DIR"), "/tests/it")]).unwrap();
        let hero =
            DescriptorPool::from_file_descriptor_set(compiled).unwrap().get_message_by_name("test.Hero");
        assert_eq!(schema(&hero.unwrap(), 0)["required"], json!(["name", "power"]));
    }
}
