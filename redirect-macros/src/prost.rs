//! Parses a field's `#[prost(…)]` the way `prost` does. Errors that `prost` reports itself are not checked.

use proc_macro2::Span;
use syn::punctuated::Punctuated;
use syn::{Attribute, Error, Expr, Lit, Meta, Token};

/// Scalar types, each with its name in the shape.
const SCALARS: &[(&str, &str)] = &[
    ("int32", "Int32"),
    ("int64", "Int64"),
    ("uint32", "Uint32"),
    ("uint64", "Uint64"),
    ("sint32", "Sint32"),
    ("sint64", "Sint64"),
    ("fixed32", "Fixed32"),
    ("fixed64", "Fixed64"),
    ("sfixed32", "Sfixed32"),
    ("sfixed64", "Sfixed64"),
    ("bool", "Bool"),
    ("float", "Float"),
    ("double", "Double"),
    ("string", "String"),
    ("bytes", "Bytes"),
    // An enumeration is an int32 on the wire.
    ("enumeration", "Int32"),
];

/// A field's type; scalars use their names in the shape.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FieldType {
    Scalar(&'static str),
    Message,
    Map(&'static str, Option<&'static str>),
    Oneof,
}

/// A field as its attribute declares it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldAttr {
    pub ty: FieldType,
    pub many: bool,
    /// One tag, or a oneof's tags. Empty means the previous field's tag plus one.
    pub tags: Vec<u32>,
    /// The path of the enum of its values.
    pub enumeration: Option<String>,
}

/// Parses the attributes of the field at `at`. Fails if they give no type or one that cannot be stored.
pub fn read(attrs: &[Attribute], at: Span) -> Result<FieldAttr, Error> {
    let (mut ty, mut many, mut tags) = (None, false, Vec::new());
    let mut enumeration = None;
    for attr in attrs.iter().filter(|attr| attr.path().is_ident("prost")) {
        for meta in attr.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated)? {
            let Some(word) = meta.path().get_ident().map(ToString::to_string) else { continue };
            enumeration = enumeration.or(enum_path(&word, &meta));
            match word.as_str() {
                "repeated" => many = true,
                "tag" | "tags" => tags = numbers(&meta),
                "message" => ty = Some(FieldType::Message),
                "oneof" => ty = Some(FieldType::Oneof),
                "map" | "hash_map" | "btree_map" => ty = map(&meta),
                "group" => {
                    let text =
                        "a record has no groups: make it a message, `#[prost(message, optional, tag = …)]`";
                    return Err(Error::new(at, text));
                }
                word => ty = ty.or(scalar(word).map(FieldType::Scalar)),
            }
        }
    }
    let text = "the field needs a type in its `#[prost(…)]` attribute, such as \
                `#[prost(uint64, tag = \"1\")]`";
    ty.map(|ty| FieldAttr { ty, many, tags, enumeration }).ok_or_else(|| Error::new(at, text))
}

/// Reads `enumeration = "Color"` and `map = "string, enumeration(Color)"`.
fn enum_path(word: &str, meta: &Meta) -> Option<String> {
    let value = value(meta).replace(' ', "");
    match word {
        "enumeration" => Some(value),
        "map" | "hash_map" | "btree_map" => {
            let (_, path) = value.split_once(",enumeration")?;
            Some(path.trim_matches(['(', ')', '<', '>']).to_owned())
        }
        _ => None,
    }
}

fn scalar(word: &str) -> Option<&'static str> {
    SCALARS.iter().find(|(name, _)| *name == word).map(|(_, kind)| *kind)
}

/// Returns an argument's value as text.
fn value(meta: &Meta) -> String {
    match meta {
        Meta::NameValue(pair) => match &pair.value {
            Expr::Lit(literal) => match &literal.lit {
                Lit::Str(text) => text.value(),
                Lit::Int(number) => number.base10_digits().to_owned(),
                _ => String::new(),
            },
            _ => String::new(),
        },
        Meta::List(list) => list.tokens.to_string().replace('"', ""),
        Meta::Path(_) => String::new(),
    }
}

fn numbers(meta: &Meta) -> Vec<u32> {
    value(meta).split(',').filter_map(|number| number.trim().parse().ok()).collect()
}

/// Kinds of a map's key and value; `enumeration(Color)` is one of the latter.
fn map(meta: &Meta) -> Option<FieldType> {
    let value = value(meta);
    let (key, value) = value.split_once(',')?;
    let word: String = value.trim().chars().take_while(char::is_ascii_alphanumeric).collect();
    let key = scalar(key.trim())?;
    match word.as_str() {
        "message" => Some(FieldType::Map(key, None)),
        word => scalar(word).map(|value| FieldType::Map(key, Some(value))),
    }
}
