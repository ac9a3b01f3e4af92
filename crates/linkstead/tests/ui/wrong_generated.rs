//! Generated messages without a shape or a table, and invalid uses of `impl_record!`.
use linkstead::prelude::*;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Purse {}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub struct Bag {}

impl_record!(Purse, table = "purse", id = 1, key = u64);
impl_record!(table = "bag", id = 2, key = u64);
impl_record!(Bag, table = "bag", id = 0);

fn open(setup: &Setup) {
    setup.table::<u64, Bag>();
}

fn main() {}
