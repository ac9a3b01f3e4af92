//! The rules, erasure, and the bots under faults. `clients/js/browser/village.test.js` plays the page.

use std::time::Duration;

use linkstead::arena::{Match, MatchTester, Viewer};
use linkstead::client::arena::{Visit, ZoneClient};
use linkstead::serde_json::json;
use linkstead::testing::{Cluster, Failure, Player, Result, Simulation, StorageFault, eventually, simulated};
use linkstead_kit::messages::DisplayName;
use linkstead_kit::profiles::ProfileRequests;
use tokio::time::{Instant, sleep_until, timeout_at};
use village::gardens::Gardens;
use village::map::Map;
use village::messages::input::Action;
use village::messages::{Area, Furniture, Garden, Input, Reply, Sprite, Traveller, VisitHouse};
use village::rules::{Foul, RIPENING};
use village::world::World;

fn tile(column: u32, row: u32) -> u32 {
    64 * row + column
}

fn place(kind: &str, tile: u32) -> Action {
    Action::Place(Furniture { tile, kind: kind.into() })
}

/// Returns a zone with Ann in seat 0 and Bob in seat 1. In the field, Ann is in column 1 of row 6.
fn zone(name: &str) -> Result<MatchTester<Area>> {
    let mut zone = MatchTester::zone(name)?;
    zone.enter(0, "ann", &Traveller::default());
    zone.enter(1, "bob", &Traveller::default());
    zone.tick()?;
    Ok(zone)
}

/// Runs one tick with these inputs of Ann, and returns the first rejection.
fn act(zone: &mut MatchTester<Area>, actions: impl IntoIterator<Item = Action>) -> Result<Option<i32>> {
    for action in actions {
        zone.input(0, &Input { action: Some(action) });
    }
    Ok(zone.tick()?.into_iter().find_map(|outcome| outcome.err()))
}

#[test]
fn invalid_inputs_are_rejected() -> Result {
    for (name, action, foul) in [
        ("field", Action::Step(tile(3, 6)), Foul::BadTile),
        ("field", Action::Step(u32::MAX), Foul::BadTile),
        ("field", Action::Chat("a".repeat(81)), Foul::BadInput),
        ("garden:bob", Action::Sow(tile(3, 2)), Foul::BadTile),
        ("garden:bob", Action::Sow(u32::MAX), Foul::BadTile),
        ("house:bob", place("bed", tile(1, 1)), Foul::NotAtHome),
        ("house:ann", place("bed", u32::MAX), Foul::BadTile),
        ("house:ann", place("villager", tile(1, 1)), Foul::BadInput),
    ] {
        assert_eq!(act(&mut zone(name)?, [action])?, Some(foul as i32));
    }
    Ok(())
}

#[test]
fn every_arrival_can_walk_to_a_door() -> Result {
    for from in ["", "field", "house:ann", "garden:ann"] {
        let mut square = MatchTester::<Area>::zone("square")?;
        (0..40).for_each(|seat| square.enter_from(from, seat, &format!("p{seat}"), &Traveller::default()));
        square.tick()?;

        let map = Map::of("square");
        for seat in 0..40 {
            let walks = map.walks(square.view(Viewer::Seat(seat))[&seat].tile);
            assert!(walks.iter().any(|walk| map.at(walk.tile) == 'F'), "seat {seat} from {from:?}");
        }
    }
    Ok(())
}

#[test]
fn steps_beyond_a_burst_are_rejected() -> Result {
    let mut field = zone("field")?;
    let step = |column| Action::Step(tile(column, 6));
    assert_eq!(act(&mut field, (2..8).map(step))?, None);
    assert_eq!(act(&mut field, (8..14).map(step))?, Some(Foul::TooFast as i32));
    Ok(())
}

#[test]
fn bush_regrows_while_the_field_sleeps() -> Result {
    let mut field = zone("field")?;
    let gather = || [tile(2, 5), tile(3, 5)].map(Action::Step);
    act(&mut field, [Action::Step(tile(2, 6))])?;
    act(&mut field, gather())?;
    act(&mut field, gather())?;
    assert_eq!(field.events().len(), 1);

    field.wake(Duration::from_secs(20));
    field.tick()?;
    act(&mut field, gather())?;
    assert_eq!(field.events().len(), 2);
    Ok(())
}

#[test]
fn chat_reaches_only_nearby_players() -> Result {
    let mut field = zone("field")?;
    act(&mut field, [Action::Chat("Hello".into())])?;
    assert_eq!(field.view(Viewer::Seat(1))[&0].text, "Hello");

    for column in 2..=16 {
        act(&mut field, [Action::Step(tile(column, 6))])?;
    }
    assert!(!field.view(Viewer::Seat(1)).contains_key(&0));
    Ok(())
}

async fn visit_ann(player: &Player) -> Result<(ZoneClient, Visit)> {
    let world = ZoneClient::enter(player, Area::MODULE, "square").await?;
    player.request(World::VISIT, VisitHouse { name: "Annabel".into(), to_garden: false }).await?;
    let house = world.next_visit().await?;
    assert_eq!(house.zone(), "house:ann");
    Ok((world, house))
}

async fn has_bed(house: &Visit) -> Result<bool> {
    let sprites = house.next_state().await.expect("the visit continues").decode::<Sprite>()?;
    Ok(sprites.iter().any(|(_, sprite)| sprite.kind == "bed"))
}

/// The guest returns to the square, and a new player with the same account ID finds the house empty.
#[simulated]
async fn erasure_resets_the_house() -> Result {
    let cluster = Cluster::start(village::provider).await?;
    let name = DisplayName::default().with_name("Annabel");
    let ann = cluster.player("ann").await?;
    ann.request(ProfileRequests::RENAME, name.clone()).await?;
    let (_owner, house) = visit_ann(&ann).await?;
    house.input::<Reply>(&Input { action: Some(place("bed", tile(1, 1))) }).await?;
    let bob = cluster.player("bob").await?;
    let (guest, house) = visit_ann(&bob).await?;
    assert!(has_bed(&house).await?);

    cluster.call_function("support.erasure.now", json!({ "account": "ann" }))?.await?;
    assert_eq!(guest.next_visit().await?.zone(), "square");
    eventually("the erasure is complete", async || Ok(cluster.player("ann").await.is_ok())).await?;

    let ann = cluster.player("ann").await?;
    ann.request(ProfileRequests::RENAME, name).await?;
    let (_owner, house) = visit_ann(&ann).await?;
    assert!(!has_bed(&house).await?);
    Ok(())
}

/// The garden sleeps before its crop is ripe, and no player wakes it.
#[simulated]
async fn sown_seed_ripens_in_a_sleeping_garden() -> Result {
    let cluster = Cluster::start(village::provider).await?;
    let ann = cluster.player("ann").await?;
    ann.request(ProfileRequests::RENAME, DisplayName::default().with_name("Annabel")).await?;
    let world = ZoneClient::enter(&ann, Area::MODULE, "square").await?;
    ann.request(World::VISIT, VisitHouse { name: "Annabel".into(), to_garden: true }).await?;
    let garden = world.next_visit().await?;

    let mut codes = Vec::new();
    let plots = [(7, 2), (7, 2), (7, 4), (5, 2), (5, 4)].map(|(column, row)| Action::Sow(tile(column, row)));
    for action in [8, 7, 6].map(|column| Action::Step(tile(column, 3))).into_iter().chain(plots) {
        codes.extend(garden.input::<Reply>(&Input { action: Some(action) }).await?.outcome.err());
    }
    assert_eq!(codes, [Foul::PlotTaken as i32, Foul::NoSeed as i32]);
    world.leave().await?;
    assert_eq!(ann.request(Gardens::OWN, ()).await?, Garden { growing: 3, ripe: 0 });

    let zones = cluster.zones::<Area>()?;
    eventually("it sleeps", async || Ok(zones.describe("garden:ann").await?["state"] == "sleeping")).await?;
    cluster.advance(RIPENING).await?;
    let is_listed = async || {
        let listed = ann.request(Gardens::RIPE, ()).await?.gardens;
        Ok(listed.first().is_some_and(|it| it.name == "Annabel" && it.ripe == 3))
    };
    eventually("it is listed as ripe", is_listed).await
}

/// The seeds lane runs many more seeds.
#[test]
fn first_seed_passes() -> Result {
    Cluster::builder(village::provider).providers(3).linkds(2).simulated(0).run_bots(6, 10)
}

/// `UPDATE_EXPECT=1` rewrites the file.
#[test]
fn browser_types_match_the_modules() -> Result {
    expect_test::expect_file!["../../web/village.js"].assert_eq(&village::provider().types_js()?);
    Ok(())
}

/// The fault of the square's host stays. Some of the players have their sessions there too.
async fn square_outlives(fault: impl Fn(&Simulation, &str) -> Result) -> Result {
    let cluster = Cluster::builder(village::provider).providers(2).start().await?;
    let mut visitors = Vec::new();
    for number in 0..6 {
        let player = cluster.player(&format!("player{number}")).await?;
        visitors.push((ZoneClient::enter(&player, Area::MODULE, "square").await?, player));
    }
    let id = visitors[0].0.visit().match_id();
    let host = cluster.match_host(id).await?;

    // Sleep: virtual time, until all commits are written.
    sleep_until(Instant::now() + Duration::from_secs(3)).await;
    fault(&cluster.simulation()?, &format!("game-{}", host + 1))?;
    let recovered = Instant::now() + Duration::from_secs(15);

    let chat = Input { action: Some(Action::Chat("Hello".into())) };
    let inputs: Vec<_> = visitors.iter().map(|(world, _)| world.visit().input::<Reply>(&chat)).collect();
    for input in inputs {
        timeout_at(recovered, input).await??;
    }

    // Sleep: virtual time, until the end of the recovery.
    sleep_until(recovered).await;
    for number in 0..6 {
        let enter = async {
            let newcomer = cluster.player(&format!("newcomer{number}")).await?;
            let world = ZoneClient::enter(&newcomer, Area::MODULE, "square").await?;
            Ok::<_, Failure>(world.visit().input::<Reply>(&chat).await?)
        };
        timeout_at(Instant::now() + Duration::from_secs(2), enter).await??;
    }
    Ok(())
}

#[simulated]
async fn square_outlives_its_hosts_stalled_storage() -> Result {
    square_outlives(|simulation, host| Ok(simulation.set_storage_fault(host, Some(StorageFault::Stalled))?))
        .await
}

#[simulated]
async fn square_outlives_its_hosts_failing_storage() -> Result {
    square_outlives(|simulation, host| Ok(simulation.set_storage_fault(host, Some(StorageFault::Failing))?))
        .await
}

#[simulated]
async fn square_outlives_its_hosts_global_cache() -> Result {
    square_outlives(|simulation, host| Ok(simulation.partition(host, "global-cache-1")?)).await
}
