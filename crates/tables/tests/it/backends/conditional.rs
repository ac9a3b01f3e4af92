//! The contract of conditional writes.

use tables::BackendError;
use tables::backend::{ConditionalWrite, RecordWrite, VALUE_BYTES_MAX};

use crate::backends::contract::{BAGS, ROLES, batch, put, value};
use crate::backends::world::World;

/// Gives `key` the version after `expected`, and the same value to a record of another table.
fn write(key: &str, expected: u64, text: Option<&str>) -> ConditionalWrite {
    let record = |table| match text {
        Some(text) => RecordWrite::put(table, key.to_owned(), text.to_owned()),
        None => RecordWrite::remove(table, key.to_owned()),
    };
    ConditionalWrite::new(record(ROLES), expected, expected + 1, vec![record(BAGS)])
}

/// An erasure changes history rows in this way.
pub async fn conditional_writes_change_rows_of_batches(world: &World) {
    let backend = world.open().await;
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 9, "old"), put(ROLES, "b", 9, "old")])).await.unwrap();
    let version = backend.load(ROLES, b"a").await.unwrap().unwrap().version;
    let writes = vec![write("a", version, Some("new")), write("b", version, None)];
    assert_eq!(backend.apply_conditional(writes).await, Ok(vec![true; 2]));
    assert_eq!(value(&*backend, ROLES, "a").await.as_deref(), Some("new"));
    assert_eq!(value(&*backend, ROLES, "b").await, None);
}

pub async fn conditional_writes_apply_independently(world: &World) {
    let backend = world.open().await;
    let created = ["e", "d", "c", "b", "a"].map(|key| write(key, 0, Some("old")));
    assert_eq!(backend.apply_conditional(created.to_vec()).await, Ok(vec![true; 5]));
    let cases = [
        ("f", 1, Some("new"), false, None),
        ("a", 1, Some("new"), true, Some("new")),
        ("b", 2, Some("new"), false, Some("old")),
        ("c", 0, Some("new"), false, Some("old")),
        ("d", 1, None, true, None),
        ("e", 7, None, false, Some("old")),
        ("g", 0, Some(""), true, Some("")),
    ];
    let writes = cases.map(|(key, expected, text, ..)| write(key, expected, text));
    assert_eq!(backend.apply_conditional(writes.to_vec()).await, Ok(cases.map(|case| case.3).to_vec()));
    assert_eq!(backend.apply_conditional(writes.to_vec()).await, Ok(vec![false; 7]), "a resend");
    let backend = world.again(backend).await;
    for (key, .., after) in cases {
        for table in [ROLES, BAGS] {
            assert_eq!(value(&*backend, table, key).await.as_deref(), after, "{key} in {}", world.name());
        }
    }
    assert_eq!(backend.load(ROLES, b"a").await.unwrap().unwrap().version, 2);
    let many: Vec<_> = (0..300).map(|n| write(&format!("k{n}"), 0, Some("1"))).collect();
    assert_eq!(backend.apply_conditional(many).await, Ok(vec![true; 300]));
    let many: Vec<_> = (0..300).map(|n| write(&format!("k{n}"), 1 + n % 2, None)).collect();
    assert_eq!(backend.apply_conditional(many).await, Ok((0..300).map(|n| n % 2 == 0).collect()));
}

pub async fn one_concurrent_conditional_write_wins(world: &World) {
    let one = world.open().await;
    let other = if matches!(world, World::Server(..)) { world.open().await } else { one.clone() };
    for version in 0..20 {
        let first = one.apply_conditional(vec![write("a", version, Some("one"))]);
        let second = other.apply_conditional(vec![write("a", version, Some("other"))]);
        let (first, second) = tokio::join!(first, second);
        let (first, second) = (first.unwrap()[0], second.unwrap()[0]);
        assert_ne!(first, second, "{}", world.name());
        assert_eq!(value(&*one, BAGS, "a").await.as_deref(), Some(if first { "one" } else { "other" }));
    }
}

pub async fn invalid_conditional_writes_change_nothing(world: &World) {
    let backend = world.open().await;
    let same_version = ConditionalWrite::new(RecordWrite::put(ROLES, "b", ""), 0, 0, Vec::new());
    let large = write("b", 0, Some(&"x".repeat(VALUE_BYTES_MAX + 1)));
    for bad in
        [write("a", 0, Some("twice")), write("", 0, Some("")), write("b", 0, None), same_version, large]
    {
        let refused = backend.apply_conditional(vec![write("a", 0, Some("1")), bad]).await;
        assert!(matches!(refused, Err(BackendError::Bounds { .. })), "{refused:?}");
    }
    assert_eq!(value(&*backend, ROLES, "a").await, None);
}
