//! No two of the framework's tables have one id. Some bypass the schema, which would otherwise reject that.

use std::collections::BTreeMap;

use crate::tree::texts;

const PREFIX: &str = "0xF";

#[test]
fn reserved_table_id_is_defined_in_one_file() {
    let mut defined = BTreeMap::new();
    for file in texts().iter().filter(|file| file.path.contains("/src/") && !file.path.ends_with("tests.rs"))
    {
        let definitions =
            file.text.lines().filter(|line| line.contains("#[record(") || line.contains("TableId("));
        for id in definitions.filter_map(|line| line.split_once(PREFIX)?.1.get(..8)) {
            let first = defined.entry(id.to_owned()).or_insert_with(|| file.path.clone());
            assert_eq!(*first, file.path, "both define the table {PREFIX}{id}; choose another id");
        }
    }
    assert!(defined.len() > 20, "the definitions were not found: {defined:?}");
}
