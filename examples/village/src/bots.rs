//! Bots that wander through doors, visit each other and gather. Each checks every reply against its own count and
//! position.

use linkstead::arena::{Match, Zone};
use linkstead::client::Error;
use linkstead::client::arena::{MatchError, Visit, ZoneClient};
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead_kit::messages::PlayerId;
use linkstead_kit::profiles::ProfileRequests;

use crate::map::{DOORS, Map, distance_squared};
use crate::messages::input::Action;
use crate::messages::{Area, Input, Reply, VisitHouse};
use crate::world::World;

const CROSSINGS_PER_LOGIN: u32 = 4;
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
            if !visit.zone().starts_with("house:") && bot.random.below(5) == 0 {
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
    let index = bot.random.below(bot.bots().into()) as u32;
    let owner = PlayerId::default().with_account(bot.account_of(index));
    let name = bot.request(ProfileRequests::GET, owner).await?.name;
    bot.request(World::VISIT, VisitHouse { name }).await
}

/// Walks to two of the nearer bushes, if the zone has any, and then through a door.
async fn wander(bot: &mut Bot, visit: &Visit, berries: &mut Option<u32>) -> Result<(), Failure> {
    let map = Map::of(visit.zone());
    let greeting = bot.random.pick(GREETINGS).copied().unwrap_or_default();
    let Some(mut tile) = act(bot, visit, berries, Action::Chat(greeting.into())).await? else {
        return Ok(());
    };

    for symbols in ["*", "*", DOORS] {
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
    }
    Ok(())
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
