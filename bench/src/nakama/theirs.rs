//! Nakama in one process, and a client for its gRPC port and its WebSocket. Both cost it less than its JSON API.

use std::cell::OnceCell;
use std::collections::HashMap;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, bail, ensure};
use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use futures_util::{SinkExt, StreamExt};
use prost::Message;
use servers::Server;
use tempfile::TempDir;
use tokio::net::TcpStream;
use tokio::sync::{mpsc, oneshot};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message as Frame;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use tonic::client::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use super::messages::{
    AddFriends, Authenticate, Envelope, Friends, Id, Join, ListAround, ListFriends, ListTop, Relay, Rename,
    Rpc, Scores, SendLine, Session, WithUser,
};
use super::product::{BOARD, DATABASE, Deliveries, NEIGHBOURS, Product, TOP};
use crate::process::{self, Part};

/// The requests that one player may have queued.
const REQUESTS_MAX: usize = 64;
/// The kind of channel that any player may join.
const ROOM: i32 = 1;
/// A friendship that both have confirmed.
const MUTUAL: i32 = 0;
/// Nakama serves gRPC this far below the HTTP port of its API, and of its console.
const API_GRPC_OFFSET: u16 = 1;
const CONSOLE_GRPC_OFFSET: u16 = 3;

pub struct Nakama {
    process: Part,
    database: Server,
    grpc: Channel,
    _dir: TempDir,
}

pub struct Player {
    account: String,
    authorization: String,
    socket: mpsc::Sender<Order>,
}

/// The work of a player's socket.
enum Order {
    Request(Box<Envelope>, oneshot::Sender<Envelope>),
    /// A message that gets no reply.
    Send(Box<Envelope>),
    Report(Deliveries),
}

impl Nakama {
    /// With `has_script`, it also runs its JavaScript runtime.
    pub async fn start(binary: &Path, database: Server, has_script: bool) -> Result<Self> {
        node::descriptors::raise();
        let dir = tempfile::tempdir().context("failed to create a directory for Nakama")?;
        std::fs::create_dir(dir.path().join("modules"))?;
        std::fs::write(dir.path().join("modules/cards.lua"), include_str!("cards.lua"))?;
        if has_script {
            std::fs::write(dir.path().join("modules/index.js"), include_str!("purchase_theirs.js"))?;
        }

        let url = database.create(DATABASE)?;
        let nakama = |arguments: &[&str]| {
            let mut command = Command::new(binary);
            command.args(arguments).args(["--database.address", &url]);
            command.current_dir(dir.path()).env("NAKAMA_TELEMETRY", "0");
            command
        };
        let migrated = nakama(&["migrate", "up"]).output().context("failed to run Nakama")?;
        ensure!(
            migrated.status.success(),
            "`migrate up` failed: {}",
            String::from_utf8_lossy(&migrated.stdout)
        );

        let (port, console) = reserve_ports()?;
        let settings = format!(
            "--data_dir . --logger.level error --session.token_expiry_sec 3600 \
             --socket.address 127.0.0.1 --socket.port {port} --console.address 127.0.0.1 --console.port {console}"
        );
        let command = nakama(&settings.split_whitespace().collect::<Vec<_>>());
        let process = process::start_silent(command, &format!("127.0.0.1:{port}")).await?;

        let grpc =
            Endpoint::from_shared(format!("http://127.0.0.1:{}", port - API_GRPC_OFFSET))?.connect().await?;
        Ok(Self { process, database, grpc, _dir: dir })
    }

    async fn call<Q, A>(&self, authorization: &str, method: &str, message: Q) -> Result<A>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let mut request = tonic::Request::new(message);
        request.metadata_mut().insert("authorization", authorization.parse()?);

        let mut stub = Grpc::new(self.grpc.clone());
        stub.ready().await?;
        let path = format!("/nakama.api.Nakama/{method}").parse()?;
        Ok(stub.unary(request, path, ProstCodec::default()).await?.into_inner())
    }
}

/// Reserves the HTTP ports of the API and the console, such that their gRPC ports are free too.
fn reserve_ports() -> Result<(u16, u16)> {
    for _ in 0..100 {
        let api = process::free_port()?;
        let console = process::free_port()?;

        // They listen together, so that equal ports fail too.
        let ports = [api, api - API_GRPC_OFFSET, console, console - CONSOLE_GRPC_OFFSET];
        if ports.map(|port| net::Tcp::listen(([127, 0, 0, 1], port).into())).iter().all(Result::is_ok) {
            return Ok((api, console));
        }
    }
    bail!("failed to find free ports for Nakama")
}

impl Product for Nakama {
    type Device = OnceCell<String>;
    type Player = Player;
    /// The match's ID.
    type Seat = String;

    fn name(&self) -> &'static str {
        "nakama"
    }

    fn pids(&self) -> Result<Vec<u32>> {
        Ok(vec![self.process.pid()])
    }

    fn database(&self) -> &Server {
        &self.database
    }

    async fn loads(&self) -> Result<Option<f64>> {
        Ok(None)
    }

    async fn log_in(&self, device: &OnceCell<String>) -> Result<Player> {
        let create = Some(device.get().is_none());
        let id = device.get_or_init(|| format!("device-{:016x}", linkstead::random_number())).clone();
        let server_key = format!("Basic {}", BASE64_STANDARD.encode("defaultkey:"));
        let request = Authenticate { device: Some(Id { id }), create };
        let Session { token } = self.call(&server_key, "AuthenticateDevice", request).await?;

        let claims =
            BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1).context("the token is no JWT")?)?;
        let claims: serde_json::Value = serde_json::from_slice(&claims)?;
        let account = claims["uid"].as_str().context("the token names no account")?.to_owned();

        let addr = &self.process.addr;
        let url = format!("ws://{addr}/ws?format=protobuf&status=true&token={token}");
        let config = WebSocketConfig::default().read_buffer_size(4_096);
        let stream = net::Tcp::dial(addr).await?;
        let (stream, _) = tokio_tungstenite::client_async_with_config(url, stream, Some(config)).await?;

        let (socket, orders) = mpsc::channel(REQUESTS_MAX);
        tokio::spawn(serve(stream, orders));
        Ok(Player { account, authorization: format!("Bearer {token}"), socket })
    }

    async fn log_out(&self, player: Player) {
        drop(player);
    }

    fn account(player: &Player) -> &str {
        &player.account
    }

    async fn claim_coins(&self, player: &Player) -> Result<()> {
        player.run("claim_coins").await.map(drop)
    }

    async fn add_friend(&self, player: &Player, other: &str) -> Result<()> {
        self.call(&player.authorization, "AddFriends", AddFriends { ids: vec![other.to_owned()] }).await
    }

    async fn join_room(&self, player: &Player, room: &str, deliveries: Deliveries) -> Result<String> {
        player.order(Order::Report(deliveries)).await?;
        let join = Some(Join { room: room.to_owned(), kind: ROOM, is_stored: Some(true) });
        let reply = player.request(Envelope { join, ..Envelope::default() }).await?;
        Ok(reply.channel.context("the reply has no channel")?.id)
    }

    async fn start_match(&self, players: &[Player], deliveries: &Deliveries) -> Result<Vec<String>> {
        let mut seats: Vec<String> = Vec::new();
        for player in players {
            player.order(Order::Report(deliveries.clone())).await?;
            let request = match seats.first() {
                None => Envelope { create_match: Some(()), ..Envelope::default() },
                Some(id) => Envelope { join_match: Some(Id { id: id.clone() }), ..Envelope::default() },
            };
            seats.push(player.request(request).await?.joined_match.context("the reply has no match")?.id);
        }
        Ok(seats)
    }

    async fn buy_card(&self, player: &Player) -> Result<Vec<String>> {
        player.run("buy_card").await
    }

    async fn open_pack(&self, player: &Player) -> Result<Vec<String>> {
        player.run("open_pack").await
    }

    async fn buy_in_script(&self, player: &Player) -> Result<String> {
        Ok(player.run("buy_with_score").await?.concat())
    }

    async fn rename(&self, player: &Player, name: &str) -> Result<()> {
        self.call(&player.authorization, "UpdateAccount", Rename { username: Some(name.to_owned()) }).await
    }

    async fn send_line(&self, player: &Player, room: &str, text: &str) -> Result<()> {
        let send = Some(SendLine { channel: room.to_owned(), content: text.to_owned() });
        player.request(Envelope { send, ..Envelope::default() }).await.map(drop)
    }

    async fn relay(&self, player: &Player, seat: &String, text: &str, _is_durable: bool) -> Result<()> {
        let relay = Some(Relay { match_id: seat.clone(), code: 1, data: text.to_owned(), is_reliable: true });
        player.order(Order::Send(Box::new(Envelope { relay, ..Envelope::default() }))).await
    }

    async fn profile(&self, player: &Player) -> Result<String> {
        let account: WithUser = self.call(&player.authorization, "GetAccount", ()).await?;
        Ok(account.user.unwrap_or_default().id)
    }

    async fn friends(&self, player: &Player) -> Result<Vec<String>> {
        let request = ListFriends { limit: Some(50), state: Some(MUTUAL) };
        let Friends { friends } = self.call(&player.authorization, "ListFriends", request).await?;
        Ok(friends.into_iter().map(|friend| friend.user.unwrap_or_default().id).collect())
    }

    async fn ranks_around(&self, player: &Player) -> Result<Vec<String>> {
        let owner = player.account.clone();
        let request = ListAround { board: BOARD.to_owned(), limit: Some(2 * NEIGHBOURS + 1), owner };
        self.call(&player.authorization, "ListLeaderboardRecordsAroundOwner", request).await.map(owners)
    }

    async fn top_ranks(&self, player: &Player) -> Result<Vec<String>> {
        let request = ListTop { board: BOARD.to_owned(), limit: Some(TOP) };
        self.call(&player.authorization, "ListLeaderboardRecords", request).await.map(owners)
    }
}

fn owners(page: Scores) -> Vec<String> {
    page.scores.into_iter().map(|score| score.owner).collect()
}

impl Player {
    /// Calls a function of `cards.lua` or `purchase_theirs.js`, and returns the names in its result.
    async fn run(&self, function: &str) -> Result<Vec<String>> {
        let rpc = Some(Rpc { id: function.to_owned(), payload: String::new() });
        let reply = self.request(Envelope { rpc, ..Envelope::default() }).await?;
        Ok(reply.rpc.unwrap_or_default().payload.split(',').map(str::to_owned).collect())
    }

    async fn request(&self, request: Envelope) -> Result<Envelope> {
        let (replied, reply) = oneshot::channel();
        self.order(Order::Request(Box::new(request), replied)).await?;

        let reply = reply.await.context("the socket has closed before the reply")?;
        match &reply.error {
            Some(error) => bail!("refused: {}", error.text),
            None => Ok(reply),
        }
    }

    async fn order(&self, order: Order) -> Result<()> {
        self.socket.send(order).await.ok().context("the socket has closed")
    }
}

/// Runs a player's socket until the player is dropped. An error fails the player's requests.
async fn serve(mut socket: WebSocketStream<TcpStream>, mut orders: mpsc::Receiver<Order>) -> Result<()> {
    let mut calls = HashMap::new();
    let mut deliveries = Deliveries::default();
    for number in 0_u64.. {
        tokio::select! {
            biased;
            order = orders.recv() => match order {
                Some(Order::Request(mut request, replied)) => {
                    request.call = number.to_string();
                    socket.send(Frame::binary(request.encode_to_vec())).await?;
                    calls.insert(request.call, replied);
                }
                Some(Order::Send(message)) => socket.send(Frame::binary(message.encode_to_vec())).await?,
                Some(Order::Report(to)) => deliveries = to,
                None => break,
            },
            frame = socket.next() => {
                let Frame::Binary(bytes) = frame.context("Nakama has closed the socket")?? else { continue };
                let message = Envelope::decode(bytes)?;
                if let Some(replied) = calls.remove(&message.call) {
                    // The caller may have timed out.
                    let _ = replied.send(message);
                } else if let Some(line) = &message.line {
                    deliveries.note(&line.content);
                } else if let Some(relayed) = &message.relayed {
                    deliveries.note(&relayed.data);
                }
            }
        }
    }
    Ok(socket.close(None).await?)
}
