//! Versions of any kind, in any order.

use proptest::prelude::*;

use super::*;

fn kind(messages: usize) -> impl Strategy<Value = Kind> {
    let scalar = prop_oneof![Just(Scalar::Int32), Just(Scalar::String)];
    let value = prop_oneof![scalar.prop_map(Value::Scalar), (0..messages).prop_map(Value::Message)];
    prop_oneof![
        value.clone().prop_map(Kind::One),
        value.clone().prop_map(Kind::Many),
        value.prop_map(|value| Kind::Map(Scalar::String, value))
    ]
}

/// A version: few tags and names, so that versions meet.
fn version() -> impl Strategy<Value = TableShape> {
    let field = (1..5_u32, prop::sample::select(vec!["a", "b", "c"]), kind(3));
    let message = prop::collection::vec(field, 0..4).prop_map(|fields| {
        let mut all: BTreeMap<u32, Field> = BTreeMap::new();
        for (tag, name, kind) in fields {
            all.insert(tag, Field::new(tag, vec![name.to_owned()], kind));
        }
        all.into_values().collect()
    });
    (1..3_u32, prop::collection::vec(message, 3)).prop_map(|(id, messages)| TableShape {
        id: TableId(id),
        names: vec![format!("t{id}")],
        key: "u64".to_owned(),
        graph: Graph { messages },
    })
}

/// Whether a reader of the one finds each field of the other where it looks, as the same.
fn has(all: &Graph, at: usize, mine: &Graph, mine_at: usize, depth: usize) -> bool {
    depth > 6
        || mine.messages[mine_at].iter().all(|field| {
            all.field(at, field.tag).is_some_and(|found| {
                let inside = match (found.kind.message(), field.kind.message()) {
                    (Some(at), Some(mine_at)) => has(all, at, mine, mine_at, depth + 1),
                    (None, None) => true,
                    _ => false,
                };
                inside && is_same(found.kind, field.kind) && is_known(&found.names, &field.names)
            })
        })
}

proptest! {
    /// For any sequence of versions, the registered schema only grows, an accepted version stays accepted,
    /// and each finds its own fields.
    #[test]
    fn accepted_versions_stay_accepted(versions in prop::collection::vec(version(), 1..8)) {
        let mut schema = Schema::default();
        let mut inside: Vec<&TableShape> = Vec::new();
        for version in &versions {
            match merge(&schema, std::slice::from_ref(version)) {
                Ok(merged) => {
                    let before = schema.clone();
                    schema = merged.unwrap_or(schema);
                    for table in &before.tables {
                        let now = schema.tables.iter().find(|now| now.id == table.id).unwrap();
                        prop_assert!(has(&now.graph, 0, &table.graph, 0, 0), "{}", shown(&schema));
                    }
                    inside.push(version);
                }
                Err(refused) => prop_assert!(!refused.is_empty()),
            }
            for version in &inside {
                let again = merge(&schema, std::slice::from_ref(*version));
                // A second merge may split types that another version shares, but is never rejected.
                prop_assert!(again.is_ok(), "{:?}", again);
                let table = schema.tables.iter().find(|table| table.id == version.id).unwrap();
                prop_assert!(has(&table.graph, 0, &version.graph, 0, 0));
            }
            prop_assert_eq!(stored::read(&stored::write(&schema)), Ok(schema.clone()));
        }
        // Repeated merges converge.
        let mut changes = 0;
        for _ in 0..8 {
            for version in &inside {
                if let Some(merged) = merge(&schema, std::slice::from_ref(*version)).unwrap() {
                    (schema, changes) = (merged, changes + 1);
                }
            }
        }
        for version in &inside {
            prop_assert_eq!(merge(&schema, std::slice::from_ref(*version)), Ok(None), "after {} changes", changes);
        }
    }
}
