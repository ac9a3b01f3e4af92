//! The players of the benchmark, and the requests of each workload. Every reply is checked.

use anyhow::{Context, Result, ensure};
use clap::ValueEnum;
use futures_util::{StreamExt, TryStreamExt, stream};

use super::meter::IN_FLIGHT;
use super::product::{Deliveries, MATCH_PLAYERS, NEIGHBOURS, Product, TOP};

const ROOM_PLAYERS: usize = 50;
/// The players of a circle are all friends.
const CIRCLE_PLAYERS: usize = 21;
const CIRCLES_MAX: usize = 10;
/// The accounts of returning logins. They outnumber the requests in flight.
const VISITORS: usize = 500;
/// A prime, so that successive requests come from different rooms and ranks.
const STRIDE: usize = 263;
const MATCHES: usize = 100;
pub const RELAY_PLAYERS: usize = MATCHES * MATCH_PLAYERS;
const MESSAGES_PER_PLAYER_SECOND: u32 = 10;
const MESSAGE_BYTES: usize = 64;

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Workload {
    FirstLogin,
    ReturningLogin,
    Wallet,
    Rename,
    Profile,
    Friends,
    Chat,
    Pack,
    RankInTop,
    RankBelow,
    TopTen,
    Relay,
    RelayDurable,
    Script,
}

impl Workload {
    /// Returns the named workloads, or else all but the relay's and `Script`, which would add to the idle load.
    pub fn selected(named: &[Self]) -> impl Iterator<Item = Self> {
        let all = Self::value_variants().iter().copied();
        all.filter(|it| {
            if named.is_empty() {
                !it.is_relay() && *it != Self::Script
            } else {
                named.contains(it) || it.is_relay() && named.contains(&Self::Relay)
            }
        })
    }

    pub fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    pub fn per_second(self) -> u32 {
        match self {
            Self::Wallet | Self::Rename | Self::Profile | Self::Friends => 500,
            Self::Chat => 100,
            Self::Relay | Self::RelayDurable => RELAY_PLAYERS as u32 * MESSAGES_PER_PLAYER_SECOND,
            _ => 200,
        }
    }

    pub fn is_relay(self) -> bool {
        matches!(self, Self::Relay | Self::RelayDurable)
    }

    pub fn is_login(self) -> bool {
        matches!(self, Self::FirstLogin | Self::ReturningLogin)
    }
}

/// The first half of the online players leads the board, and chats.
pub struct Population<P: Product> {
    online: Vec<P::Player>,
    /// The room of each leader.
    rooms: Vec<String>,
    /// The number of circle members, at the start of `online`.
    with_friends: usize,
    /// A device, and its account.
    visitors: Vec<(P::Device, String)>,
    /// The seat of each player at the start of `online`.
    seats: Vec<P::Seat>,
    deliveries: Deliveries,
}

impl<P: Product> Population<P> {
    pub async fn create(product: &P, players: usize) -> Result<Self> {
        let visitors = for_each(VISITORS, async |_| {
            let device = P::Device::default();
            let account = visit(product, &device).await?;
            Ok((device, account))
        });
        let visitors = visitors.await?;

        let online = for_each(players, async |_| {
            let player = product.log_in(&P::Device::default()).await?;
            product.claim_coins(&player).await?;
            product.open_pack(&player).await?;
            Ok(player)
        });
        let online = online.await?;

        let deliveries = Deliveries::default();
        let rooms = for_each(players / 2 / ROOM_PLAYERS * ROOM_PLAYERS, async |at| {
            product.open_pack(&online[at]).await?;
            product.join_room(&online[at], &format!("room{}", at / ROOM_PLAYERS), deliveries.clone()).await
        });
        let rooms = rooms.await?;

        let circles = CIRCLES_MAX.min(players / CIRCLE_PLAYERS);
        for_each(circles, async |at| {
            befriend(product, &online[at * CIRCLE_PLAYERS..][..CIRCLE_PLAYERS]).await
        })
        .await?;
        let with_friends = circles * CIRCLE_PLAYERS;
        Ok(Self { online, rooms, with_friends, visitors, seats: Vec::new(), deliveries })
    }

    pub async fn start_matches(&mut self, product: &P) -> Result<()> {
        let matches = for_each(MATCHES, async |at| {
            product.start_match(&self.online[at * MATCH_PLAYERS..][..MATCH_PLAYERS], &self.deliveries).await
        });
        let matches = matches.await?;

        self.seats = matches.into_iter().flatten().collect();
        Ok(())
    }

    /// Performs one operation. Each has a new `serial`.
    pub async fn perform(&self, product: &P, workload: Workload, serial: usize) -> Result<()> {
        let (leaders, others) = self.online.split_at(self.rooms.len());
        let player = pick(&self.online, serial);

        let is_right = match workload {
            Workload::FirstLogin => !visit(product, &P::Device::default()).await?.is_empty(),
            Workload::ReturningLogin => {
                let (device, account) = pick(&self.visitors, serial);
                visit(product, device).await? == *account
            }
            Workload::Wallet => product.buy_card(player).await? == ["Ember"],
            Workload::Rename => return product.rename(player, &format!("fox{serial}")).await,
            Workload::Profile => product.profile(player).await? == P::account(player),
            Workload::Friends => {
                let player = pick(&self.online[..self.with_friends], serial);
                product.friends(player).await?.len() == CIRCLE_PLAYERS - 1
            }
            Workload::Chat => return self.chat(product, serial).await,
            Workload::Pack => product.open_pack(pick(leaders, serial)).await?.len() == 3,
            Workload::Script => product.buy_in_script(player).await? == "Ember",
            Workload::RankInTop => is_ranked(product, pick(leaders, serial)).await?,
            Workload::RankBelow => is_ranked(product, pick(others, serial)).await?,
            Workload::TopTen => product.top_ranks(player).await?.len() == TOP as usize,
            Workload::Relay => return self.relay(product, serial, false).await,
            Workload::RelayDurable => return self.relay(product, serial, true).await,
        };
        ensure!(is_right, "operation {serial} got a wrong reply");
        Ok(())
    }

    /// Returns when the whole room has the line.
    async fn chat(&self, product: &P, serial: usize) -> Result<()> {
        // Nakama accepts only JSON.
        let text = format!(r#"{{"text":"Meet at gate {serial}."}}"#);
        let delivery = self.deliveries.expect(&text, ROOM_PLAYERS);

        let author = pick(&self.online[..self.rooms.len()], serial);
        product.send_line(author, pick::<String>(&self.rooms, serial), &text).await?;
        delivery.await.context("a line was sent twice")
    }

    /// Returns when the other players of the match have the message.
    async fn relay(&self, product: &P, serial: usize, is_durable: bool) -> Result<()> {
        let text = format!("{serial:0MESSAGE_BYTES$}");
        let delivery = self.deliveries.expect(&text, MATCH_PLAYERS - 1);

        let sender = pick(&self.online[..self.seats.len()], serial);
        product.relay(sender, pick::<P::Seat>(&self.seats, serial), &text, is_durable).await?;
        delivery.await.context("a message was sent twice")
    }
}

fn pick<T>(items: &[T], serial: usize) -> &T {
    &items[serial * STRIDE % items.len()]
}

async fn for_each<T>(count: usize, work: impl AsyncFn(usize) -> Result<T>) -> Result<Vec<T>> {
    stream::iter(0..count).map(|at| work(at)).buffered(IN_FLIGHT).try_collect().await
}

/// Logs in and out, and returns the account.
async fn visit<P: Product>(product: &P, device: &P::Device) -> Result<String> {
    let player = product.log_in(device).await?;
    let account = P::account(&player).to_owned();
    product.log_out(player).await;
    Ok(account)
}

async fn befriend<P: Product>(product: &P, circle: &[P::Player]) -> Result<()> {
    for player in circle {
        for other in circle.iter().map(P::account).filter(|other| *other != P::account(player)) {
            product.add_friend(player, other).await?;
        }
    }
    Ok(())
}

async fn is_ranked<P: Product>(product: &P, player: &P::Player) -> Result<bool> {
    let accounts = product.ranks_around(player).await?;
    Ok(accounts.len() > NEIGHBOURS as usize && accounts.iter().any(|account| account == P::account(player)))
}
