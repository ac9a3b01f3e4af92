//! Describes a script's message as the framework describes a record's fields.

use std::collections::{BTreeMap, BTreeSet};

use linkstead::crates::tables::schema::{EnumValue, Enumeration, Field, Graph, Kind, Scalar, Value as Shape};
use prost_reflect::{EnumDescriptor, FieldDescriptor, MessageDescriptor};

/// One message in several versions of the code. The first that has a tag describes its field.
type Versions = Vec<MessageDescriptor>;

/// Returns `None` for a message.
pub(crate) fn scalar(field: &FieldDescriptor) -> Option<Scalar> {
    match field.kind() {
        prost_reflect::Kind::Message(_) => None,
        prost_reflect::Kind::Enum(_) => Some(Scalar::Int32),
        // Both print the name in a `.proto` file.
        kind => Scalar::ALL.into_iter().find(|scalar| scalar.to_string() == format!("{kind:?}")),
    }
}

/// Returns the layout that `#[derive(Shape)]` gives the same message, and the messages in its order.
pub(crate) fn graph(record: Versions) -> (Graph, Vec<Versions>) {
    let mut known = vec![record];
    let mut graph = Graph::default();

    while let Some(versions) = known.get(graph.messages.len()).cloned() {
        let mut shape = |field: &FieldDescriptor| {
            if let Some(scalar) = scalar(&value_of(field)) {
                return Shape::Scalar(scalar);
            }

            let same = versions.iter().filter_map(|message| message.get_field(field.number()));
            let inner: Versions = same.filter_map(|it| value_of(&it).kind().as_message().cloned()).collect();
            Shape::Message(known.iter().position(|it| *it == inner).unwrap_or_else(|| {
                known.push(inner);
                known.len() - 1
            }))
        };

        let mut describe = |field: FieldDescriptor| {
            let kind = match field.kind() {
                prost_reflect::Kind::Message(entry) if field.is_map() => {
                    Kind::Map(scalar(&entry.map_entry_key_field()).unwrap_or(Scalar::Bytes), shape(&field))
                }
                _ if field.is_list() => Kind::Many(shape(&field)),
                _ => Kind::One(shape(&field)),
            };
            Field {
                enumeration: value_of(&field).kind().as_enum().map(enumeration),
                reserved: versions[0].reserved_names().map(str::to_owned).collect(),
                ..Field::new(field.number(), vec![field.name().to_owned()], kind)
            }
        };
        graph.messages.push(fields(&versions).into_iter().map(&mut describe).collect());
    }
    (graph, known)
}

/// Applies a table's option `was`, which maps the names of fields and of enum values to their former ones.
pub(crate) fn add_former_names(graph: &mut Graph, was: &BTreeMap<String, String>) {
    for field in graph.messages.iter_mut().flatten() {
        field.names.extend(was.get(&field.names[0]).cloned());

        let Some(enumeration) = &mut field.enumeration else { continue };
        for value in &mut enumeration.values {
            value.names.extend(was.get(&value.names[0]).cloned());
        }
    }
}

/// Returns [`RawSchema::optional`](linkstead::raw::RawSchema::optional).
pub(crate) fn optional_fields(messages: &[Versions]) -> BTreeMap<(usize, u32), u32> {
    let mut optional = BTreeMap::new();
    for (position, versions) in messages.iter().enumerate() {
        for field in fields(versions).into_iter().filter(FieldDescriptor::supports_presence) {
            let first = field.containing_oneof().and_then(|oneof| oneof.fields().map(|it| it.number()).min());
            optional.insert((position, field.number()), first.unwrap_or(field.number()));
        }
    }
    optional
}

fn enumeration(descriptor: &EnumDescriptor) -> Box<Enumeration> {
    // With `allow_alias`, a number has several names.
    let mut by_number = BTreeMap::<i32, Vec<String>>::new();
    for value in descriptor.values() {
        by_number.entry(value.number()).or_default().push(value.name().to_owned());
    }

    Box::new(Enumeration {
        names: vec![descriptor.name().to_owned()],
        values: by_number.into_iter().map(|(number, names)| EnumValue { number, names }).collect(),
        reserved: descriptor.reserved_names().map(str::to_owned).collect(),
    })
}

/// Returns the fields by tag.
fn fields(versions: &Versions) -> Vec<FieldDescriptor> {
    let tags: BTreeSet<_> =
        versions.iter().flat_map(MessageDescriptor::fields).map(|it| it.number()).collect();
    tags.into_iter().filter_map(|tag| versions.iter().find_map(|message| message.get_field(tag))).collect()
}

/// Returns the field of a map's values, or any other field itself.
fn value_of(field: &FieldDescriptor) -> FieldDescriptor {
    match field.kind() {
        prost_reflect::Kind::Message(entry) if field.is_map() => entry.map_entry_value_field(),
        _ => field.clone(),
    }
}
