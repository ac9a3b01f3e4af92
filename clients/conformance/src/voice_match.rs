//! A match with packets for one scenario. The SDK under test has seat 0, and its peers are Rust clients that bypass
//! the proxy. The events of both are compared as lines of the driver protocol.

use std::ops::{Deref, DerefMut};

use anyhow::{Context, Result, ensure};
use client::arena::{MatchClient, Packet, PacketEvent};
use client::{Client, Reconnect};
use linkstead::arena::Match;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use prost::Message;
use tokio::time::timeout;
use wire::arena::packets;

use crate::game::{self, WITH_PACKETS, peer_account};
use crate::messages::Note;
use crate::proxy::Frame;
use crate::setup::{Login, Setup};
use crate::tally::Voice;
use crate::{PATIENCE, Sdk, hex};

pub(crate) const JOIN: TypeId = protocol(2);
pub(crate) const BATCH: TypeId = protocol(packets::BATCH);
pub(crate) const STATE: TypeId = protocol(wire::arena::message::STATE);
pub(crate) const RELIABLE: TypeId = protocol(packets::RELIABLE);
pub(crate) const UNRELIABLE: TypeId = protocol(packets::UNRELIABLE);
/// The driver's events that concern packets.
pub(crate) const EVENTS: &[&str] = &["packet", "gap", "throttled"];

pub(crate) struct VoiceMatch {
    setup: Setup,
    pub id: u64,
}

/// Another player, or a spectator.
pub(crate) struct Peer {
    pub client: Client,
    pub game: MatchClient,
}

impl VoiceMatch {
    /// Starts a cluster and a match, and joins the driver.
    pub async fn start(sdk: &Sdk) -> Result<Self> {
        Self::with_providers(sdk, 1).await
    }

    pub async fn with_providers(sdk: &Sdk, providers: usize) -> Result<Self> {
        let mut setup = Setup::with_providers(sdk, "", game::provider, providers).await?;
        setup.connect(Login::RESUMABLE)?;
        setup.driver.event("connected").await?;

        let command = setup.driver.request("start", &Note::new("match", WITH_PACKETS))?;
        let id = hex::decode_message::<Note>(&setup.driver.reply(&command).await?)?.number;
        let mut started = Self { setup, id };
        started.join_driver().await?;
        Ok(started)
    }

    /// Joins the driver to the match `id`, and waits for its first state.
    pub async fn join_driver(&mut self) -> Result<()> {
        self.setup.driver.discard("state");
        let command = self.setup.driver.begin("join_packets", &self.id.to_string())?;
        self.driver.reply(&command).await?;
        self.driver.event("state").await.map(drop)
    }

    /// Logs in the account of this seat, which is a spectator's if the match has fewer seats.
    pub async fn log_in(&self, seat: u32) -> Result<Client> {
        let mut options = self.cluster.options(&peer_account(seat));
        options.reconnect = Some(Reconnect::default());
        Ok(Client::connect(options).await?)
    }

    pub async fn peer(&self, seat: u32) -> Result<Peer> {
        let client = self.log_in(seat).await?;
        let game = MatchClient::join_by_id(&client, Voice::MODULE, self.id).await?;
        timeout(PATIENCE, game.next_state()).await.context("timed out waiting for a peer's state")?;
        Ok(Peer { client, game })
    }

    /// Runs the driver's command `packet`, which must succeed.
    pub async fn send(&mut self, args: &str) -> Result<()> {
        let command = self.driver.begin("packet", args)?;
        self.driver.reply(&command).await.map(drop)
    }

    pub async fn expect_refusal(&mut self, args: &str) -> Result<()> {
        let command = self.driver.begin("packet", args)?;
        self.driver.expect_error(&command, "other - 0").await
    }

    /// Checks the driver's next packet, gap or report of throttling.
    pub async fn expect(&mut self, expected: &str) -> Result<()> {
        let line = self.driver.first_of(EVENTS).await?;
        ensure!(line == expected, "expected `{expected:.200}`, got `{line:.200}`");
        Ok(())
    }

    /// Checks that a packet passes in each direction, and that neither side had an earlier event.
    pub async fn exchange(&mut self, peer: &Peer) -> Result<()> {
        let seat = peer.game.seat().context("the peer is a spectator")?;
        self.send(&format!("{seat} 1 99 aa")).await?;
        peer.expect("packet 0 99 1 1 aa").await?;

        peer.game.send_packet(Packet::new(99, vec![0xbb]).to([0]))?;
        self.expect(&format!("packet {seat} 99 1 1 bb")).await
    }

    /// Waits until the gateway has sent the driver a message for which `matches` holds, and returns its frame.
    pub async fn sent_to_driver<M: Message + Default>(
        &self,
        type_id: TypeId,
        matches: impl Fn(&M) -> bool,
    ) -> Result<Frame> {
        let is_wanted = |frame: &&Frame| decode(frame, type_id).is_some_and(|message| matches(&message));
        let what = format!("a frame {type_id} from the gateway");
        self.proxy.wait_for(&what, |state| state.from_server.iter().rfind(is_wanted).cloned()).await
    }

    /// Waits until the driver has sent a batch for which `matches` holds.
    pub async fn batch_from_driver(
        &self,
        what: &str,
        matches: impl Fn(&packets::Batch) -> bool,
    ) -> Result<()> {
        let is_wanted = |frame: &Frame| decode(frame, BATCH).is_some_and(|batch| matches(&batch));
        self.proxy.wait_for(what, |state| state.from_client.iter().any(is_wanted).then_some(())).await
    }

    pub async fn finish(self) -> Result<()> {
        self.driver.expect_none_of(EVENTS)?;
        self.setup.finish().await
    }
}

impl Deref for VoiceMatch {
    type Target = Setup;

    fn deref(&self) -> &Setup {
        &self.setup
    }
}

impl DerefMut for VoiceMatch {
    fn deref_mut(&mut self) -> &mut Setup {
        &mut self.setup
    }
}

impl Peer {
    /// Sends a reliable packet without data to all.
    pub fn broadcast(&self, channel: u32) -> Result<()> {
        Ok(self.game.send_packet(Packet::new(channel, ""))?)
    }

    pub async fn next(&self) -> Result<String> {
        let event = timeout(PATIENCE, self.game.next_packet()).await;
        let event = event.context("timed out waiting for a peer's packet")?;
        Ok(packet_line(&event.context("a peer's match has ended")?))
    }

    pub async fn expect(&self, expected: &str) -> Result<()> {
        let line = self.next().await.with_context(|| format!("expected `{expected:.200}`"))?;
        let seat = self.game.seat();
        ensure!(line == expected, "expected `{expected:.200}` at the peer {seat:?}, got `{line:.200}`");
        Ok(())
    }
}

/// Formats an event as a driver prints it.
pub fn packet_line(event: &PacketEvent) -> String {
    match event {
        PacketEvent::Packet(packet) => {
            let [is_private, is_reliable] = [packet.is_private, packet.is_reliable].map(u8::from);
            let data = hex::encode(&packet.data);
            format!("packet {} {} {is_private} {is_reliable} {data}", packet.seat, packet.channel)
        }
        PacketEvent::Gap { seat: Some(seat) } => format!("gap {seat}"),
        PacketEvent::Gap { seat: None } => "gap -".into(),
        PacketEvent::Throttled { count } => format!("throttled {count}"),
        other => format!("{other:?}"),
    }
}

/// Returns the frame's message, if the frame has this type.
pub(crate) fn decode<M: Message + Default>(frame: &Frame, type_id: TypeId) -> Option<M> {
    (frame.type_id == type_id).then(|| M::decode(&frame.body[..]).ok())?
}

const fn protocol(id: i32) -> TypeId {
    TypeId::new(ModuleId(Voice::MODULE), ProtocolId(id))
}
