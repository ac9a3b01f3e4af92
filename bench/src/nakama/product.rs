//! The operations that both servers offer. The workloads check their results.

use std::collections::HashMap;
use std::sync::Arc;

use anyhow::Result;
use parking_lot::Mutex;
use servers::Server;
use tokio::sync::oneshot;

/// The name of each product's database.
pub const DATABASE: &str = "game";
/// The leaderboard of opened packs.
pub const BOARD: &str = "packs";
/// The players on each side of one's own rank.
pub const NEIGHBOURS: u32 = 5;
pub const TOP: u32 = 10;
pub const MATCH_PLAYERS: usize = 4;

/// A running server with its database, and a client for it.
pub trait Product {
    /// The credentials that a device keeps between two logins.
    type Device: Default;
    type Player;
    /// A player's place in a relayed match.
    type Seat;

    /// Returns the subject of its rows.
    fn name(&self) -> &'static str;
    fn pids(&self) -> Result<Vec<u32>>;
    fn database(&self) -> &Server;
    /// Returns the records that it has read into its cache, if it has one.
    async fn loads(&self) -> Result<Option<f64>>;

    /// Returns once the player is online. The first login of a device creates its account.
    async fn log_in(&self, device: &Self::Device) -> Result<Self::Player>;
    async fn log_out(&self, player: Self::Player);
    fn account(player: &Self::Player) -> &str;

    /// Claims the coins of a new player.
    async fn claim_coins(&self, player: &Self::Player) -> Result<()>;
    /// Sends a friend request. Mutual requests create a friendship.
    async fn add_friend(&self, player: &Self::Player, other: &str) -> Result<()>;
    /// Returns the room's ID. Its lines go to `deliveries` from now on.
    async fn join_room(&self, player: &Self::Player, room: &str, deliveries: Deliveries) -> Result<String>;
    /// Puts the players into one relayed match. The messages that they get from each other go to `deliveries`.
    async fn start_match(&self, players: &[Self::Player], deliveries: &Deliveries)
    -> Result<Vec<Self::Seat>>;

    /// Returns the names of the goods.
    async fn buy_card(&self, player: &Self::Player) -> Result<Vec<String>>;
    /// Pays for three cards and scores a point. Returns their names.
    async fn open_pack(&self, player: &Self::Player) -> Result<Vec<String>>;
    /// Buys a card and scores a point, in JavaScript. Returns the card's name.
    async fn buy_in_script(&self, player: &Self::Player) -> Result<String>;
    async fn rename(&self, player: &Self::Player, name: &str) -> Result<()>;
    async fn send_line(&self, player: &Self::Player, room: &str, text: &str) -> Result<()>;
    /// Sends a message to all players of a match. Only Linkstead can store it first.
    async fn relay(
        &self,
        player: &Self::Player,
        seat: &Self::Seat,
        text: &str,
        is_durable: bool,
    ) -> Result<()>;

    /// Reads the player's own profile, and returns its account.
    async fn profile(&self, player: &Self::Player) -> Result<String>;
    /// These three return accounts.
    async fn friends(&self, player: &Self::Player) -> Result<Vec<String>>;
    async fn ranks_around(&self, player: &Self::Player) -> Result<Vec<String>>;
    async fn top_ranks(&self, player: &Self::Player) -> Result<Vec<String>>;
}

/// The chat lines and relayed messages that have yet to reach some of their readers, by their text.
#[derive(Clone, Default)]
pub struct Deliveries(Arc<Mutex<HashMap<String, Pending>>>);

struct Pending {
    readers: usize,
    delivered: oneshot::Sender<()>,
}

impl Deliveries {
    /// The result completes when this many readers have the line.
    pub fn expect(&self, text: &str, readers: usize) -> oneshot::Receiver<()> {
        let (delivered, delivery) = oneshot::channel();
        self.0.lock().insert(text.to_owned(), Pending { readers, delivered });
        delivery
    }

    pub fn note(&self, text: &str) {
        let mut lines = self.0.lock();
        let Some(line) = lines.get_mut(text) else { return };
        line.readers -= 1;

        if line.readers == 0
            && let Some(line) = lines.remove(text)
        {
            // The sender may have timed out.
            let _ = line.delivered.send(());
        }
    }
}
