//! Ready checks and matchmaking.

use linkstead::arena::{Context, Hooks, Match, Queue, Rejection, Seat, View};
use linkstead::prelude::DbExt;
use linkstead::testing::{Cluster, Player, Result, eventually, expect_value, simulated};
use linkstead_kit::messages::*;
use linkstead_kit::parties::{PartyError, PartyRequests};
use linkstead_kit::{Kit, KitError};

use crate::world::*;

/// A match in which nothing happens.
struct Idle;

impl Match for Idle {
    const MODULE: i32 = 20;
    const NAME: &'static str = "Idle";
    const BUILD: &'static str = "1";

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

/// Returns a party of two in a ready check for a match of three.
async fn checking() -> Result<(Cluster, Player, Player)> {
    let game = || {
        let builder = linkstead::provider("game").with(Kit::new().chat().party_queue::<Idle>("trio"));
        builder.matches::<Idle>(|_| Ok(Hooks::new().queue(Queue::new("trio", 3..=3, &()))))
    };
    let cluster = Cluster::builder(game).providers(2).set("game.kit.parties.members_max", 2).start().await?;
    let leader = cluster.player("leader").await?;
    let member = cluster.player("member").await?;
    let party = leader.request(PartyRequests::CREATE, empty()).await?;
    refused(member.request(PartyRequests::JOIN, party).await, KitError::NotInvited);
    leader.request(PartyRequests::INVITE, id(&member)).await?;
    member.request(PartyRequests::JOIN, party).await?;
    refused(member.request(PartyRequests::START_CHECK, trio()).await, KitError::NotPermitted);
    refused(
        leader.request(PartyRequests::START_CHECK, trio().with_queue("x")).await,
        PartyError::NoSuchQueue,
    );
    leader.request(PartyRequests::START_CHECK, trio()).await?;
    Ok((cluster, leader, member))
}

fn trio() -> ReadyCheck {
    ReadyCheck::default().with_queue("trio")
}

fn ready() -> Readiness {
    Readiness::default().with_is_ready(true)
}

fn is(state: PartyState) -> impl Fn(&OwnParty) -> bool {
    move |own| own.party.as_ref().is_some_and(|party| party.state() == state)
}

#[tokio::test]
async fn ready_party_gets_one_match() -> Result {
    let (cluster, leader, member) = checking().await?;
    let mut own = leader.subscribe(PartyRequests::MINE, empty()).await?;
    member.request(PartyRequests::SET_READY, ready()).await?;
    let solo = cluster.player("solo").await?;
    leader.request(PartyRequests::INVITE, id(&solo)).await?;
    let party = PartyId::default().with_id(solo.expect_push::<PartyInvited>().await?.id);
    refused(solo.request(PartyRequests::JOIN, party).await, PartyError::PartyFull);
    expect_value(&mut own, is(PartyState::Queued)).await?;
    solo.request(PartyRequests::CREATE, empty()).await?;
    solo.request(PartyRequests::START_CHECK, trio()).await?;
    expect_value(&mut own, is(PartyState::Idle)).await?;
    let arena = cluster.arena::<Idle>()?;
    let seats =
        cluster.db()?.transact(|tx| Ok([arena.current(tx, "leader")?, arena.current(tx, "member")?])).await?;
    assert!(seats[0].is_some() && seats[0] == seats[1], "{seats:?}");
    send(&member, &Conversation::party(), "go").await?;
    assert_eq!(texts(&leader, &Conversation::party()).await?, ["go"]);
    assert!(texts(&solo, &Conversation::party()).await?.is_empty());
    Ok(())
}

#[simulated]
async fn logout_takes_the_party_out_of_the_queue() -> Result {
    let (cluster, leader, member) = checking().await?;
    member.request(PartyRequests::SET_READY, ready()).await?;
    let arena = cluster.arena::<Idle>()?;
    let db = cluster.db()?;
    let queued = || db.transact(|tx| Ok(arena.queued(tx, "member")?));
    assert!(queued().await?.is_some());
    leader.close().await;
    eventually("the party has left the queue", async || Ok(queued().await?.is_none())).await?;
    let party = member.request(PartyRequests::MINE, empty()).await?.party.unwrap_or_default();
    assert_eq!((party.leader.as_str(), party.members.len()), ("member", 1));
    Ok(())
}

#[simulated]
async fn unanswered_check_ends() -> Result {
    let (cluster, leader, member) = checking().await?;
    let mut own = leader.subscribe(PartyRequests::MINE, empty()).await?;
    expect_value(&mut own, is(PartyState::Checking)).await?;
    cluster.advance(std::time::Duration::from_secs(31)).await?;
    expect_value(&mut own, is(PartyState::Idle)).await?;
    refused(member.request(PartyRequests::SET_READY, ready()).await, PartyError::NoReadyCheck);
    Ok(())
}
