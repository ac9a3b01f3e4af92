//! Loot tables with nested weights, guaranteed drops, draws without repeats and pity. A draw follows from a secret seed
//! and the number of the player's earlier draws, so one that does not commit has the same result next time.

mod part;
mod requests;
mod reward;
mod rolls;
mod rows;
mod support;
mod warnings;

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::code;
use linkstead::collections::OrderedMap;
use linkstead::data::{Data, Live, Schema};
use linkstead::prelude::*;
use serde_json::Value;

pub use self::requests::LootRequests;
use self::rolls::{History, Roller};
pub use self::rows::LootRow;
use self::rows::{EntryRow, Summary, WORK_MAX};
use crate::common::error::ensure;
use crate::common::rows::Window;
use crate::common::{Common, PlayerData, now_ms, paging, refresh_at};
use crate::hooks::Action;
use crate::messages::{BuyDraws, Drawn, Goods, LootOdds};
use crate::profiles::Profiles;
use crate::rewards::{Payout, Rewards};

const DRAWS_MAX: u32 = 100;
/// The key of the only [`Seed`].
const ONLY: u8 = 0;

/// The errors of the module `Loot`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum LootError {
    /// The loot table does not exist, or is not open to this player now.
    NoSuchTable = 1_126_601,
    /// The table has no price, so only the game draws from it.
    NotForSale = 1_126_602,
    /// The price or the odds differ from those in the request; fetch the odds again.
    OddsChanged = 1_126_603,
    /// The number of draws is 0, or too large for one request.
    InvalidCount = 1_126_604,
}

/// The framework shows no table with this prefix to operators.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_secret_loot_seed", id = 0xF100_00D1, key = u8, durability = "sync")]
struct Seed {
    #[prost(bytes = "vec", tag = "1")]
    bytes: Vec<u8>,
}

fn schema() -> Schema {
    Schema::new()
        .optional_table::<LootRow>()
        .optional_table::<EntryRow>()
        .warn_of_changes(warnings::changes)
        .warn_of_changes(reward::changes)
}

impl BuyDraws {
    /// Creates the request for draws at the price and the odds that the player has seen.
    pub fn new(table: &str, seen: &LootOdds, count: u32) -> Self {
        Self {
            request_id: 0,
            table: table.to_owned(),
            count,
            price: seen.price.clone(),
            revision: seen.revision,
        }
    }
}

/// Draws from loot tables, and pays the drops from the source `loot`. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::loot::Loot;
/// use linkstead_kit::messages::Goods;
///
/// fn defeat_dragon(loot: &Loot, tx: &mut DbTx, player: &Account) -> Result<Vec<Goods>> {
///     Ok(loot.draw(tx, player, "dragon", 1)?.drops)
/// }
/// ```
#[derive(Clone)]
pub struct Loot {
    common: Arc<Common>,
    profiles: Profiles,
    rewards: Rewards,
    data: Live<Data>,
    seed: Table<u8, Seed>,
    histories: OrderedMap<Account, String, History>,
}

impl Loot {
    /// Returns the handle. Fails without [`Kit::loot`](crate::Kit::loot).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "loot")?,
            profiles: Profiles::open(setup)?,
            rewards: Rewards::open(setup)?,
            data: setup.data()?,
            seed: setup.table()?,
            histories: setup.ordered_map()?,
        })
    }

    /// Returns a player's odds at a table that is open to them.
    pub fn odds(&self, tx: &mut DbTx, player: &Account, table: &str) -> Result<LootOdds> {
        let data = self.data.current(tx)?;
        let (table, summary) = find(&data, table)?;
        let window = self.require_open(tx, player, table)?;

        let roller = Roller { data: &data, histories: self.read_histories(tx, &data, player, table)? };
        Ok(LootOdds {
            chances: roller.chances(table),
            price: table.price.to_vec(),
            revision: summary.revision,
            until_ms: window.end_or_zero(),
        })
    }

    /// Sells draws, if the table still has the request's price and odds. The price goes to the sink `loot`.
    pub fn buy(&self, tx: &mut DbTx, player: &Account, request: &BuyDraws) -> Result<Drawn> {
        let data = self.data.current(tx)?;
        let (table, summary) = find(&data, &request.table)?;
        self.require_open(tx, player, table)?;
        ensure(!table.price.is_empty(), LootError::NotForSale)?;
        ensure(
            *table.price == request.price && summary.revision == request.revision,
            LootError::OddsChanged,
        )?;

        let times =
            |goods: &Goods| Goods::new(&goods.asset, goods.amount.saturating_mul(request.count.into()));
        let price: Vec<_> = table.price.iter().map(times).collect();
        self.draw_for(tx, player, &table.id, request.count, &price)
    }

    /// Makes up to 100 free draws, whatever the table's price, window and audience.
    pub fn draw(&self, tx: &mut DbTx, player: &Account, table: &str, count: u32) -> Result<Drawn> {
        self.draw_for(tx, player, table, count, &[])
    }

    /// Like [`draw`](Self::draw), at a total price that the game chooses.
    pub fn draw_for(
        &self,
        tx: &mut DbTx,
        player: &Account,
        table: &str,
        count: u32,
        price: &[Goods],
    ) -> Result<Drawn> {
        let data = self.data.current(tx)?;
        let (table, summary) = find(&data, table)?;
        let is_valid = (1..=DRAWS_MAX).contains(&count) && u64::from(count) * summary.work <= WORK_MAX;
        ensure(is_valid, LootError::InvalidCount)?;

        let fetched = self.histories.prefetch_owners_mut(tx, std::slice::from_ref(player));
        let secret = self.secret(tx, player)?;
        fetched?;

        let before = self.read_histories(tx, &data, player, table)?;
        let mut roller = Roller { data: &data, histories: before.clone() };
        let mut drops = Vec::new();
        (0..count).for_each(|_| roller.draw(table, &secret, &mut drops));
        self.check_drops(tx, &drops)?;

        // A game that handles the error must not commit the draw's number, which would skip a bad result.
        tx.nested(|tx| {
            let changed =
                roller.histories.into_iter().filter(|(id, it)| before.get(id).is_some_and(|old| old != it));
            tx.each(changed, |tx, (id, history)| self.histories.insert(tx, player, &id.to_owned(), history))?;

            let payout = Payout { origin: "loot", reference: &table.id, price, goods: &merged(&drops) };
            let paid = self.rewards.pay_out(tx, player, payout)?;
            self.common.action(tx, player, Action::Draw { table: &table.id, count })?;
            Ok(Drawn { drops, paid: Some(paid) })
        })
    }

    fn require_open(&self, tx: &mut DbTx, player: &Account, table: &LootRow) -> Result<Window> {
        let window = table.window();
        let now = now_ms(tx);
        refresh_at(tx, window.part_at(now).end);

        let audience = table.audience.as_deref().unwrap_or_default();
        ensure(
            window.contains(now) && self.common.is_in_audience(tx, player, audience)?,
            LootError::NoSuchTable,
        )?;
        Ok(window)
    }

    fn read_histories<'a>(
        &self,
        tx: &mut DbTx,
        data: &'a Data,
        player: &Account,
        table: &'a LootRow,
    ) -> Result<BTreeMap<&'a str, History>> {
        let mut tables = BTreeMap::from([(&table.id, table)]);
        table.find_remembering(data, &mut tables);

        let read = tx.each(tables, |tx, (id, table)| {
            let history = self.histories.get(tx, player, id);
            history.map(|history| (id.as_str(), history.unwrap_or_default().prepared(table)))
        });
        Ok(read?.into_iter().collect())
    }

    /// With the profile's time, an account that returns after its erasure does not repeat the draws that it knows.
    fn secret(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<u8>> {
        let created_ms = self.profiles.require(tx, player)?.created_ms;
        let seed = self.seed.get(tx, &ONLY)?;
        let seed =
            seed.ok_or_else(|| Error::framework(&code::WARMING, "the loot seed is not committed yet"))?;
        Ok([&seed.bytes[..], &created_ms.to_be_bytes(), player.as_str().as_bytes()].concat())
    }

    fn create_seed(&self, tx: &mut DbTx) -> Result<()> {
        if self.seed.contains(tx, &ONLY)? {
            return Ok(());
        }

        let bytes = (0..4).flat_map(|_| tx.random().number().to_be_bytes()).collect();
        Ok(self.seed.put(tx, &ONLY, Seed { bytes })?)
    }
}

fn find<'a>(data: &'a Data, id: &str) -> Result<(&'a LootRow, &'a Summary)> {
    let found = data.get::<LootRow, _>(id).and_then(|table| Some((table, Summary::of(data, table)?)));
    found.ok_or_else(|| Error::detailed(&LootError::NoSuchTable, format_args!("{id:.64}")))
}

/// Adds up the drops of each asset, so that the entry has fewer moves.
fn merged(drops: &[Goods]) -> Vec<Goods> {
    let mut amounts = BTreeMap::<&str, u64>::new();
    for goods in drops {
        *amounts.entry(&goods.asset).or_default() += goods.amount;
    }
    amounts.into_iter().map(|(asset, amount)| Goods::new(asset, amount)).collect()
}

impl PlayerData for Loot {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        paging::export_map(tx, &self.histories, account)
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.histories.clear(tx, account)?;
        Ok(true)
    }
}
