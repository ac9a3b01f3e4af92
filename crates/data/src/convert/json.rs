//! The values of `Json<T>` columns. Luban writes a map as a list of pairs, which is stored as an object.

use serde_json::{Map, Value};

use super::{Cell, number};
use crate::problem::quoted;

/// Each probe deserializes the whole value.
const PROBES_MAX: usize = 1_000;
const PROBE: &str = "linkstead-probe";
/// The end of serde's error for a value in the place of a map.
const EXPECTED_MAP: &str = "expected a map";

type Check = fn(&Value) -> Result<(), String>;

pub(super) fn parse(cell: Cell) -> Result<Value, String> {
    let parse = |text: String| {
        serde_json::from_str(&text).map_err(|why| format!("{} is not JSON: {why}", quoted(&text)))
    };
    match cell {
        // A spreadsheet exports a boolean in capitals.
        Cell::Text(text) if text == "TRUE" || text == "FALSE" => Ok((text == "TRUE").into()),
        // It also exports 1 as `1.00`.
        Cell::Text(text)
            if text.parse::<f64>().is_ok() && !text.contains(['e', 'E']) && text.contains('.') =>
        {
            parse(text.trim_end_matches('0').trim_end_matches('.').to_owned())
        }
        Cell::Text(text) => parse(text),
        Cell::Number(value) => parse(number::exact_text(value)?),
        Cell::Json(value) => Ok(value),
        _ => Ok(Value::Null),
    }
}

pub(super) fn checked(cell: Cell, check: Check) -> Result<Value, String> {
    let mut value = parse(cell)?;
    // Another crate of the game may make serde_json keep the order of keys.
    value.sort_all_objects();
    match check(&value) {
        Err(why) if why.ends_with(EXPECTED_MAP) => {
            let mut search = MapSearch { root: value, check, probes: 0 };
            search.visit("")?;
            search.root.sort_all_objects();
            check(&search.root).map(|()| search.root)
        }
        result => result.map(|()| value),
    }
}

/// Only the game's type distinguishes a map from a list of lists. A probe in place of a list makes serde name the type
/// that it expects there. Unlike a deserializer of our own, that also works inside an enum with a tag.
struct MapSearch {
    root: Value,
    check: Check,
    probes: usize,
}

impl MapSearch {
    /// Visits values in the order of deserialization, so that no earlier map hides the probe's error.
    fn visit(&mut self, pointer: &str) -> Result<(), String> {
        let map = self.root.pointer(pointer).and_then(as_map);
        if let Some((map, has_repeated_key)) = map
            && self.is_map(pointer)?
        {
            if has_repeated_key {
                return Err("a map has a key twice; remove one of its entries".to_owned());
            }
            self.replace(pointer, Value::Object(map));
        }

        let is_nested = |value: &Value| value.is_array() || value.is_object();
        let children: Vec<String> = match self.root.pointer(pointer) {
            Some(Value::Array(values)) => {
                (0..values.len()).filter(|at| is_nested(&values[*at])).map(|at| at.to_string()).collect()
            }
            Some(Value::Object(fields)) => {
                let nested = fields.iter().filter(|(_, value)| is_nested(value));
                nested.map(|(name, _)| name.replace('~', "~0").replace('/', "~1")).collect()
            }
            _ => Vec::new(),
        };
        children.iter().try_for_each(|child| self.visit(&format!("{pointer}/{child}")))
    }

    fn is_map(&mut self, pointer: &str) -> Result<bool, String> {
        self.probes += 1;
        if self.probes > PROBES_MAX {
            return Err(format!(
                "the value has more than {PROBES_MAX} lists of pairs; write its maps as objects"
            ));
        }
        let list = self.replace(pointer, PROBE.into());
        let result = (self.check)(&self.root);
        self.replace(pointer, list);
        Ok(result.is_err_and(|why| why.contains(PROBE) && why.ends_with(EXPECTED_MAP)))
    }

    fn replace(&mut self, pointer: &str, value: Value) -> Value {
        self.root.pointer_mut(pointer).map(|place| std::mem::replace(place, value)).unwrap_or_default()
    }
}

/// Returns a list of pairs as an object, and whether it repeats a key.
fn as_map(value: &Value) -> Option<(Map<String, Value>, bool)> {
    let entry = |pair: &Value| match &pair.as_array()?[..] {
        [Value::String(key), value] => Some((key.clone(), value.clone())),
        [key @ (Value::Number(_) | Value::Bool(_)), value] => Some((key.to_string(), value.clone())),
        _ => None,
    };
    let pairs = value.as_array()?;
    let map: Map<_, _> = pairs.iter().map(entry).collect::<Option<_>>()?;
    let has_repeated_key = map.len() < pairs.len();
    Some((map, has_repeated_key))
}
