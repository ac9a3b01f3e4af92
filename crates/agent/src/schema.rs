//! The JSON schemas of functions, and the constraints in them that deserialization does not enforce.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value;

/// Returns the schema of arguments, with its subschemas inlined, so that a form can be built from it.
pub fn of_input<T: JsonSchema>() -> Value {
    let mut schema = generate::<T>(SchemaSettings::draft2020_12().for_deserialize());
    close(&mut schema);
    schema
}

/// Returns the schema of a result.
pub fn of_output<T: JsonSchema>() -> Value {
    generate::<T>(SchemaSettings::draft2020_12().for_serialize())
}

fn generate<T: JsonSchema>(mut settings: SchemaSettings) -> Value {
    settings.inline_subschemas = true;
    settings.meta_schema = None;
    settings.into_generator().into_root_schema_for::<T>().to_value()
}

/// Forbids unknown fields in structs. A misspelt optional field would otherwise silently take its default.
fn close(schema: &mut Value) {
    let Some(schema) = schema.as_object_mut() else { return };
    let is_combined = ["oneOf", "anyOf", "allOf", "$ref"].iter().any(|key| schema.contains_key(*key));
    if schema.contains_key("properties") && !is_combined {
        schema.entry("additionalProperties").or_insert(false.into());
    }

    for (key, inner) in schema {
        match (key.as_str(), inner) {
            ("properties" | "$defs", Value::Object(schemas)) => schemas.values_mut().for_each(close),
            ("items" | "additionalProperties", inner) => close(inner),
            _ => {}
        }
    }
}

/// Checks bounds, lengths and field names. An error has the path of the field and the cause.
pub fn check(root: &Value, value: &Value) -> Result<(), (String, String)> {
    check_at(root, root, value).map_err(|(path, why)| (path.trim_start_matches('.').to_owned(), why))
}

fn check_at(root: &Value, schema: &Value, value: &Value) -> Result<(), (String, String)> {
    let within = |step: String| move |(path, why): (String, String)| (step + &path, why);
    if let Some(target) = schema["$ref"].as_str().and_then(|path| root.pointer(path.strip_prefix('#')?)) {
        check_at(root, target, value)?;
    }
    // An `Option` of an enum or of a recursive type.
    if let Some([inner, null]) = schema["anyOf"].as_array().map(Vec::as_slice)
        && null["type"] == "null"
    {
        check_at(root, inner, value)?;
    }

    let size = |size: usize, keys, unit| check_range(schema, keys, &size.into(), "have", unit);
    match value {
        Value::Number(_) => check_range(schema, ["minimum", "maximum"], value, "be", ""),
        Value::String(text) => size(text.chars().count(), ["minLength", "maxLength"], " character(s)"),
        Value::Array(items) => {
            size(items.len(), ["minItems", "maxItems"], " item(s)")?;
            let check =
                |(at, item)| check_at(root, &schema["items"], item).map_err(within(format!("[{at}]")));
            items.iter().enumerate().try_for_each(check)
        }
        Value::Object(fields) => fields.iter().try_for_each(|(name, field)| {
            let checked = match schema["properties"].get(name).unwrap_or(&schema["additionalProperties"]) {
                Value::Bool(false) if schema.get("patternProperties").is_none() => Err(unknown_field(schema)),
                inner => check_at(root, inner, field),
            };
            checked.map_err(within(format!(".{name}")))
        }),
        Value::Null | Value::Bool(_) => Ok(()),
    }
}

fn check_range(
    schema: &Value,
    [min, max]: [&str; 2],
    value: &Value,
    verb: &str,
    unit: &str,
) -> Result<(), (String, String)> {
    let integer = |number: &Value| number.as_number()?.as_i128();
    let is_less = |a: &Value, b: &Value| match integer(a).zip(integer(b)) {
        Some((a, b)) => a < b,
        None => a.as_f64().zip(b.as_f64()).is_some_and(|(a, b)| a < b),
    };

    match (&schema[min], &schema[max]) {
        (min, _) if is_less(value, min) => {
            Err((String::new(), format!("it must {verb} at least {min}{unit}")))
        }
        (_, max) if is_less(max, value) => {
            Err((String::new(), format!("it must {verb} at most {max}{unit}")))
        }
        _ => Ok(()),
    }
}

fn unknown_field(schema: &Value) -> (String, String) {
    let known: Vec<_> =
        schema["properties"].as_object().into_iter().flatten().map(|it| it.0.as_str()).collect();
    let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
    (String::new(), format!("unknown field; known fields: {known}"))
}

#[cfg(test)]
#[allow(dead_code, reason = "only the schemas are used")]
mod tests {
    use std::collections::BTreeMap;

    use serde_json::json;

    use super::*;

    #[derive(JsonSchema)]
    struct Tree {
        #[schemars(range(max = 9_007_199_254_740_992_u64))]
        weight: u64,
        #[schemars(length(max = 2))]
        name: Option<String>,
        #[schemars(length(max = 2))]
        children: Vec<Tree>,
        graft: Option<Box<Tree>>,
        by_id: BTreeMap<u32, bool>,
        by_name: BTreeMap<String, u8>,
    }

    #[derive(JsonSchema)]
    #[serde(tag = "kind")]
    enum Prize {
        Coins { count: u32 },
        Title { text: String },
    }

    #[derive(JsonSchema)]
    struct Flattened {
        account: String,
        #[serde(flatten)]
        prize: Prize,
    }

    #[test]
    fn violations_have_the_path_of_their_field() {
        let schema = of_input::<Tree>();
        for (value, path, words) in [
            (json!({ "weight": 9_007_199_254_740_993_u64 }), "weight", "at most 9007199254740992"),
            (json!({ "children": [{}, { "name": "abc" }] }), "children[1].name", "at most 2 character"),
            (json!({ "children": [{}, {}, {}] }), "children", "at most 2 item"),
            (json!({ "graft": { "nmae": "a" } }), "graft.nmae", "unknown field"),
            (json!({ "by_name": { "a": 256 } }), "by_name.a", "at most 255"),
        ] {
            let (found, why) = check(&schema, &value).unwrap_err();
            assert!(found == path && why.contains(words), "{value}: {found}: {why}");
        }
    }

    #[test]
    fn maps_and_flattened_enums_keep_their_fields() {
        assert_eq!(check(&of_input::<Tree>(), &json!({ "name": "玩家", "by_id": { "7": true } })), Ok(()));
        assert_eq!(
            check(&of_input::<Flattened>(), &json!({ "account": "a", "kind": "Coins", "count": 1 })),
            Ok(())
        );
    }
}
