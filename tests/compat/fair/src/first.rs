//! The game's first version. It only stores stalls, so that the second adds its indexes to an existing table.

use linkstead::prelude::*;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "stall", id = 1, key = u64, durability = "sync")]
pub struct Stall {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint64, tag = "2")]
    pub rent: u64,
}

pub struct Builders(Table<u64, Stall>);

#[module(id = 1)]
impl Builders {
    #[handler]
    async fn build(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        for (id, name, rent) in [(1, "Émile", 3), (2, "茶馆", 1), (3, "Bakery", 2)] {
            self.0.put(tx, &id, Stall { name: name.to_owned(), rent })?;
        }
        Ok(())
    }
}

pub fn provider() -> Builder {
    linkstead::provider("fair").module(|setup| setup.table().map(Builders))
}
