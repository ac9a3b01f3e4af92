//! Queues and lobbies, as a script sees them.

use linkstead::client::arena::MatchClient;
use linkstead::testing::{Failure, Result, eventually, simulated};

use crate::{CURRENT, Game, Hero, eval, order};

#[simulated]
async fn lobby_has_settings_and_outlasts_its_match() -> Result {
    let code = Game::eval_code(CURRENT)
        .replace("id: 2, state:", "id: 2, setup: Price, state:")
        .replace("  init(play) {", "  init(play, { id }) {\n    if (id) return { name: id };");
    let cluster = Game::with_code(&code).cluster().start().await?;
    let ann = cluster.player("ann").await?;
    let run = async |code: &str| eval(&cluster, code).await.map_err(Failure::new);

    let code = run("bids.openLobby(tx, 'pair', { players: ['ann'] })").await?;
    run("bids.editLobby(tx, 'ann', { name: 'Late night', settings: { map: 'ice' } })").await?;
    run("bids.editLobby(tx, 'ann', { isListed: true })").await?;
    let listed = "['ice', 'sand'].map((map) => bids.lobbies(tx, 'pair', { map }).map((it) => `${it.name} ${it.leader}`))";
    assert_eq!(run(listed).await?, "Late night ann,");

    for _ in 0..2 {
        run(&format!("for (const it of ['bob', 'ann']) bids.joinLobby(tx, '{code}', {{ players: [it] }})"))
            .await?;
        run("bids.setReady(tx, 'bob', true)").await?;
        let status = "const { players, ready, settings } = bids.queueStatus(tx, 'bob'); [players, ready, ...settings].join(' ')";
        assert_eq!(run(status).await?, "ann,bob bob map,ice");

        run("bids.startLobby(tx, 'ann', { setup: { id: bids.queueStatus(tx, 'ann').settings.get('map') } })")
            .await?;
        assert_eq!(run("bids.openMatches(tx, 'bob')[0].lobby").await?, code);
        let seat = MatchClient::join_current(&ann, 2).await?;
        let reply = seat.input::<Hero>(&order("=play.finish({}, [0]), state.name", 0)).await?;
        assert_eq!(reply.outcome.unwrap().name, "ice");
        seat.ended().await?;
    }
    Ok(())
}

#[simulated]
async fn queue_requires_attributes_and_acceptance() -> Result {
    let code = Game::eval_code(CURRENT).replace("[2, 2]", "[2, 2], require: ['mode'], acceptWithin: '1m'");
    let cluster = Game::with_code(&code).cluster().start().await?;
    let run = async |code: &str| eval(&cluster, code).await.map_err(Failure::new);

    let misspelt = run("bids.enqueue(tx, 'pair', { players: ['ann'], attributes: { mdoe: 'hard' } })").await;
    assert!(misspelt.unwrap_err().to_string().contains("mdoe"));

    for (player, mode) in [("ann", "hard"), ("bob", "easy"), ("cat", "hard")] {
        run(&format!(
            "bids.enqueue(tx, 'pair', {{ players: ['{player}'], attributes: {{ mode: '{mode}' }} }})"
        ))
        .await?;
    }
    eventually("a match forms", async || Ok(run("bids.queueStatus(tx, 'ann').players").await? == "ann,cat"))
        .await?;
    assert_eq!(run("bids.current(tx, 'ann')").await?, "undefined");

    run("bids.accept(tx, 'ann'); bids.accept(tx, 'cat')").await?;
    eventually("it starts", async || Ok(run("bids.current(tx, 'ann')").await? != "undefined")).await
}
