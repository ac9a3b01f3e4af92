//! A scripted owner of match 42, on the fake network.

use std::time::Duration;

use base::{ModuleId, ProtocolId, TypeId};
use bytes::Bytes;
use linkstead_client::arena::message::{Ack, Applied, Input, Join, Joined, Protocols, STATE, State, Ticket};
use linkstead_client::arena::{MatchClient, PendingInput, Refusal, delta};
use linkstead_client::{Client, Options, Rpc};
use prost::Message;
use tokio::time::timeout;
use wire::handshake;
use wire::payload::{self, Head};

use crate::fake_network::{Dials, Server, Text, network, text};

pub const MODULE: i32 = 20;
pub const MATCH: Protocols = Protocols::of(MODULE);

/// A received request.
pub struct Request<Q> {
    type_id: TypeId,
    number: i64,
    pub message: Q,
}

impl Server {
    pub async fn expect<Q: Message + Default, A>(&mut self, rpc: Rpc<Q, A>) -> Request<Q> {
        let mut received = self.next().await.unwrap();
        // The gateway responds to probes, even while the owner is frozen.
        while received.type_id == handshake::KEEP_ALIVE {
            self.send(|out| handshake::keep_alive_answer(out, received.head.session)).await;
            received = self.next().await.unwrap();
        }
        assert_eq!(received.type_id, rpc.type_id, "expected {}", rpc.name);
        Request {
            type_id: rpc.type_id,
            number: received.head.session,
            message: Q::decode(received.body).unwrap(),
        }
    }

    /// Returns the epoch and tick of the next frame, which must be an ack.
    pub async fn expect_ack(&mut self) -> (u64, u64) {
        let Ack { epoch, tick, .. } = self.expect(MATCH.ack).await.message;
        (epoch, tick)
    }

    pub async fn expect_input(&mut self, sequence: u64) -> Request<Input> {
        let input = self.expect(MATCH.input).await;
        assert_eq!(
            (input.message.match_id, input.message.session, input.message.sequence),
            (42, 5, sequence)
        );
        input
    }

    pub async fn expect_nothing(&mut self, millis: u64) {
        let next = timeout(Duration::from_millis(millis), self.next()).await;
        assert!(next.is_err(), "{next:?}");
    }

    async fn frame(&mut self, type_id: TypeId, head: Head, message: impl Message) {
        self.send(|out| payload::encode_frame(out, type_id, head, |out| message.encode(out).unwrap())).await;
    }

    pub async fn reply<Q>(&mut self, request: &Request<Q>, reply: impl Message) {
        self.frame(request.type_id, Head::response(request.number, 0), reply).await;
    }

    pub async fn fail<Q>(&mut self, request: &Request<Q>, code: i64) {
        self.frame(request.type_id, Head::response(request.number, code), ()).await;
    }

    pub async fn reject<Q>(&mut self, request: &Request<Q>, refusal: Refusal) {
        self.fail(request, i64::from(MODULE) << 32 | refusal as i64).await;
    }

    /// Applies an input and echoes its body.
    pub async fn apply(&mut self, input: &Request<Input>, tick: u64) {
        self.reply(input, Applied { tick, reply: input.message.body.clone(), ..Applied::default() }).await;
    }

    pub async fn accept_join(&mut self, epoch: u64, processed: u64) -> Join {
        let join = self.expect(MATCH.join).await;
        self.reply(&join, joined(epoch, processed)).await;
        join.message
    }

    pub async fn push_match(&mut self, protocol: i32, message: impl Message) {
        self.frame(TypeId::new(ModuleId(MODULE), ProtocolId(protocol)), Head::PROTOCOL, message).await;
    }

    pub async fn push_state(&mut self, epoch: u64, tick: u64, age: u64) {
        self.push_match(STATE, state(epoch, tick, age)).await;
    }
}

pub fn joined(epoch: u64, processed: u64) -> Joined {
    Joined { epoch, seat: 3, session: 5, processed, tick_rate: 20, ..Joined::default() }
}

pub fn ticket() -> Ticket {
    Ticket { match_id: 42, token: Bytes::from_static(b"token") }
}

/// Returns a state whose only entity has the text "the tick is N now".
pub fn state(epoch: u64, tick: u64, age: u64) -> State {
    let entity = |tick| text(&format!("the tick is {tick} now")).encode_to_vec();
    let (old, new, mut changes) = (entity(tick - age), entity(tick), Vec::new());
    delta::encode((age > 0).then_some((1, &old[..])).into_iter(), [(1, &new[..])].into_iter(), &mut changes);
    State { match_id: 42, epoch, tick, age, predicted: false, changes: changes.into() }
}

pub fn fire(game: &MatchClient, body: &str) -> PendingInput<Text> {
    game.input::<Text>(&text(body))
}

pub async fn admitted(dials: &mut Dials) -> Server {
    let mut server = dials.recv().await.unwrap();
    server.admit().await;
    server
}

/// Returns a client that has joined in epoch 7.
pub async fn playing(options: Options) -> (MatchClient, Server, Client, Dials) {
    let (net, mut dials) = network(64 * 1024);
    let (client, mut server) = tokio::join!(Client::connect_over(net, options), admitted(&mut dials));
    let client = client.unwrap();
    let (game, _) = tokio::join!(MatchClient::join(&client, MODULE, ticket()), server.accept_join(7, 0));
    (game.unwrap(), server, client, dials)
}
