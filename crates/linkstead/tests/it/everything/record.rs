//! Every option of a record.

use linkstead::identifiers::{Account, Role};
use linkstead::transactions::{Durability, Key, Record, Shape, TableId};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "score", id = 101, key = u64)]
pub struct Score {
    #[prost(uint64, tag = "1")]
    pub best: u64,
}

#[derive(Clone, PartialEq, prost::Message, linkstead::transactions::Record)]
#[record(durability = "sync", key = (Account, [u8; 4], Vec<u8>, Role), id = 0x7fff_ffff, table = "bags_2",)]
pub struct Bag {}

#[derive(Clone, Copy, PartialEq, prost::Message, Record)]
#[record(table = "seen", id = 1, key = String, durability = "memory")]
pub struct Seen {}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "tree", id = 2, key = u8, was = "bush, shrub")]
pub struct Tree {
    #[prost(message, optional, boxed, tag = "1")]
    #[record(was = "trunk")]
    pub left: Option<Box<Tree>>,
    #[prost(map = "string, message", tag = "2")]
    pub leaves: std::collections::HashMap<String, Leaf>,
    #[prost(oneof = "Fruit", tags = "3, 4")]
    pub fruit: Option<Fruit>,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub struct Leaf {}

#[derive(Clone, PartialEq, prost::Oneof, Shape)]
pub enum Fruit {
    #[prost(uint32, tag = "3")]
    Apples(u32),
    #[prost(message, tag = "4")]
    Other(Leaf),
}

fn is<R: Record>(table: &str, id: u32, durability: Durability) {
    assert_eq!((R::TABLE, R::ID, R::DURABILITY), (table, TableId(id), durability));
}

#[test]
fn record_accepts_every_option() {
    is::<Score>("score", 101, Durability::Sync);
    is::<Bag>("bags_2", 0x7fff_ffff, Durability::Sync);
    is::<Seen>("seen", 1, Durability::Memory);
    is::<Tree>("tree", 2, Durability::Sync);
    assert_eq!(Tree::WAS, ["bush", "shrub"]);
    let mut key = Vec::new();
    <Score as Record>::Key::encode(&1, &mut key);
    assert_eq!(key, [0, 0, 0, 0, 0, 0, 0, 1]);
}
