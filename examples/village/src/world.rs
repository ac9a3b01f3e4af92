//! The provider, and the transactions around the zones. Each hook commits exactly once.

use linkstead::arena::{Crossing, CrossingCause, Delivery, Hooks, Refusal, Zones};
use linkstead::prelude::*;
use linkstead::serde_json::{Value, json};
use linkstead::transactions::Records;
use linkstead_kit::economy::{FixedCatalog, Holder, Ledger};
use linkstead_kit::messages::Goods;
use linkstead_kit::profiles::Profiles;
use linkstead_kit::{Kit, KitError};

use crate::gardens::{FIRST_SEEDS, Gardens, PUMPKINS, SEEDS};
use crate::messages::{Area, Garden, Harvest, VisitHouse};
use crate::rules::{garden_of, house_of};
use crate::{bots, web};

pub const BERRIES: &str = "berries";

/// Builds a provider. Several providers need a shared database and a global cache.
pub fn provider() -> Builder {
    let catalog = || FixedCatalog::default().countable(BERRIES).countable(SEEDS).countable(PUMPKINS);
    let kit = Kit::new().accounts().economy(move |_| Ok(catalog()));
    linkstead::provider("village")
        .descriptors(include_bytes!(concat!(env!("OUT_DIR"), "/village.bin")))
        .settings::<web::Settings>("game.web")
        .with(kit.without_trades().hooks(World::open))
        .zones::<Area>(hooks)
        .module(World::open)
        .module(Gardens::open)
        .bots(|| bots::Wanderer)
        .http(web::routes)
}

fn hooks(setup: &Setup) -> Result<Hooks<Area>> {
    let gardens = Gardens::open(setup)?;
    let hooks = gardens.add_to(Hooks::new());
    setup.invariant("each seed is held, growing or harvested", async move |records| {
        gardens.audit(records).await
    });

    let world = World::open(setup)?;
    let [entry, exit, harvest] = std::array::from_fn(|_| world.clone());
    setup.invariant("payloads are intact and berries are paid once", async move |records| {
        world.audit(records).await
    });

    Ok(hooks
        .on_enter(move |tx, player: &mut Crossing<Area>| entry.admit(tx, player))
        .on_leave(move |tx, player: &mut Crossing<Area>| exit.count_visit(tx, player))
        .on_event(move |tx, it: Delivery<Area>| harvest.pay(tx, &it.event)))
}

/// A player's finished visits. The rules count them in the payload too, so a lost or stale payload shows.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "travels", id = 1, key = Account)]
pub struct Travels {
    #[prost(uint32, tag = "1")]
    pub visits: u32,
    #[prost(bool, tag = "2")]
    pub has_first_seeds: bool,
}

#[derive(Clone, Open)]
pub struct World {
    zones: Zones<Area>,
    ledger: Ledger,
    profiles: Profiles,
    travels: Table<Account, Travels>,
    gardens: Gardens,
}

#[module(id = 1, choice = "hash_account", movable, errors(Refusal))]
impl World {
    /// Sends the caller to a player's house or garden. All are open, also while their owners are away.
    #[handler]
    async fn visit(&self, tx: &mut Tx, request: VisitHouse) -> Result<()> {
        let guest = tx.account().clone();
        let owner = self.profiles.find(tx, &request.name)?.ok_or(KitError::NoSuchPlayer)?;
        let zone = if request.to_garden { garden_of(&owner.account) } else { house_of(&owner.account) };
        self.zones.send(tx, &[guest.as_str()], &zone)?;
        Ok(())
    }
}

impl World {
    /// Refuses the house and the garden of an erased player, passes the display name to the rules, and gives the first seeds.
    fn admit(&self, tx: &mut DbTx, player: &mut Crossing<Area>) -> Result<()> {
        if let Some((_, owner)) = player.to.split_once(':') {
            self.profiles.get(tx, &Account::new(owner)?)?.ok_or(KitError::NoSuchPlayer)?;
        }

        let account = player.account()?;
        player.payload.name = self.profiles.get(tx, &account)?.ok_or(KitError::NoSuchPlayer)?.name;

        if !self.travels.get(tx, &account)?.unwrap_or_default().has_first_seeds {
            self.travels.get_or_default(tx, &account)?.has_first_seeds = true;
            self.ledger.grant(tx, "welcome", &account, Goods::new(SEEDS, FIRST_SEEDS))?;
        }
        Ok(())
    }

    fn count_visit(&self, tx: &mut DbTx, player: &Crossing<Area>) -> Result<()> {
        let account = player.account()?;
        if player.cause != CrossingCause::Refused && self.profiles.get(tx, &account)?.is_some() {
            self.travels.get_or_default(tx, &account)?.visits += 1;
        }
        Ok(())
    }

    fn pay(&self, tx: &mut DbTx, harvest: &Harvest) -> Result<()> {
        // An error would leave the event to an operator, who cannot help an erased player.
        let account = Account::new(&harvest.account)?;
        if self.profiles.get(tx, &account)?.is_none() {
            return Ok(());
        }

        let assets: &[&str] = if harvest.is_pumpkin { &[PUMPKINS] } else { &[BERRIES, SEEDS] };
        for asset in assets {
            self.ledger.grant(tx, "field", &account, Goods::new(asset, 1))?;
        }
        Ok(())
    }

    /// Compares the rules' counts with those of the hooks, after the bots of a simulation have logged out.
    async fn audit(&self, records: Records) -> Result<()> {
        for (account, travels) in records.all::<Travels>().await? {
            let holder = Holder::player(&account);
            let paid = records.db().transact(|tx| self.ledger.balance(tx, &holder, BERRIES)).await?;
            let place = records.db().run(|tx| self.zones.locate(tx, account.as_str())).await?;
            records.check(place.zone.is_none(), format!("{account} is still in {:?}", place.zone))?;

            let payload = place.payload;
            let agrees = payload.visits == travels.visits && u64::from(payload.berries) == paid;
            records
                .check(agrees, format!("{account} has {payload:?}, {travels:?} and {paid} paid berries"))?;
        }
        Ok(())
    }
}

impl linkstead_kit::Hooks for World {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let visits = self.travels.get(tx, account)?.unwrap_or_default().visits;
        let Garden { growing, ripe } = self.gardens.summary(tx, account)?;
        Ok(json!({ "visits": visits, "garden": { "growing": growing, "ripe": ripe } }))
    }

    /// The framework removes the payload, but cannot know which zones belong to the player.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.zones.reset(tx, &house_of(account.as_str()))?;
        self.zones.reset(tx, &garden_of(account.as_str()))?;
        self.travels.remove(tx, account)?;
        Ok(true)
    }
}
