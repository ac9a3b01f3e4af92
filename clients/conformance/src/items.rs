//! The game's data table.

use linkstead::data::{Row, Schema};

/// The table of a game that runs without a scenario.
pub(crate) const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/design");

#[derive(Row)]
#[row(table = "items")]
pub struct Item {
    #[row(key, client)]
    pub id: u64,
    #[row(client)]
    pub name: String,
    #[row(client)]
    pub levels: Vec<i32>,
}

impl Item {
    /// Formats the word that the driver command `rows` prints.
    pub fn word(&self) -> String {
        let levels: Vec<_> = self.levels.iter().map(ToString::to_string).collect();
        format!("{}:{}:{}", self.id, crate::hex::encode(&self.name), levels.join(","))
    }
}

pub(crate) fn schema() -> Schema {
    Schema::new().table::<Item>()
}
