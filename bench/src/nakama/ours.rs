//! The example `cards`, and the Rust client over TCP.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use base::hash::hash32;
use cards::collection::{COINS, Cards as CardRequests};
use cards::messages::OpenPack;
use client::arena::{MatchClient, Packet, PacketEvent};
use client::{Client, MemoryStorage, Options, Rpc};
use linkstead::arena::Match;
use linkstead_kit::Kit;
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::economy::ShopRequests;
use linkstead_kit::friends::FriendRequests;
use linkstead_kit::leaderboards::BoardRequests;
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::{
    Buy, Conversation, DisplayName, Empty, Goods, LetterId, LineSent, ListFriends, NewLobby, Paging,
    PlayerId, ReadAround, ReadBoard, RelayEntity, RelayInput, RelaySend, SendLine, Standings,
};
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::relay::{MatchmakingRequests, Relay, RelayQueue};
use prost::Message;
use servers::Server;

use super::deployment::{Deployment, Form};
use super::product::{BOARD, Deliveries, MATCH_PLAYERS, NEIGHBOURS, Product, TOP};
use crate::kit::RATES;
use crate::process::free_addr;
use crate::script;

/// The program name under which this binary is a provider of `cards`.
pub const PROVIDER: &str = "cards-provider";
/// The same, with a queue of relayed matches.
pub const RELAY_PROVIDER: &str = "cards-relay-provider";
/// The same, with a script.
pub const SCRIPT_PROVIDER: &str = "cards-script-provider";
const BUY_IN_SCRIPT: Rpc<(), String> = Rpc::new(921, hash32("Stall.buy"), "Stall.buy");
const QUEUE: &str = "relay";
/// As in the game's table of offers.
const EMBER_PRICE: u64 = 5;

const RETRIES_MAX: u32 = 100;
const LOGIN_RETRIES_MAX: u32 = 5;

/// Builds the game without analytics, cloud saves and push notifications.
pub fn provider() -> linkstead::Builder {
    provider_on(Kit::new())
}

pub fn relay_provider() -> linkstead::Builder {
    let players = MATCH_PLAYERS as u32;
    provider_on(Kit::new().relay(QUEUE, RelayQueue::new(players..=players)))
}

pub fn script_provider() -> Result<linkstead::Builder> {
    Ok(script::game::load(include_str!("purchase_ours.js"))?.add_to(provider()))
}

fn provider_on(kit: Kit) -> linkstead::Builder {
    let kit = kit.passwords().friends().guilds().parties().chat();
    cards::provider_on::<cards::duels::Duel>(kit.quests().loot().energy().segments())
}

/// A player in a relayed match.
pub struct Seat {
    game: MatchClient,
    /// The number of the last message that it has received.
    received: AtomicU32,
}

impl Seat {
    /// Reports the other players' messages. After an error, their senders time out.
    async fn receive(self: Arc<Self>, deliveries: Deliveries) -> Result<()> {
        while let Some(state) = self.game.next_state().await {
            let received = self.received.load(Ordering::Relaxed);
            for (_, bytes) in state.entities.iter().filter(|(id, _)| *id > received) {
                let Some(message) = RelayEntity::decode(bytes)?.message else { continue };
                self.received.store(message.number, Ordering::Relaxed);
                if self.game.seat() != Some(message.seat) {
                    deliveries.note(std::str::from_utf8(&message.data)?);
                }
            }
        }
        Ok(())
    }

    async fn receive_packets(self: Arc<Self>, deliveries: Deliveries) -> Result<()> {
        while let Some(event) = self.game.next_packet().await {
            if let PacketEvent::Packet(packet) = event {
                deliveries.note(std::str::from_utf8(&packet.data)?);
            }
        }
        Ok(())
    }
}

pub struct Cards {
    pub form: Form,
    deployment: Deployment,
    addr: String,
    _design: tempfile::TempDir,
}

impl Cards {
    pub async fn start(form: Form, program: &'static str, database: Server) -> Result<Self> {
        let rates =
            RATES.iter().chain(&["edits_per_hour"]).map(|rate| format!("game.kit.rates.{rate}=1000000 "));
        let design = design_without_progression()?;
        let game = rates.collect::<String>()
            + &format!("game.data.path={} ", design.path().display())
            + "game.event.pack_price=1 provider.http.listen=127.0.0.1:0 "
            + if program == SCRIPT_PROVIDER { script::game::SETTINGS } else { "" };

        let addr = free_addr()?;
        let deployment = Deployment::start(form, program, database, &addr, &game).await?;
        Ok(Self { form, deployment, addr, _design: design })
    }
}

async fn send<Q: Message + Clone, A: Message + Default>(
    player: &Client,
    rpc: Rpc<Q, A>,
    message: Q,
) -> Result<A> {
    retry_shed(player, async || player.request(rpc, message.clone()).await).await
}

/// Repeats a request that was shed. The wait counts towards its latency.
async fn retry_shed<T>(player: &Client, request: impl AsyncFn() -> Result<T, client::Error>) -> Result<T> {
    for _ in 0..RETRIES_MAX {
        match request().await {
            Err(error) if error.code() == Some(&linkstead::code::BUSY) => {
                tokio::time::sleep(player.retry_after(&error).unwrap_or_default()).await;
            }
            reply => return Ok(reply?),
        }
    }
    Ok(request().await?)
}

/// Copies the game's tables, without the rows for which the game on Nakama has no counterpart.
fn design_without_progression() -> Result<tempfile::TempDir> {
    let copy = tempfile::tempdir()?;
    for file in std::fs::read_dir(cards::design::PATH)? {
        let file = file?;
        std::fs::copy(file.path(), copy.path().join(file.file_name()))?;
    }

    for table in
        ["quests.csv", "segments.csv", "experiments.csv", "overrides.csv"].map(|it| copy.path().join(it))
    {
        std::fs::write(&table, std::fs::read_to_string(&table)?.lines().next().unwrap_or_default())?;
    }
    Ok(copy)
}

/// The ledger's daily audit begins at a game's first full minute, and would count as the cost of one workload.
pub async fn wait_for_daily_audit() {
    let second = node::clock::unix_micros() / 1_000_000 % 60;
    tokio::time::sleep(Duration::from_secs(61 - second)).await;
}

impl Product for Cards {
    type Device = MemoryStorage;
    type Player = Client;
    type Seat = Arc<Seat>;

    fn name(&self) -> &'static str {
        self.form.subject()
    }

    fn pids(&self) -> Result<Vec<u32>> {
        self.deployment.pids()
    }

    fn database(&self) -> &Server {
        self.deployment.database()
    }

    async fn loads(&self) -> Result<Option<f64>> {
        self.deployment.metric("linkstead_records_loads_total").await.map(Some)
    }

    /// The session is not resumable, because Nakama's is not.
    async fn log_in(&self, device: &MemoryStorage) -> Result<Client> {
        let options = Options::guest(&self.addr)
            .without_reconnect()
            .storage(device.clone())
            .retry_first_login(LOGIN_RETRIES_MAX);
        Ok(Client::connect(options).await?)
    }

    async fn log_out(&self, player: Client) {
        player.close().await;
    }

    fn account(player: &Client) -> &str {
        player.account()
    }

    async fn claim_coins(&self, player: &Client) -> Result<()> {
        let letters = send(player, MailRequests::INBOX, Paging::default()).await?.letters;
        let letter = letters.first().context("a new player has no letter")?;
        send(player, MailRequests::CLAIM, LetterId::default().with_id(letter.id)).await?;

        // A session reserves its request numbers once per module, which is not a cost of each request.
        retry_shed(player, async || player.number(ShopRequests::BUY, &Buy::default()).await).await?;
        retry_shed(player, async || player.number(ChatRequests::SEND, &SendLine::default()).await).await?;
        Ok(())
    }

    async fn add_friend(&self, player: &Client, other: &str) -> Result<()> {
        send(player, FriendRequests::REQUEST, PlayerId::default().with_account(other)).await?;
        Ok(())
    }

    async fn join_room(&self, player: &Client, room: &str, deliveries: Deliveries) -> Result<String> {
        let pushes = player.pushes();
        tokio::spawn(async move {
            while let Some(push) = pushes.next().await {
                if let Some(Ok(LineSent { line: Some(line), .. })) = push.decode::<LineSent>() {
                    deliveries.note(&line.text);
                }
            }
        });
        Ok(send(player, ChatRequests::JOIN_ROOM, DisplayName::default().with_name(room)).await?.id)
    }

    async fn start_match(&self, players: &[Client], deliveries: &Deliveries) -> Result<Vec<Arc<Seat>>> {
        let (leader, others) = players.split_first().context("a match has no players")?;
        let code =
            send(leader, MatchmakingRequests::OPEN_LOBBY, NewLobby::default().with_queue(QUEUE)).await?;
        for player in others {
            send(player, MatchmakingRequests::JOIN_LOBBY, code.clone()).await?;
        }
        send(leader, MatchmakingRequests::START_LOBBY, Empty::default()).await?;

        let mut seats = Vec::new();
        for player in players {
            let game = MatchClient::join_current(player, Relay::MODULE).await?;
            let seat = Arc::new(Seat { game, received: AtomicU32::new(0) });
            tokio::spawn(seat.clone().receive(deliveries.clone()));
            tokio::spawn(seat.clone().receive_packets(deliveries.clone()));
            seats.push(seat);
        }
        Ok(seats)
    }

    async fn buy_card(&self, player: &Client) -> Result<Vec<String>> {
        let request = Buy::default().with_offer("ember").with_price(Goods::new(COINS, EMBER_PRICE));
        Ok(player
            .request_once(ShopRequests::BUY, request)
            .await?
            .goods
            .into_iter()
            .map(|it| it.asset)
            .collect())
    }

    async fn open_pack(&self, player: &Client) -> Result<Vec<String>> {
        Ok(player.request_once(CardRequests::OPEN_PACK, OpenPack::default()).await?.names)
    }

    async fn buy_in_script(&self, player: &Client) -> Result<String> {
        send(player, BUY_IN_SCRIPT, ()).await
    }

    async fn rename(&self, player: &Client, name: &str) -> Result<()> {
        send(player, ProfileRequests::RENAME, DisplayName::default().with_name(name)).await?;
        Ok(())
    }

    async fn send_line(&self, player: &Client, room: &str, text: &str) -> Result<()> {
        let line = SendLine::default().with_conversation(Conversation::room(room)).with_text(text);
        player.request_once(ChatRequests::SEND, line).await?;
        Ok(())
    }

    async fn relay(&self, _player: &Client, seat: &Arc<Seat>, text: &str, is_durable: bool) -> Result<()> {
        if !is_durable {
            // Outside a task, the client waits for more packets of the frame. Nakama's players send from tasks too.
            let seat = seat.clone();
            let packet = Packet::new(1, text.to_owned());
            return Ok(tokio::spawn(async move { seat.game.send_packet(packet) }).await??);
        }

        let input = RelayInput::default()
            .with_received(seat.received.load(Ordering::Relaxed))
            .with_send(RelaySend::default().with_code(1).with_data(text));
        let reply = seat.game.input::<()>(&input).await?;
        reply.outcome.map_err(|code| anyhow!("the match has rejected a message with code {code}"))
    }

    async fn profile(&self, player: &Client) -> Result<String> {
        Ok(send(player, ProfileRequests::MINE, Empty::default()).await?.account)
    }

    async fn friends(&self, player: &Client) -> Result<Vec<String>> {
        let page = send(player, FriendRequests::LIST, ListFriends::default()).await?;
        Ok(page.friends.into_iter().map(|friend| friend.account).collect())
    }

    async fn ranks_around(&self, player: &Client) -> Result<Vec<String>> {
        let request = ReadAround::default().with_board(BOARD).with_neighbours(NEIGHBOURS);
        Ok(accounts(send(player, BoardRequests::AROUND, request).await?))
    }

    async fn top_ranks(&self, player: &Client) -> Result<Vec<String>> {
        let request = ReadBoard::default().with_board(BOARD).with_page(Paging::default().with_count(TOP));
        Ok(accounts(send(player, BoardRequests::TOP, request).await?))
    }
}

fn accounts(standings: Standings) -> Vec<String> {
    standings.entries.into_iter().map(|entry| entry.account).collect()
}
