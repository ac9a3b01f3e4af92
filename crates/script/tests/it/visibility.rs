//! A match of a new build shows only the entities that its `view` lists.

use linkstead::arena::Refusal;
use linkstead::testing::{Result, simulated};
use linkstead_script::Scripts;

use crate::matches::{bid, start};
use crate::{CODE, CURRENT, DATED, Game, Hero, files};

const VIEW: &str = "view: (state, show) => (show(0, { power: state.power }), show(1, state, [0])),";

#[test]
fn new_build_needs_a_view() {
    let refusal = Scripts::from_files(files(&format!("{CURRENT}{}", CODE.replace(VIEW, "")))).err();
    let refusal = refusal.map(|error| error.to_string()).unwrap_or_default();
    assert!(refusal.contains("match Bids: it needs the function `view`"), "{refusal}");
}

#[simulated]
async fn stored_code_without_a_view_shows_its_state() -> Result {
    let cluster = Game::with_code(&format!("{DATED}{}", CODE.replace(VIEW, ""))).cluster().start().await?;
    let seats = start(&cluster, ["ann", "bob"]).await?;
    let seat = &seats[1].1;

    assert_eq!(bid(seat, "").await?, Ok(1));
    assert_ne!(seat.state().unwrap().decode::<Hero>()?[0].1.name, "");
    Ok(())
}

/// The view makes its mistake after the first input.
#[simulated]
async fn only_stored_code_may_lose_its_viewers() -> Result {
    for mistake in ["show(1, state, undefined)", "show(1, state, null)", "show.at(1, state, 0, 0, [0])"] {
        for (first_line, outcome) in [(DATED, Ok(1)), (CURRENT, Err(Refusal::InputInvalid as i32))] {
            let view = format!("view(state, show) {{ show(0, {{}}); if (state.power) {mistake}; }},");
            let game = Game::with_code(&format!("{first_line}{}", CODE.replace(VIEW, &view)));
            let cluster = game.cluster().start().await?;
            let seats = start(&cluster, ["ann", "bob"]).await?;

            assert_eq!(bid(&seats[0].1, "").await?, outcome, "{first_line}{mistake}");
        }
    }
    Ok(())
}
