//! One version of the code and the data tables, in the form in which a worker loads it.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use linkstead::data::Data;
use prost_reflect::{DescriptorPool, FieldDescriptor};
use serde_json::{Map, Value, json};

use super::launch;
use super::protocol::Load;
use crate::data_tables;
use crate::edition::Edition;
use crate::program::Program;

pub(super) struct Version {
    pub program: Arc<Program>,
    pub load: Load,
}

impl Version {
    /// Returns `None` for data without code. All rooms of a version get the same one.
    pub fn of(data: &Data) -> Option<Arc<Self>> {
        let program = data.code::<Program>()?;
        Some(data.derived(|data| Arc::new(Self::new(program.clone(), data))).clone())
    }

    fn new(program: Arc<Program>, data: &Data) -> Self {
        static LAST_ID: AtomicU32 = AtomicU32::new(0);

        let load = Load {
            version: LAST_ID.fetch_add(1, Ordering::Relaxed) + 1,
            code: program.source.code.clone(),
            source_map: map_for_debugger(&program).unwrap_or_default(),
            schema: schema(&program.messages).to_string(),
            tables: data_tables::to_json(&program, data).to_string(),
            is_current: program.source.edition >= Edition::Current,
        };
        Self { program, load }
    }
}

/// Returns all that a test needs to run the rooms of a version in its own process.
pub(crate) fn for_test_kit(data: &Data) -> Option<Value> {
    let Version { program, load } = &*Version::of(data)?;
    let mut types = Map::new();
    for raw in program.declarations.matches.iter().filter(|raw| raw.remote.is_some()) {
        let rewind_ticks = (raw.rewind_max.as_millis() * u128::from(raw.tick_rate)).div_ceil(1_000);
        types.insert(raw.name.to_owned(), json!({ "tickRate": raw.tick_rate, "rewindTicks": rewind_ticks }));
    }

    let load = json!({
        "version": load.version,
        "code": load.code,
        "sourceMap": program.source.map.json,
        "schema": load.schema,
        "tables": load.tables,
        "isCurrent": load.is_current,
    });
    Some(json!({ "sources": launch::program(), "load": load, "types": types }))
}

fn map_for_debugger(program: &Program) -> Option<String> {
    let process = program.process.as_ref()?;
    process.workers.options.lock().inspect_port?;
    program.source.map.with_urls(process.dist.get()?)
}

fn schema(messages: &DescriptorPool) -> Value {
    let mut schema = Map::new();
    for message in messages.all_messages() {
        let fields = message.fields().map(|field| describe_field(&field)).collect();
        schema.insert(message.full_name().to_owned(), fields);
    }
    schema.into()
}

fn describe_field(field: &FieldDescriptor) -> Value {
    let kind = field.field_descriptor_proto().r#type().as_str_name().trim_start_matches("TYPE_");
    json!({
        "name": field.json_name(),
        "protoName": field.name(),
        "number": field.number(),
        "type": if field.is_group() { "message".to_owned() } else { kind.to_lowercase() },
        "message": field.kind().as_message().map(|it| it.full_name()),
        "isList": field.is_list(),
        "isPacked": field.is_packed(),
        "isMap": field.is_map(),
        "hasPresence": field.supports_presence(),
        "oneof": field.containing_oneof().map(|it| it.name().to_owned()),
    })
}
