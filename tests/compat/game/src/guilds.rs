//! A module that calls other providers through each kind of redirect.

use std::time::Duration;

use linkstead::{Answer, Answers, Cx, Method, Result, ServerId, Setup, Table, Tx, Way, module};

use crate::messages::{Number, Stock, Transfer};

pub struct Guilds {
    calls: GuildsCalls,
    stocks: Table<(u32, u8), Stock>,
}

impl Guilds {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self { calls: setup.redirect::<Self>(), stocks: setup.table()? })
    }
}

#[module(id = 8)]
impl Guilds {
    #[handler(once = 1)]
    async fn donate(&self, tx: &mut Tx, request: Transfer) -> Result<()> {
        self.calls.add(tx, 1, request.coins, request.to)
    }

    #[handler(route_by = 1)]
    async fn total(&self, cx: &Cx, _request: Number) -> Result<Number> {
        let one: Answer<u64> = self.calls.ping(cx, cx.server_id());
        let each: Answers<u64> = self.calls.count(cx);
        Ok(Number { value: one.await? + each.all().await?.into_iter().sum::<u64>() })
    }

    #[redirect_hash(groups = 16, version = 1, version_min = 0, timeout_ms = 2000)]
    async fn add(&self, tx: &mut Tx, guild: u32, wood: u64, #[default] _reason: String) -> Result<()> {
        self.stocks.get_or_default(tx, &(guild, 0))?.wood += wood;
        Ok(())
    }

    #[redirect_all(groups = 16)]
    async fn count(&self, tx: &mut Tx, partition: u32) -> Result<u64> {
        Ok(self.stocks.get(tx, &(partition, 0))?.map_or(0, |stock| stock.wood))
    }

    #[redirect_to_server]
    async fn ping(&self, cx: &Cx, _server: ServerId) -> Result<u64> {
        Ok(cx.online().len() as u64)
    }
}

/// A method described without the macros.
pub static RESET: Method = Method {
    id: 1,
    name: "Guilds.reset",
    way: Way::Hash { groups: 16, serial: true },
    version: 0,
    version_min: 0,
    timeout: Duration::from_secs(1),
    transaction: true,
    idempotent: false,
};

/// Describes how a method is routed.
pub fn routing(method: &Method) -> String {
    match method.way {
        Way::Hash { groups, serial } => format!("one of {groups} partitions, serial: {serial}"),
        Way::All { groups } => format!("all {groups} partitions"),
        Way::Server { or_other } => format!("one server, fallback: {or_other}"),
    }
}
