//! The stored format of collections. Each line of `format-1.txt` is a row: its table, its key and its value.
//! It has a map of one page, a map of several, a cleared queue, and pages that still have to be freed.

use std::sync::Arc;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use servers::paused;
use tables::backend::{Batch, Change, Csn, Granted};
use tables::{Backend, TableId};

use super::{Item, Items, Line, Lines, ann, item, line, until_pages};
use crate::world::{alone, backend};

const FIXTURE: &str = include_str!("format-1.txt");

fn bytes(hex: &str) -> Bytes {
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

async fn storage_with(rows: &str) -> Arc<dyn Backend> {
    let change = |row: &str| {
        let [table, key, value] = row.split(' ').collect::<Vec<_>>()[..] else { panic!("invalid row {row}") };
        let table = TableId(table.parse().unwrap());
        Change { table, key: bytes(key), granted: Granted::default(), version: 1, value: Some(bytes(value)) }
    };
    let node = NodeId::new("fixture").unwrap();
    let changes = rows.lines().map(change).collect();
    let storage = backend();
    storage
        .apply(Batch { node, fence: Fence::new(Epoch(1), 1), first: Csn(1), last: Csn(1), changes })
        .await
        .unwrap();
    storage
}

#[test]
fn format_1_stays_usable() {
    paused(async {
        let storage = storage_with(FIXTURE).await;
        let db = alone(&storage, 2);
        let items: Items = db.ordered_map().unwrap();
        let lines: Lines = db.queue().unwrap();
        for (owner, len) in [("ann", 70), ("bob", 2), ("eve", 0)] {
            let owner = owner.to_owned();
            let all = db.run(|tx| items.page(tx, &owner, None, 100)).await.unwrap();
            assert_eq!(all.entries, Vec::from_iter((0..len).map(|n| (2 * n, item(n)))));
            assert_eq!(db.run(|tx| items.len(tx, &owner)).await, Ok(len));
        }
        assert_eq!(db.run(|tx| lines.push(tx, &7, line("fourth"))).await, Ok(4));
        until_pages::<Item>(&storage, 5).await;
        until_pages::<Line>(&storage, 1).await;
    });
}

/// The root of the map has format 2, or offsets beyond its data.
#[test]
fn later_format_and_damage_are_reported() {
    paused(async {
        for page in ["0802", "080122020105"] {
            let db = alone(&storage_with(&format!("20 616e6e00010000000000000000 {page}")).await, 2);
            let items: Items = db.ordered_map().unwrap();
            let error = db.run(|tx| items.insert(tx, &ann(), &1, item(1))).await.unwrap_err();
            assert!(error.to_string().contains("malformed, or has the format of a later release"), "{error}");
        }
    });
}
