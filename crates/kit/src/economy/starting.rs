//! Gives each new player the same goods. Players who have signed up earlier get nothing.

use std::sync::Arc;

use linkstead::prelude::*;
use tokio::time::Instant;

use super::Ledger;
use crate::common::error::{ensure, misconfigured};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{ActionCounter, Services, handle};
use crate::common::throttle::LogLimit;
use crate::hooks::Action;
use crate::messages::Goods;

const SOURCE: &str = "starting_goods";
/// Each is an entry in the transaction of a sign-up.
const GOODS_MAX: usize = 32;

/// One of the arguments of [`Kit::starting_goods`].
pub(crate) struct StartingAsset(pub Goods);

impl Kit {
    /// Gives each new player up to 32 assets from the source `starting_goods`, in the transaction of the sign-up and
    /// before the game's hook. It needs the [economy](Self::economy), unless there are none.
    ///
    /// Goods that the catalog cannot give fail the start and refuse a publication. A sign-up skips them.
    pub fn starting_goods(self, goods: impl IntoIterator<Item = Goods>) -> Self {
        goods.into_iter().fold(self, |kit, goods| kit.declare(StartingAsset(goods)).part::<StartingGoods>())
    }
}

#[derive(Clone)]
struct StartingGoods {
    ledger: Ledger,
    goods: Vec<Goods>,
    log: Arc<LogLimit>,
}

handle!(StartingGoods);

impl Part for StartingGoods {
    const NAME: &str = "starting_goods";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(StartingGoodsCheck::open);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[];
    /// The part `economy` has the goods.
    const PLAYER_DATA: Option<Erasure<Self>> = None;
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn ActionCounter>(it);
}

impl StartingGoods {
    fn open(setup: &Setup) -> Result<Self> {
        let ledger = Ledger::open(setup)?;
        let goods: Vec<_> =
            ledger.common.registry.declared::<StartingAsset>().map(|it| it.0.clone()).collect();
        ensure(
            goods.len() <= GOODS_MAX,
            misconfigured("kit", format!("list at most {GOODS_MAX} starting goods")),
        )?;
        Ok(Self { ledger, goods, log: Arc::default() })
    }

    /// Returns the reason why no player could receive these goods. It writes nothing.
    fn problem(&self, tx: &mut DbTx, Goods { asset, amount, .. }: &Goods) -> Result<Option<String>> {
        let savepoint = tx.savepoint();
        let checked = self.ledger.check_new(tx, asset, *amount);
        tx.rollback(savepoint);

        match checked {
            Err(Error::Game { text, .. }) => Ok(Some(format!(
                "the starting goods cannot have {amount} of {asset:.64?}: {text}; correct them or the catalog"
            ))),
            checked => checked.map(|()| None),
        }
    }

    async fn problems(self) -> Result<Vec<String>> {
        let found = self.ledger.common.db.transact(|tx| tx.each(&self.goods, |tx, it| self.problem(tx, it)));
        Ok(found.await?.into_iter().flatten().collect())
    }

    fn check_at_start(&self, tx: &mut DbTx, goods: &Goods) -> Result<()> {
        let Some(problem) = self.problem(tx, goods)? else { return Ok(()) };

        // A rollback can delete an asset, and published data must not prevent a restart.
        let is_deleted =
            self.ledger.has_accepted(tx, &goods.asset)? && self.ledger.kind_of(tx, &goods.asset)?.is_none();
        let hint =
            "If it is a new row, publish the tables before this restart, or set game.data.publish_at_start";
        ensure(is_deleted, misconfigured("kit", format!("{problem}. {hint}")))?;
        tracing::warn!("{problem}");
        Ok(())
    }

    fn grant(&self, tx: &mut DbTx, player: &Account, goods: &Goods) -> Result<()> {
        let text = match self.ledger.grant(tx, SOURCE, player, goods.clone()) {
            Err(Error::Game { text, .. }) => text,
            granted => return granted.map(drop),
        };

        let log = self.log.clone();
        tx.on_commit(move || {
            if let Some(skipped) = log.count(Instant::now()) {
                tracing::warn!(skipped, "failed to grant starting goods: {text}; the sign-up skips them");
            }
        });
        Ok(())
    }
}

impl ActionCounter for StartingGoods {
    fn count_action(&self, tx: &mut DbTx, player: &Account, action: Action<'_>) -> Result<()> {
        if action != Action::SignUp {
            return Ok(());
        }
        tx.each(&self.goods, |tx, goods| self.grant(tx, player, goods)).map(drop)
    }
}

struct StartingGoodsCheck {
    starting: StartingGoods,
    _publications: Box<dyn Send + Sync>,
}

impl StartingGoodsCheck {
    fn open(setup: &Setup) -> Result<Self> {
        let starting = StartingGoods::open(setup)?;
        let _publications = setup.check_publications({
            let starting = starting.clone();
            move || starting.clone().problems()
        })?;
        Ok(Self { starting, _publications })
    }
}

#[module(id = 11276, name = "StartingGoodsCheck", movable)]
impl StartingGoodsCheck {
    #[on_start]
    async fn check(&self, _cx: &Cx) -> Result<()> {
        let starting = &self.starting;
        for goods in &starting.goods {
            starting.ledger.common.db.transact(|tx| starting.check_at_start(tx, goods)).await?;
        }
        Ok(())
    }
}
