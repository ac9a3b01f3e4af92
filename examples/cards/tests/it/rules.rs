//! The rules of a duel, without a cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use cards::design;
use cards::duels::{Duel, Foul};
use cards::messages::{Deck, DuelSetup, DuelSummary, PlayCard};
use linkstead::arena::{MatchRequest, MatchTester, Viewer};
use linkstead::testing::Result;

/// Both players have the strengths 1, 4 and 9. Returns the duel, the seat that leads and the other seat.
fn start() -> Result<(MatchTester<Duel>, u32, u32)> {
    let deck = Deck { names: ["Leaf", "Peak", "Crown"].map(String::from).into() };
    let request = MatchRequest::new("duel", &DuelSetup { turn_seconds: 60 });
    let request = request.player("ann").payload("ann", &deck).player("bob").payload("bob", &deck);
    let data = design::schema().build(design::PATH, &Default::default())?.data;
    let mut duel = MatchTester::with_data(&request, data)?;
    duel.tick()?;
    let first = duel.turn()[0];
    Ok((duel, first, 1 - first))
}

fn play(duel: &mut MatchTester<Duel>, seat: u32, name: &str) -> Result<(), i32> {
    duel.input(seat, &PlayCard { name: name.into() });
    duel.tick().expect("the tick passes the checks")[0]
}

#[test]
fn most_tricks_win_and_equal_tricks_draw() -> Result {
    for (names, is_draw) in [
        (["Crown", "Leaf", "Peak", "Leaf", "Peak", "Crown"], false),
        (["Crown", "Crown", "Peak", "Leaf", "Peak", "Leaf"], true),
    ] {
        let (mut duel, first, second) = start()?;
        for (seat, name) in [first, second, second, first, first, second].into_iter().zip(names) {
            assert_eq!(duel.turn(), [seat]);
            assert_eq!(play(&mut duel, seat, name), Ok(()));
        }
        assert_eq!(duel.summary(), Some(DuelSummary { winner: (!is_draw).then_some(second) }));
    }
    Ok(())
}

#[test]
fn fouls_change_nothing() -> Result {
    let (mut duel, first, second) = start()?;
    assert_eq!(play(&mut duel, second, "Leaf"), Err(Foul::NotYourTurn as i32));
    assert_eq!(play(&mut duel, first, "Leaf"), Ok(()));
    assert_eq!(play(&mut duel, second, "Crown"), Ok(()));
    assert_eq!(play(&mut duel, second, "Crown"), Err(Foul::NotInHand as i32));
    Ok(())
}

#[test]
fn player_sees_only_its_own_hand() -> Result {
    let (duel, ..) = start()?;
    for (seat, sizes) in [(0, [3, 0]), (1, [0, 3])] {
        let sides = duel.view(Viewer::Seat(seat)).into_values().flat_map(|state| state.sides);
        assert_eq!(sides.map(|side| side.hand.len()).collect::<Vec<_>>(), sizes);
    }
    Ok(())
}

#[test]
fn each_move_restarts_the_timer_and_a_late_one_loses() -> Result {
    let (mut duel, first, second) = start()?;
    for seat in [first, second] {
        duel.advance(Duration::from_secs(59));
        assert_eq!(play(&mut duel, seat, "Leaf"), Ok(()));
    }
    duel.advance(Duration::from_secs(60));
    assert!(play(&mut duel, second, "Crown").is_err());
    assert_eq!(duel.summary(), Some(DuelSummary { winner: Some(first) }));
    Ok(())
}

#[test]
fn leaving_concedes() -> Result {
    let (mut duel, first, second) = start()?;
    duel.leave(second);
    duel.tick()?;
    assert_eq!(duel.summary(), Some(DuelSummary { winner: Some(first) }));
    Ok(())
}

/// The player leads or answers with its cards in their order.
#[test]
fn computer_answers_with_its_cheapest_winning_card() -> Result {
    let deck = Deck { names: ["Peak", "Leaf", "Star"].map(String::from).into() };
    let mut winners = BTreeSet::new();
    for seed in 0..20 {
        let request = MatchRequest::new("duel", &DuelSetup { turn_seconds: 60 }).seed(seed);
        let data = design::schema().build(design::PATH, &Default::default())?.data;
        let mut duel =
            MatchTester::<Duel>::with_data(&request.player("ann").payload("ann", &deck).bot(), data)?;
        duel.tick()?;

        for _ in 0..6 {
            let sides = duel.game().unwrap().0.sides.clone();
            if duel.turn() == [0] {
                assert_eq!(play(&mut duel, 0, &sides[0].hand[0].name), Ok(()));
                continue;
            }
            duel.advance(Duration::from_secs(1));
            duel.tick()?;

            let trick = sides[1].played.len();
            let Some(lead) = sides[0].played.get(trick) else { continue };
            let hand: BTreeSet<_> = sides[1].hand.iter().map(|card| card.strength).collect();
            let best = hand.range(lead.strength + 1..).next().or(hand.first());
            assert_eq!(Some(&duel.game().unwrap().0.sides[1].played[trick].strength), best, "seed {seed}");
        }
        winners.insert(duel.summary().expect("six cards end the duel").winner);
    }
    assert!(winners.contains(&Some(0)) && winners.contains(&Some(1)), "{winners:?}");
    Ok(())
}
