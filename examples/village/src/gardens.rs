//! The gardens' side in the records: the price of sowing, and views of the summaries. `rules.rs` has the plots.

use linkstead::arena::Hooks;
use linkstead::prelude::*;
use linkstead::transactions::Records;
use linkstead_kit::economy::Ledger;
use linkstead_kit::messages::Goods;
use linkstead_kit::profiles::Profiles;

use crate::messages::input::Action;
use crate::messages::{Area, Garden, RipeGarden, RipeGardens};
use crate::rules::{Foul, garden_of};
use crate::world::{BERRIES, Travels};

pub const SEEDS: &str = "seeds";
pub const PUMPKINS: &str = "pumpkins";
/// A new player gets these, and then one with each berry.
pub const FIRST_SEEDS: u64 = 3;
const LISTED_MAX: usize = 10;

impl_record!(Garden, table = "gardens", id = 2, key = String, index(by_ripe: ripe as u32));

#[derive(Clone, Open)]
pub struct Gardens {
    summaries: Table<String, Garden>,
    ledger: Ledger,
    profiles: Profiles,
}

/// Neither view wakes a garden.
#[module(id = 3, choice = "hash_account", movable)]
impl Gardens {
    /// The crops in the caller's garden.
    #[view]
    fn own(&self, tx: &mut DbTx, player: &Subscriber, _request: ()) -> Result<Garden> {
        self.summary(tx, player.account())
    }

    /// The gardens with the most ripe pumpkins.
    #[view]
    fn ripe(&self, tx: &mut DbTx, _request: ()) -> Result<RipeGardens> {
        let page = self.summaries.query(Garden::BY_RIPE).reverse().live_page(tx, LISTED_MAX)?;
        let ripe = page.records.iter().filter(|(_, garden)| garden.ripe > 0);
        let gardens = tx.each(ripe, |tx, (zone, garden)| -> Result<_> {
            let owner =
                self.profiles.get(tx, &Account::new(zone.strip_prefix("garden:").unwrap_or(zone))?)?;
            Ok(owner.map(|owner| RipeGarden { name: owner.name, ripe: garden.ripe }))
        })?;
        Ok(RipeGardens { gardens: gardens.into_iter().flatten().collect() })
    }
}

impl Gardens {
    pub fn add_to(&self, hooks: Hooks<Area>) -> Hooks<Area> {
        let [till, refunds] = std::array::from_fn(|_| self.ledger.clone());
        let seed = || Goods::new(SEEDS, 1);
        hooks.summaries(self.summaries.clone()).price(
            |input| matches!(input.action, Some(Action::Sow(_))),
            move |tx, it| till.spend(tx, &it.account, "garden", seed()).map(drop).map_err(|_| Foul::NoSeed),
            move |tx, it, ()| refunds.grant(tx, "garden", &it.account, seed()),
        )
    }

    pub fn summary(&self, tx: &mut DbTx, owner: &Account) -> Result<Garden> {
        Ok(*self.summaries.get(tx, &garden_of(owner.as_str()))?.unwrap_or_default())
    }

    /// Each seed that was ever given out is still held, grows in some garden, or has become a pumpkin.
    pub async fn audit(&self, records: Records) -> Result<()> {
        let gardens = records.all::<Garden>().await?;
        let mut found: u64 = gardens.iter().map(|(_, it)| u64::from(it.growing + it.ripe)).sum();
        let mut given = 0;
        for (account, _) in records.all::<Travels>().await? {
            let balance =
                async |asset| records.db().transact(|tx| self.ledger.balance_of(tx, &account, asset)).await;
            given += FIRST_SEEDS + balance(BERRIES).await?;
            found += balance(SEEDS).await? + balance(PUMPKINS).await?;
        }

        records
            .check(found == given, format!("{given} seeds have become {found} seeds, crops and pumpkins"))?;
        let unripe = gardens.iter().find(|(_, garden)| garden.growing > 0);
        records.check(unripe.is_none(), format!("the crops of {unripe:?} do not ripen"))
    }
}
