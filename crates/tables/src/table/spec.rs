//! The description of a table that is being opened, from a record's constants or from a [`RawSchema`].

use crate::cell::Meta;
use crate::privacy::Rules;
use crate::raw_record::RawSchema;
use crate::record::Record;
use crate::schema::TableShape;
use crate::schema::declarations::Declared;

pub(crate) struct Spec {
    pub meta: Meta,
    pub shape: TableShape,
    pub declared: Declared,
    pub write_back: bool,
    pub rules: Rules,
}

impl Spec {
    pub fn of<V: Record>() -> Self {
        Self {
            meta: Meta { id: V::ID, name: V::TABLE, durability: V::DURABILITY, history: V::HISTORY },
            shape: TableShape::of::<V>(),
            declared: Declared { indexes: V::INDEXES, removed: V::REMOVED_INDEXES, ..Declared::default() },
            write_back: V::WRITE_BACK,
            rules: Rules::of::<V>(),
        }
    }

    pub fn of_raw(schema: &RawSchema) -> Self {
        let RawSchema { name, id, durability, history, .. } = *schema;
        Self {
            meta: Meta { id, name, durability, history },
            shape: schema.shape(),
            declared: schema.declared(),
            write_back: false,
            rules: schema.rules,
        }
    }
}
