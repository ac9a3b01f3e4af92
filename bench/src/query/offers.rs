//! The game's offers, in a version without an index, one with it, and one with a migration. A second table of the
//! same records never has an index.

use client::Client;
use futures_util::future::try_join_all;
use linkstead::prelude::*;

/// Records per request, when they are created and when they are added up.
const BATCH: u32 = 1_000;
const ITEMS: u32 = 100;

/// The fields of an offer that change.
struct Fields<'a> {
    price: &'a mut u64,
    writes: &'a mut u64,
    migrations: &'a mut u32,
}

trait Offer: Record<Key = u32> {
    fn new(key: u32) -> Self;
    fn fields(&mut self) -> Fields<'_>;
}

macro_rules! offer {
    ($name:ident, $($argument:tt)*) => {
        #[derive(Clone, PartialEq, prost::Message, Record)]
        #[record(key = u32, durability = "sync", $($argument)*)]
        struct $name {
            #[prost(uint32, tag = "1")]
            item: u32,
            #[prost(uint64, tag = "2")]
            price: u64,
            #[prost(uint64, tag = "3")]
            writes: u64,
            #[prost(uint32, tag = "4")]
            migrations: u32,
        }

        impl Offer for $name {
            fn new(key: u32) -> Self {
                Self { item: key % ITEMS, price: base::hash::mix(key.into()) % 1_000_000, ..Self::default() }
            }

            fn fields(&mut self) -> Fields<'_> {
                Fields { price: &mut self.price, writes: &mut self.writes, migrations: &mut self.migrations }
            }
        }
    };
}

offer!(Plain, table = "offer", id = 2);
offer!(Indexed, table = "offer", id = 2, index(by_price: item, price));
offer!(Baseline, table = "baseline_offer", id = 3);

/// The records `first..end`.
#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Keys {
    #[prost(bool, tag = "1")]
    pub is_baseline: bool,
    #[prost(uint32, tag = "2")]
    pub first: u32,
    #[prost(uint32, tag = "3")]
    pub end: u32,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Write {
    #[prost(bool, tag = "1")]
    pub is_baseline: bool,
    #[prost(uint32, tag = "2")]
    pub key: u32,
    /// The new value of the indexed field.
    #[prost(uint64, optional, tag = "3")]
    pub price: Option<u64>,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Totals {
    #[prost(uint64, tag = "1")]
    pub writes: u64,
    /// The records that were migrated exactly once.
    #[prost(uint32, tag = "2")]
    pub migrated_once: u32,
}

/// A table of offers of any version.
trait Stock: Send + Sync {
    fn create(&self, tx: &mut DbTx, keys: &[u32]) -> Result<()>;
    fn write(&self, tx: &mut DbTx, write: Write) -> Result<()>;
    fn totals(&self, tx: &mut DbTx, keys: &[u32]) -> Result<Totals>;
}

impl<V: Offer> Stock for Table<u32, V> {
    fn create(&self, tx: &mut DbTx, keys: &[u32]) -> Result<()> {
        self.prefetch_mut(tx, keys)?;
        Ok(keys.iter().try_for_each(|key| self.put(tx, key, V::new(*key)))?)
    }

    fn write(&self, tx: &mut DbTx, write: Write) -> Result<()> {
        let offer = self.get_mut(tx, &write.key)?.ok_or_else(|| Error::code(1, "no such offer"))?.fields();
        *offer.writes += 1;
        *offer.price = write.price.unwrap_or(*offer.price);
        Ok(())
    }

    fn totals(&self, tx: &mut DbTx, keys: &[u32]) -> Result<Totals> {
        self.prefetch(tx, keys)?;
        let mut totals = Totals::default();
        for key in keys {
            let mut offer = self.get(tx, key)?.map(|offer| V::clone(&offer)).unwrap_or_default();
            totals.writes += *offer.fields().writes;
            totals.migrated_once += u32::from(*offer.fields().migrations == 1);
        }
        Ok(totals)
    }
}

pub struct Offers {
    offers: Box<dyn Stock>,
    baseline: Table<u32, Baseline>,
}

#[module(id = 932, choice = "hash_account")]
impl Offers {
    #[handler]
    async fn create(&self, tx: &mut Tx, keys: Keys) -> Result<()> {
        self.stock(keys.is_baseline).create(tx, &Vec::from_iter(keys.first..keys.end))
    }

    #[handler]
    async fn write(&self, tx: &mut Tx, write: Write) -> Result<()> {
        self.stock(write.is_baseline).write(tx, write)
    }

    #[handler]
    async fn totals(&self, tx: &mut Tx, keys: Keys) -> Result<Totals> {
        self.stock(keys.is_baseline).totals(tx, &Vec::from_iter(keys.first..keys.end))
    }
}

impl Offers {
    pub fn plain(setup: &Setup) -> Result<Self> {
        Ok(Self { offers: Box::new(setup.table::<_, Plain>()?), baseline: setup.table()? })
    }

    pub fn indexed(setup: &Setup) -> Result<Self> {
        Ok(Self { offers: Box::new(setup.table::<_, Indexed>()?), baseline: setup.table()? })
    }

    pub fn migrating(setup: &Setup) -> Result<Self> {
        setup.migration(&setup.table::<_, Plain>()?, 1, |_, _, offer| {
            offer.migrations += 1;
            Ok(())
        })?;
        Self::plain(setup)
    }

    fn stock(&self, is_baseline: bool) -> &dyn Stock {
        if is_baseline { &self.baseline } else { &*self.offers }
    }
}

fn batches(count: u32, is_baseline: bool) -> impl Iterator<Item = Keys> {
    (0..count).step_by(BATCH as usize).map(move |first| Keys {
        is_baseline,
        first,
        end: count.min(first + BATCH),
    })
}

/// Creates the records `0..count`. The clients take turns by batch.
pub async fn create(clients: &[Client], count: u32, is_baseline: bool) -> anyhow::Result<()> {
    let creating = clients.iter().enumerate().map(async |(position, client)| {
        for keys in batches(count, is_baseline).skip(position).step_by(clients.len()) {
            client.request(Offers::CREATE, keys).await?;
        }
        anyhow::Ok(())
    });
    try_join_all(creating).await.map(drop).map_err(|error| error.context("failed to create the offers"))
}

pub async fn totals(client: &Client, count: u32) -> anyhow::Result<Totals> {
    let mut totals = Totals::default();
    for keys in batches(count, false) {
        let part = client.request(Offers::TOTALS, keys).await?;
        totals.writes += part.writes;
        totals.migrated_once += part.migrated_once;
    }
    Ok(totals)
}
