//! The compiled field layout of messages. `prost` has no run-time reflection, so derives record it.

use std::any::TypeId;
use std::collections::{BTreeMap, HashMap};
use std::fmt;

use storage::TableId;

use super::enumeration::{EnumValue, Enumeration};

/// A protobuf scalar type. An enumeration is an `Int32`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Scalar {
    Int32,
    Int64,
    Uint32,
    Uint64,
    Sint32,
    Sint64,
    Fixed32,
    Fixed64,
    Sfixed32,
    Sfixed64,
    Bool,
    Float,
    Double,
    String,
    Bytes,
}

impl Scalar {
    /// All of them, in the order of their numbers at the storage, which begin with 1.
    pub const ALL: [Self; 15] = [
        Self::Int32,
        Self::Int64,
        Self::Uint32,
        Self::Uint64,
        Self::Sint32,
        Self::Sint64,
        Self::Fixed32,
        Self::Fixed64,
        Self::Sfixed32,
        Self::Sfixed64,
        Self::Bool,
        Self::Float,
        Self::Double,
        Self::String,
        Self::Bytes,
    ];
}

impl fmt::Display for Scalar {
    /// As `#[prost(…)]` calls it.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&format!("{self:?}").to_lowercase())
    }
}

/// One value: a number, a text, or a message of the same [`Graph`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Value {
    Scalar(Scalar),
    Message(usize),
}

/// A field's type and cardinality. Optional, oneof and packed are not recorded, since they do not affect wire
/// compatibility.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Kind {
    One(Value),
    Many(Value),
    Map(Scalar, Value),
}

impl Kind {
    /// The message in it.
    pub fn message(self) -> Option<usize> {
        match self {
            Self::One(Value::Message(at))
            | Self::Many(Value::Message(at))
            | Self::Map(_, Value::Message(at)) => Some(at),
            _ => None,
        }
    }

    /// The same with another message in it, if it has one.
    pub fn with_message(self, at: usize) -> Self {
        let value = |value| if matches!(value, Value::Message(_)) { Value::Message(at) } else { value };
        match self {
            Self::One(one) => Self::One(value(one)),
            Self::Many(one) => Self::Many(value(one)),
            Self::Map(key, one) => Self::Map(key, value(one)),
        }
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Scalar(scalar) => scalar.fmt(f),
            Self::Message(_) => f.write_str("message"),
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::One(value) => value.fmt(f),
            Self::Many(value) => write!(f, "repeated {value}"),
            Self::Map(key, value) => write!(f, "map of {key} to {value}"),
        }
    }
}

/// A field of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Field {
    pub tag: u32,
    /// As compiled: the current name, then former names. As registered: every name that it has had.
    pub names: Vec<String>,
    pub kind: Kind,
    /// The enum of its values, if that is known.
    pub enumeration: Option<Box<Enumeration>>,
    /// The names that its message lists as `reserved`. Each declares the rename of the field that had it. They are not
    /// registered.
    pub reserved: Vec<String>,
}

impl Field {
    pub fn new(tag: u32, names: Vec<String>, kind: Kind) -> Self {
        Self { tag, names, kind, enumeration: None, reserved: Vec::new() }
    }
}

/// Messages that hold each other, also in circles: the record is message 0. Fields are in the order of their tags.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Graph {
    pub messages: Vec<Vec<Field>>,
}

impl Graph {
    /// A field of one of its messages.
    pub fn field(&self, message: usize, tag: u32) -> Option<&Field> {
        let fields = self.messages.get(message)?;
        fields.binary_search_by_key(&tag, |field| field.tag).ok().and_then(|at| fields.get(at))
    }
}

/// A table: as it was compiled, or as it is registered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableShape {
    pub id: TableId,
    /// As those of a [`Field`].
    pub names: Vec<String>,
    /// How keys are written (`Key::shape`).
    pub key: String,
    pub graph: Graph,
}

impl TableShape {
    /// The table's current name.
    pub fn name(&self) -> &str {
        self.names.first().map_or("", String::as_str)
    }
}

/// All tables ever registered, ordered by id, and all partitionings.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Schema {
    pub tables: Vec<TableShape>,
    /// Group counts by name.
    pub groups: BTreeMap<String, u32>,
}

/// Describes a message's fields. Derive it together with `prost::Message`, or with `prost::Oneof` for a oneof
/// enum. `#[derive(Record)]` includes it. With `prost::Enumeration` it is optional, and lets a value have `was`.
///
/// ```
/// use tables::Shape;
///
/// #[derive(Clone, PartialEq, prost::Message, Shape)]
/// #[record(crate = "tables")]
/// pub struct Place {
///     #[prost(string, tag = "1")]
///     pub seller: String,
///     #[prost(uint64, tag = "2")]
///     #[record(was = "number")]
///     pub offer: u64,
/// }
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` can't be a record or part of one: it does not implement `Shape`",
    label = "no shape",
    note = "derive `Shape` beside `prost::Message`: `#[derive(Clone, PartialEq, prost::Message, Shape)]`",
    note = "for messages from `.proto` files, call `type_attribute(\".\", \"#[derive(linkstead::prelude::Shape)]\")` on the \
            `prost_build::Config` in build.rs",
    note = "replace a message of another crate by one of your own with the same fields: it reads the same bytes"
)]
pub trait Shape: 'static {
    /// Reports each field to `out`.
    fn fields(out: &mut Fields);

    /// Identifies the message type, ignoring containers such as `Option` and `Vec`.
    #[doc(hidden)]
    fn identity() -> TypeId {
        TypeId::of::<Self>()
    }
}

macro_rules! around {
    ($([$($parameter:tt)*] $name:ty),*) => {$(
        impl<T: Shape, $($parameter)*> Shape for $name {
            fn fields(out: &mut Fields) {
                T::fields(out);
            }

            fn identity() -> TypeId {
                T::identity()
            }
        }
    )*};
}

around!([] Option<T>, [] Vec<T>, [] Box<T>, [K: 'static] BTreeMap<K, T>, [K: 'static, S: 'static] HashMap<K, T, S>);

/// Collects the fields of one message after another.
#[derive(Default)]
pub struct Fields {
    fields: Vec<Field>,
    known: Vec<TypeId>,
    /// How each of those is described.
    each: Vec<fn(&mut Fields)>,
}

impl Fields {
    pub fn scalar(&mut self, tag: u32, names: &[&str], many: bool, scalar: Scalar) {
        self.one(tag, names, many, Value::Scalar(scalar));
    }

    pub fn message<M: Shape>(&mut self, tag: u32, names: &[&str], many: bool) {
        let message = self.index_of::<M>();
        self.one(tag, names, many, Value::Message(message));
    }

    pub fn map(&mut self, tag: u32, names: &[&str], key: Scalar, value: Scalar) {
        self.add(tag, names, Kind::Map(key, Value::Scalar(value)));
    }

    pub fn map_of<M: Shape>(&mut self, tag: u32, names: &[&str], key: Scalar) {
        let message = self.index_of::<M>();
        self.add(tag, names, Kind::Map(key, Value::Message(message)));
    }

    /// Gives the last field its enum.
    pub fn enumeration(&mut self, name: &str, values: Vec<EnumValue>) {
        if let Some(field) = self.fields.last_mut() {
            let names = vec![name.to_owned()];
            field.enumeration = Some(Box::new(Enumeration { names, values, reserved: Vec::new() }));
        }
    }

    fn one(&mut self, tag: u32, names: &[&str], many: bool, value: Value) {
        self.add(tag, names, if many { Kind::Many(value) } else { Kind::One(value) });
    }

    fn add(&mut self, tag: u32, names: &[&str], kind: Kind) {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        self.fields.push(Field::new(tag, names, kind));
    }

    /// Which message of the graph it is.
    fn index_of<M: Shape>(&mut self) -> usize {
        let identity = M::identity();
        let known = self.known.iter().position(|known| *known == identity);
        known.unwrap_or_else(|| {
            self.known.push(identity);
            self.each.push(M::fields);
            self.known.len() - 1
        })
    }
}

/// The messages of a record.
pub(crate) fn graph<M: Shape>() -> Graph {
    let mut out = Fields::default();
    out.index_of::<M>();
    let mut graph = Graph::default();
    while let Some(next) = out.each.get(graph.messages.len()).copied() {
        next(&mut out);
        let mut fields = std::mem::take(&mut out.fields);
        fields.sort_by_key(|field| field.tag);
        graph.messages.push(fields);
    }
    graph
}
