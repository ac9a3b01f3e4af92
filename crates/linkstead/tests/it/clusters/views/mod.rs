//! Live views, and the game of their tests.

mod authorization;
mod faults;
mod flow;
mod indexes;
#[cfg(feature = "data")]
mod time;
mod values;

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player};
use parking_lot::Mutex;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "wallet", id = 1, key = String)]
struct Wallet {
    #[prost(int64, tag = "1")]
    coins: i64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "board", id = 2, key = u64, durability = "grouped")]
struct Board {
    #[prost(string, repeated, tag = "1")]
    lines: Vec<String>,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "scratch", id = 3, key = u64, durability = "memory")]
struct Scratch {}

#[derive(Clone, PartialEq, prost::Message)]
struct Pair {
    #[prost(int64, tag = "1")]
    left: i64,
    #[prost(int64, tag = "2")]
    right: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
enum Refusal {
    /// The player is not a member.
    NotMember = 1,
}

/// The key of the board that lists the members.
const MEMBERS: u64 = 0;

/// How often the game's functions have returned a result, on all providers.
#[derive(Clone, Default)]
struct Runs(Arc<Mutex<BTreeMap<&'static str, usize>>>);

impl Runs {
    fn count(&self, name: &'static str) {
        *self.0.lock().entry(name).or_default() += 1;
    }

    fn of(&self, name: &str) -> usize {
        self.0.lock().get(name).copied().unwrap_or(0)
    }
}

struct Town {
    wallets: Table<String, Wallet>,
    boards: Table<u64, Board>,
    scratch: Table<u64, Scratch>,
    runs: Runs,
}

#[module(id = 40, choice = "hash_account", movable, errors(Refusal))]
impl Town {
    #[view]
    fn wallet(&self, tx: &mut DbTx, subscriber: &Subscriber, _: ()) -> Result<i64> {
        self.coins(tx, subscriber.account().as_str())
    }

    #[view]
    fn role(&self, _tx: &mut DbTx, subscriber: &Subscriber, _: ()) -> Result<u64> {
        Ok(subscriber.role().map_or(0, |role| role.0))
    }

    #[view]
    fn pair(&self, tx: &mut DbTx, _: ()) -> Result<Pair> {
        Ok(Pair { left: self.coins(tx, "left")?, right: self.coins(tx, "right")? })
    }

    #[view]
    fn board(&self, tx: &mut DbTx, id: u64) -> Result<Board> {
        let board = self.boards.get(tx, &id)?.as_deref().cloned().unwrap_or_default();
        self.runs.count("board");
        Ok(board)
    }

    #[view(authorize = is_member)]
    fn secret(&self, tx: &mut DbTx, id: u64) -> Result<Board> {
        self.board(tx, id)
    }

    #[view(authorize = is_member)]
    fn own_secret(&self, tx: &mut DbTx, _subscriber: &Subscriber, id: u64) -> Result<Board> {
        self.board(tx, id)
    }

    /// Breaks the rule of views that its argument names.
    #[view]
    fn faulty(&self, tx: &mut DbTx, fault: String) -> Result<()> {
        match fault.as_str() {
            "memory" => drop(self.scratch.get(tx, &1)?),
            "write" => self.wallets.get_or_default(tx, &"left".to_owned())?.coins = 5,
            "key" => drop(self.wallets.get(tx, &"x".repeat(2_000))?),
            _ => panic!("the view is faulty"),
        }
        Ok(())
    }

    /// Moves a coin from the left wallet to the right one.
    #[handler]
    async fn shift(&self, tx: &mut Tx, _: ()) -> Result<()> {
        let (left, right) = self.wallets.get_pair_or_default(tx, &"left".to_owned(), &"right".to_owned())?;
        left.coins -= 1;
        right.coins += 1;
        Ok(())
    }

    #[handler]
    async fn pay(&self, tx: &mut Tx, account: String) -> Result<()> {
        self.wallets.get_or_default(tx, &account)?.coins += 1;
        Ok(())
    }

    #[handler]
    async fn enter(&self, tx: &mut Tx, role: u64) -> Result<()> {
        tx.set_role(Some(Role(role)));
        Ok(())
    }

    fn is_member(&self, tx: &mut DbTx, subscriber: &Subscriber, _id: &u64) -> Result<()> {
        let members = self.boards.get(tx, &MEMBERS)?;
        self.runs.count("is_member");
        let is_member =
            members.is_some_and(|members| members.lines.contains(&subscriber.account().to_string()));
        if is_member { Ok(()) } else { Err(Refusal::NotMember.into()) }
    }

    fn coins(&self, tx: &mut DbTx, account: &str) -> Result<i64> {
        Ok(self.wallets.get(tx, &account.to_owned())?.map_or(0, |wallet| wallet.coins))
    }
}

fn game(runs: Runs) -> Builder {
    linkstead::provider("town").module(move |setup| {
        Ok(Town { wallets: setup.table()?, boards: setup.table()?, scratch: setup.table()?, runs })
    })
}

async fn start(providers: usize) -> testing::Result<(Cluster, Runs)> {
    let runs = Runs::default();
    let counted = runs.clone();
    Ok((Cluster::builder(move || game(counted.clone())).providers(providers).start().await?, runs))
}

/// Logs in a player whose account belongs to this provider.
async fn player_at(cluster: &Cluster, provider: usize, name: &str) -> testing::Result<Player> {
    for number in 0..100 {
        let player = cluster.player(&format!("{name}-{number}")).await?;
        player.request(Town::ROLE, ()).await?;
        if cluster.provider_of(&player) == Some(provider) {
            return Ok(player);
        }
    }
    Err(testing::Failure::new("no account belongs to the provider"))
}

fn board(lines: &[&str]) -> Board {
    Board { lines: lines.iter().map(ToString::to_string).collect() }
}
