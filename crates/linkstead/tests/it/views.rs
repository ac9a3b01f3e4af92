//! The updates of views wait at the provider while the linkd has not confirmed earlier ones.

use base::{LinkSid, ProtocolId, TypeId};
use linkstead::prelude::*;
use linkstead::testing::simulated;
use prost::Message;
use wire::link;
use wire::payload::Head;
use wire::view::{SUBSCRIBE, Subscribe, UPDATE, Update, delta};

use crate::linkd::{Provider, pair, sent};

const WINDOW: usize = 64;
const SUBSCRIBERS: usize = 100;
const WRITER: u64 = 1_000;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "score", id = 1, key = u64, durability = "sync")]
struct Score {
    #[prost(uint64, tag = "1")]
    points: u64,
}

struct Scores(Table<u64, Score>);

#[module(id = 41)]
impl Scores {
    #[view]
    fn shared(&self, tx: &mut DbTx, _: ()) -> Result<u64> {
        Ok(self.0.get(tx, &1)?.map_or(0, |score| score.points))
    }

    #[view]
    fn own(&self, tx: &mut DbTx, _subscriber: &Subscriber, _: ()) -> Result<u64> {
        self.shared(tx, ())
    }

    #[handler]
    async fn set(&self, tx: &mut Tx, points: u64) -> Result<()> {
        Ok(self.0.put(tx, &1, Score { points })?)
    }
}

/// A linkd that confirms updates only on demand.
struct Observer {
    provider: Provider,
    values: Vec<u64>,
    /// The frames that have carried the values.
    messages: usize,
    unanswered: Vec<u64>,
}

impl Observer {
    /// Handles one frame, and returns whether it is the writer's reply.
    async fn receive(&mut self) -> bool {
        let frame = self.provider.next().await;
        if frame.meta.kind == link::CHECK {
            self.unanswered.push(frame.meta.call);
            return false;
        }
        let sent = sent(&frame);
        if sent.type_id.protocol() == ProtocolId(UPDATE) {
            // The values are too short to refer to their predecessors.
            let value =
                delta::apply(&[], &sent.message::<Update>().pieces).expect("a small value is sent whole");
            let value = u64::decode(value).expect("the value is a number");
            self.values.extend(sent.sids.iter().map(|_| value));
            self.messages += 1;
        }
        sent.sids == [LinkSid(WRITER)]
    }

    async fn write(&mut self, points: u64) {
        self.provider.request(WRITER, Scores::SET, points as i64, &points);
        while !self.receive().await {}
    }
}

#[simulated]
async fn updates_coalesce_while_the_linkd_is_behind() {
    for view in [Scores::SHARED.type_id, Scores::OWN.type_id] {
        let game = linkstead::provider("scores").module(|setup| Ok(Scores(setup.table()?)));
        let (_running, _gateway, provider) = pair(game, crate::config()).await;
        let mut linkd = Observer { provider, values: Vec::new(), messages: 0, unanswered: Vec::new() };
        linkd.provider.open(WRITER, "writer", None);
        linkd.write(1).await;
        let subscribe = TypeId::new(view.module(), ProtocolId(SUBSCRIBE));
        let request = Subscribe { subscription: 1, view: view.protocol().0, ..Subscribe::default() };
        for sid in 1..=SUBSCRIBERS as u64 {
            linkd.provider.open(sid, &format!("player-{sid}"), None);
            linkd.provider.dispatch(sid, subscribe, Head::request(1), &request.encode_to_vec());
        }
        while linkd.values.len() < WINDOW {
            linkd.receive().await;
        }
        for points in 2..=9 {
            linkd.write(points).await;
        }
        assert_eq!(linkd.values, [1; WINDOW], "only replies pass a full window");
        while linkd.values.iter().filter(|points| **points == 9).count() < SUBSCRIBERS {
            for call in linkd.unanswered.drain(..) {
                linkd.provider.link.reply(call, &()).unwrap();
            }
            linkd.receive().await;
        }
    }
}

#[simulated]
async fn subscribers_in_step_share_one_message() {
    let game = linkstead::provider("scores").module(|setup| Ok(Scores(setup.table()?)));
    let (_running, _gateway, provider) = pair(game, crate::config()).await;
    let mut linkd = Observer { provider, values: Vec::new(), messages: 0, unanswered: Vec::new() };
    linkd.provider.open(WRITER, "writer", None);
    linkd.write(1).await;

    let view = Scores::SHARED.type_id;
    let subscribe = TypeId::new(view.module(), ProtocolId(SUBSCRIBE));
    let request = Subscribe { subscription: 1, view: view.protocol().0, ..Subscribe::default() };
    for sid in 1..=10 {
        linkd.provider.open(sid, &format!("player-{sid}"), None);
        linkd.provider.dispatch(sid, subscribe, Head::request(1), &request.encode_to_vec());
    }
    while linkd.values.len() < 10 {
        linkd.receive().await;
    }

    linkd.messages = 0;
    linkd.write(2).await;
    while linkd.values.len() < 20 {
        linkd.receive().await;
    }
    assert_eq!((&linkd.values[10..], linkd.messages), (&[2; 10][..], 1));
}
