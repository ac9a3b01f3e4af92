//! Turn-based matches.

use std::time::Duration;

use linkstead::arena::Refusal;
use linkstead::client::arena::MatchClient;
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};

use crate::{Game, Hero, call, order, power};

/// Returns the players by seat.
pub async fn start(cluster: &Cluster, accounts: [&str; 2]) -> Result<Vec<(Player, MatchClient)>> {
    let mut players = Vec::new();
    for account in accounts {
        players.push(cluster.player(account).await?);
        call(players.last().unwrap(), "queue", "", 0).await?;
    }

    let mut seats = Vec::new();
    for player in players {
        let seat = MatchClient::join_current(&player, 2).await?;
        seats.push((player, seat));
    }
    seats.sort_by_key(|(_, seat)| seat.seat());
    Ok(seats)
}

pub async fn bid(seat: &MatchClient, mistake: &str) -> Result<Result<i64, i32>> {
    Ok(seat.input::<Hero>(&order(mistake, 0)).await?.outcome.map(|state| state.power))
}

/// The rules also add a global counter, which must be 0 in every call.
#[simulated]
async fn match_survives_mistakes_and_a_crash() -> Result {
    let mut cluster = Game::new().cluster().providers(2).start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let [(winner, first), (_, second)] = &seats[..] else { unreachable!() };

    assert_eq!(bid(first, "").await?, Ok(1));
    assert_eq!(bid(second, "refuse").await?, Err(1));
    for mistake in ["throw", "recurse", "heap"] {
        assert_eq!(bid(second, mistake).await?, Err(Refusal::InputInvalid as i32));
    }

    cluster.crash_match_host(first.match_id()).await?;
    assert_eq!(bid(second, "").await?, Ok(2));
    cluster.check_replay(first.match_id()).await?;

    let entities = |seat: &MatchClient| seat.state().unwrap().decode::<Hero>().unwrap().len();
    assert_eq!([entities(first), entities(second)], [2, 1]);

    cluster.advance(Duration::from_secs(601)).await?;
    first.ended().await?;
    eventually("the winner is paid, less the entry", async || Ok(power(winner, winner.account()).await? == 1))
        .await
}
