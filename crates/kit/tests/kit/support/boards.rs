//! A player's entries on the leaderboards.

use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::Kit;
use linkstead_kit::leaderboards::{Board, Leaderboards};
use serde_json::json;

use super::column;

const BOARDS: [&str; 3] = ["laps", "coins", "wins"];

struct Scorer(Leaderboards);

#[module(id = 1)]
impl Scorer {
    #[handler]
    async fn score(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let player = tx.account().clone();
        BOARDS.iter().try_for_each(|board| self.0.submit(tx, board, &player, 7).map(drop))
    }
}

#[simulated]
async fn entries_of_a_player_come_in_pages() -> testing::Result {
    let game = || {
        let kit = Kit::new().leaderboards(BOARDS.map(Board::new));
        linkstead::provider("game").module(|setup| Leaderboards::open(setup).map(Scorer)).with(kit)
    };
    let cluster = Cluster::builder(game).set("game.kit.page_max", 2).start().await?;
    cluster.player("ann").await?.request(Scorer::SCORE, ()).await?;

    let page = |token| {
        cluster.call_function("support.board.entries", json!({ "account": "ann", "page_token": token }))
    };
    let first = page(json!(""))?.await?;
    assert_eq!(column(&first["entries"], "board"), json!(["coins", "laps"]));
    let second = page(first["next"].clone())?.await?;
    assert_eq!([column(&second["entries"], "points"), second["next"].clone()], [json!([7]), json!("")]);
    assert!(page(json!("x"))?.await.is_err());
    Ok(())
}
