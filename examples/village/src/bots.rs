//! Bots that wander through doors, visit each other, gather and sow. Each checks every reply against its own count and
//! position.

use linkstead::arena::{Match, Refusal, Zone};
use linkstead::client::Error;
use linkstead::client::arena::{MatchError, Visit, ZoneClient};
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead_kit::messages::PlayerId;
use linkstead_kit::profiles::ProfileRequests;

use crate::map::{DOORS, Map, distance_squared};
use crate::messages::input::Action;
use crate::messages::{Area, Input, Reply, VisitHouse};
use crate::rules::Foul;
use crate::world::World;

const CROSSINGS_PER_LOGIN: u32 = 4;
/// Bots visit the gardens of only this many, so that they compete for plots.
const SHARED_GARDENS: u32 = 2;
const GREETINGS: &[&str] = &["Hello!", "Lovely day.", "Any berries left?", "", "", ""];

pub struct Wanderer;

impl Scenario for Wanderer {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let client = bot.client();
        let world =
            bot.timed("enter", ZoneClient::resume(&client, Area::MODULE, "square")).await.map_err(failed)?;
        let mut visit = world.visit();
        let mut berries = None;

        for _ in 0..CROSSINGS_PER_LOGIN {
            if !visit.zone().contains(':') && bot.random.below(2) == 0 {
                visit_neighbour(bot).await?;
            } else {
                wander(bot, &visit, &mut berries).await?;
            }
            if bot.is_over() {
                break;
            }
            visit = bot.timed("cross", world.next_visit()).await.map_err(failed)?;
        }
        bot.timed("leave", world.leave()).await.map_err(failed)
    }
}

async fn visit_neighbour(bot: &mut Bot) -> Result<(), Failure> {
    let to_garden = bot.random.below(3) > 0;
    let owners = if to_garden { bot.bots().min(SHARED_GARDENS) } else { bot.bots() };
    let index = bot.random.below(owners.into()) as u32;
    let owner = PlayerId::default().with_account(bot.account_of(index));
    let name = bot.request(ProfileRequests::GET, owner).await?.name;
    bot.request(World::VISIT, VisitHouse { name, to_garden }).await
}

/// Walks to two of the nearer bushes or plots, if the zone has any, and then through a door.
async fn wander(bot: &mut Bot, visit: &Visit, berries: &mut Option<u32>) -> Result<(), Failure> {
    let map = Map::of(visit.zone());
    let greeting = bot.random.pick(GREETINGS).copied().unwrap_or_default();
    let Some(mut tile) = act(bot, visit, berries, Action::Chat(greeting.into())).await? else {
        return Ok(());
    };

    for symbols in ["*p", "*p", DOORS] {
        let mut goals: Vec<u32> = map.find(symbols).collect();
        goals.sort_by_key(|goal| distance_squared(tile, *goal));
        goals.truncate(5);
        let Some(&goal) = bot.random.pick(&goals) else { continue };

        let walks = map.walks(goal);
        while tile != goal && !bot.is_over() {
            let walled_in =
                || Failure::Check(format!("no walk leads from tile {tile} to {goal} in {}", visit.zone()));
            let step = walks.iter().find(|walk| walk.tile == tile).ok_or_else(walled_in)?.back;
            let Some(reached) = act(bot, visit, berries, Action::Step(step)).await? else { return Ok(()) };
            bot.check(reached == step, format!("a step to tile {step} ended on {reached}"))?;
            tile = reached;
        }
        if tile == goal && map.at(goal) == 'p' {
            sow(bot, visit, goal).await?;
        }
    }
    Ok(())
}

/// The invariant checks the payments.
async fn sow(bot: &mut Bot, visit: &Visit, tile: u32) -> Result<(), Failure> {
    let input = Input { action: Some(Action::Sow(tile)) };
    let code = match bot.timed("sow", visit.input::<Reply>(&input)).await {
        Ok(reply) => reply.outcome.err().unwrap_or(0),
        Err(MatchError::Ended { .. }) => 0,
        Err(error) => return Err(failed(error)),
    };

    let expected = [0, Foul::PlotTaken as i32, Foul::NoSeed as i32, Refusal::Recovering as i32];
    bot.check(expected.contains(&code), format!("sowing on tile {tile} was rejected with {code}"))
}

/// Returns the bot's tile after an input, or `None` if the visit has ended.
async fn act(
    bot: &mut Bot,
    visit: &Visit,
    berries: &mut Option<u32>,
    action: Action,
) -> Result<Option<u32>, Failure> {
    let input = Input { action: Some(action) };
    let reply = match bot.timed("input", visit.input::<Reply>(&input)).await {
        Ok(reply) => {
            reply.outcome.map_err(|code| Failure::Check(format!("{input:?} was rejected with {code}")))?
        }
        Err(MatchError::Ended { applied }) => {
            // An input without a reply may have gathered a berry.
            berries.take_if(|_| applied);
            return Ok(None);
        }
        Err(error) => return Err(failed(error)),
    };

    let adds_up = berries.is_none_or(|count| reply.berries == count + u32::from(reply.has_gathered));
    bot.check(adds_up, format!("{input:?} with {berries:?} berries got {reply:?} in {}", visit.zone()))?;
    *berries = Some(reply.berries);
    Ok(Some(reply.tile))
}

/// Separates an outage from a wrong result, which alone fails a simulation.
fn failed(error: MatchError) -> Failure {
    match error {
        MatchError::Client(error) => Failure::Request { step: "zone", error },
        MatchError::Unreachable { after, .. } => {
            Failure::Request { step: "zone", error: Error::Timeout(after) }
        }
        // The outage has lasted longer than the grace period, or no host has taken the player.
        MatchError::NoZone(_) => Failure::NoPush { name: "the next zone", within: Area::GRACE },
        error => Failure::Check(format!("failed to stay in the village: {error}")),
    }
}
