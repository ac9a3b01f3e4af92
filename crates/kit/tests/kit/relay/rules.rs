//! The rules of `Relay` without a cluster. The tester also checks each tick's replay, snapshot and rejections.

use std::time::Duration;

use linkstead::arena::{MatchRequest, MatchTester, Viewer};
use linkstead::client::bots::Random;
use linkstead::testing::Result;
use linkstead_kit::messages::*;
use linkstead_kit::relay::{Relay, RelayError};

use super::{Seen, say, set, store};

const SECOND: Duration = Duration::from_secs(1);

/// The accounts have the greatest length.
fn request(players: u32) -> MatchRequest<Relay> {
    MatchRequest::new("test", &()).party((0..players).map(|seat| format!("{seat:0128}")))
}

struct Table(MatchTester<Relay>);

impl Table {
    /// Starts a match whose seat 0 leads.
    fn new(players: u32) -> Result<Self> {
        let mut tester = MatchTester::new(&request(players))?;
        tester.tick()?;
        Ok(Self(tester))
    }

    fn input(&mut self, seat: u32, input: &RelayInput) -> Result<Result<(), i32>> {
        self.0.input(seat, input);
        Ok(self.0.tick()?.remove(0))
    }

    #[track_caller]
    fn accepts(&mut self, seat: u32, input: RelayInput) {
        assert_eq!(self.input(seat, &input).unwrap(), Ok(()));
    }

    #[track_caller]
    fn rejects(&mut self, seat: u32, input: RelayInput, error: RelayError) {
        assert_eq!(self.input(seat, &input).unwrap(), Err(error as i32));
    }

    fn seen(&self, seat: u32) -> Seen {
        Seen::new(self.0.view(Viewer::Seat(seat)))
    }

    fn leader(&mut self) -> Result<Option<u32>> {
        self.0.tick()?;
        Ok(self.seen(0).roster.leader)
    }
}

#[test]
fn message_reaches_only_its_recipients() -> Result {
    let mut table = Table::new(3)?;
    table.accepts(0, say("one", &[1]));
    table.accepts(1, say("all", &[]));
    table.rejects(1, say("none", &[2, 3]), RelayError::NoSuchSeat);

    assert_eq!([0, 1, 2].map(|seat| table.seen(seat).texts().join(" ")), ["all", "one all", "all"]);
    let messages = table.seen(1).messages;
    let headers: Vec<_> = messages.iter().map(|it| (it.seat, it.code, it.is_private)).collect();
    assert_eq!(headers, [(0, 7, true), (1, 7, false)]);
    assert_eq!(Seen::new(table.0.view(Viewer::Spectator)).messages, []);
    Ok(())
}

#[test]
fn confirmation_affects_only_its_seat() -> Result {
    let mut table = Table::new(2)?;
    table.accepts(0, say("first", &[]));
    let first = table.seen(1).last_number();
    table.accepts(0, say("second", &[]));

    table.accepts(1, RelayInput::default().with_received(first));
    table.accepts(0, say("third", &[]).with_received(u32::MAX));
    assert_eq!(table.seen(0).texts(), ["third"]);
    assert_eq!(table.seen(1).texts(), ["second", "third"]);
    Ok(())
}

#[test]
fn flood_drops_only_its_senders_messages() -> Result {
    let mut table = Table::new(3)?;
    table.accepts(0, say("kept", &[1]));
    for number in 0..130 {
        table.0.advance(SECOND);
        table.accepts(2, say(&number.to_string(), &[1]));
    }

    let seen = table.seen(1);
    assert_eq!(seen.texts()[..2], ["kept", "2"]);
    assert_eq!(seen.dropped, seen.messages[1].number - 1);
    assert_eq!(table.seen(0).dropped, 0);

    table.accepts(1, RelayInput::default().with_received(seen.last_number()));
    assert_eq!(table.0.view(Viewer::Seat(1)).len(), 1);
    Ok(())
}

#[test]
fn rate_is_per_seat_and_refills() -> Result {
    let mut table = Table::new(2)?;
    let mut accepted = |seat, text: &str, pause| -> Result<usize> {
        table.0.advance(pause);
        (0..200).for_each(|_| table.0.input(seat, &say(text, &[])));
        let replies = table.0.tick()?;
        assert_eq!(replies.last(), Some(&Err(RelayError::TooFast as i32)));
        Ok(replies.iter().filter(|reply| reply.is_ok()).count())
    };

    assert_eq!(accepted(0, "small", Duration::ZERO)?, 125);
    assert_eq!(accepted(1, &"x".repeat(1_000), Duration::ZERO)?, 31);
    assert_eq!(accepted(0, "small", SECOND)?, 62);
    assert_eq!(accepted(0, "small", 60 * SECOND)?, 125);
    Ok(())
}

#[test]
fn values_change_together_or_not_at_all() -> Result {
    let mut table = Table::new(2)?;
    table.accepts(0, store(set("a", "1")).with_set(set("b", "2")));
    table.accepts(1, store(set("a", "3")).with_set(set("b", "")));

    let input = say("lost", &[]).with_set(set("c", "4"));
    table.rejects(1, input.clone().with_set(set("", "5")), RelayError::InvalidKey);
    table.rejects(1, input.clone().with_set(set(&"k".repeat(65), "5")), RelayError::InvalidKey);
    table.rejects(1, input.with_end(RelayEnd::default()), RelayError::NotLeader);
    assert_eq!(table.seen(0).values, ["a=3"]);
    assert_eq!(table.seen(0).messages, []);
    Ok(())
}

#[test]
fn locked_key_changes_only_for_its_seat_and_the_leader() -> Result {
    let mut table = Table::new(3)?;
    table.accepts(1, store(set("flag", "1").with_is_locked(true)));
    table.rejects(2, store(set("flag", "")), RelayError::KeyLocked);
    table.accepts(1, store(set("flag", "2").with_is_locked(true)));

    table.accepts(0, store(set("flag", "3")));
    table.accepts(2, store(set("flag", "4")));
    Ok(())
}

#[test]
fn each_seat_has_its_own_share_of_the_state() -> Result {
    let mut table = Table::new(2)?;
    (0..32).for_each(|key| table.accepts(0, store(set(&key.to_string(), "x"))));
    table.rejects(0, store(set("more", "x")), RelayError::TooManyValues);
    table.accepts(0, store(set("more", "x")).with_set(set("0", "")));

    let large = |key| store(set(key, &"x".repeat(1_000)));
    ["a", "b", "c", "d"].into_iter().for_each(|key| table.accepts(1, large(key)));
    table.rejects(1, large("e"), RelayError::TooManyValues);
    table.accepts(1, large("a"));
    Ok(())
}

#[test]
fn keys_of_a_leaver_are_unlocked_and_use_no_share() -> Result {
    let mut table = Table::new(3)?;
    (0..32).for_each(|key| table.accepts(1, store(set(&key.to_string(), "x").with_is_locked(true))));
    table.0.leave(1);
    table.accepts(2, store(set("0", "y")));

    table.0.connect(1, "next");
    table.accepts(1, store(set("new", "x")));
    assert_eq!(table.seen(1).values.len(), 33);
    Ok(())
}

#[test]
fn leader_is_always_connected() -> Result {
    let mut table = Table::new(3)?;
    table.0.disconnect(0);
    assert_eq!(table.leader()?, Some(1));
    table.0.connect(0, "back");
    assert_eq!(table.leader()?, Some(1));
    table.0.leave(1);
    assert_eq!(table.leader()?, Some(0));

    table.0.disconnect(0);
    table.0.disconnect(2);
    assert_eq!(table.leader()?, None);
    table.0.connect(2, "last");
    assert_eq!(table.leader()?, Some(2));
    Ok(())
}

#[test]
fn summary_has_each_winner_once() -> Result {
    let mut table = Table::new(2)?;
    let end = |seat| RelayInput::default().with_end(RelayEnd::default().with_winners(1).with_winners(seat));
    table.rejects(0, end(2), RelayError::NoSuchSeat);
    table.accepts(0, end(1));
    assert_eq!(table.0.summary(), Some(RelayEnd::default().with_winners(1)));
    Ok(())
}

#[test]
fn match_ends_when_its_last_player_leaves() -> Result {
    let mut table = Table::new(2)?;
    table.0.disconnect(0);
    table.0.leave(1);
    table.0.tick()?;
    assert_eq!(table.0.summary(), None);

    table.0.connect(0, "back");
    table.0.leave(0);
    table.0.tick()?;
    assert_eq!(table.0.summary(), Some(RelayEnd::default()));
    Ok(())
}

/// A view beyond the framework's limits would abort the match, and fail a tick here.
#[test]
fn view_fits_when_every_seat_is_at_its_limits() -> Result {
    let mut table = Table(MatchTester::new(&request(16))?);
    let fill = |table: &mut Table, seat: u32, prefix: u32| {
        for key in 0..32 {
            let change = set(&format!("{prefix:032}{key:032}"), &"v".repeat(64)).with_is_locked(true);
            table.0.input(seat, &store(change));
        }
    };

    // Only the keys of the last player who has left have room.
    for leaver in 100..103 {
        table.0.advance(2 * SECOND);
        fill(&mut table, 1, leaver);
        table.0.tick()?;
        table.0.leave(1);
        table.0.connect(1, &format!("{leaver:0128}"));
        table.0.tick()?;
    }

    for round in 0..2 {
        table.0.advance(2 * SECOND);
        for seat in 0..16 {
            fill(&mut table, seat, seat);
            let send = RelaySend::default().with_code(u32::MAX).with_data([round; 67]);
            (0..70).for_each(|_| table.0.input(seat, &RelayInput::default().with_send(send.clone())));
        }
        assert!(table.0.tick()?.iter().all(Result::is_ok));
    }

    let seen = table.seen(15);
    assert!(seen.values.len() == 544 && seen.messages.len() > 2_000, "{}", seen.messages.len());
    Ok(())
}

#[test]
fn random_play_is_deterministic_and_leaks_nothing() -> Result {
    for seed in 0..10 {
        let mut random = Random::new(seed, 0);
        let mut below = |bound| random.below(bound) as u32;
        let mut table = Table::new(4)?;
        // A private message has the account of its recipient. Seat 3 stays, so the match does not end.
        let mut accounts = [0, 1, 2, 3].map(|seat| format!("first {seat}"));

        for step in 0..200 {
            let seat = below(3);
            let other = below(4);
            match below(8) {
                0 => table.0.disconnect(seat),
                1 => {
                    accounts[seat as usize] = format!("player {step}");
                    table.0.leave(seat);
                    table.0.fill_seat(seat, &accounts[seat as usize], &());
                }
                2 => table.0.input(seat, &say("all", &[]).with_received(below(200))),
                3 => table.0.input(seat, &store(set(&other.to_string(), "x").with_is_locked(below(2) == 0))),
                _ => table.0.input(seat, &say(&accounts[other as usize], &[other])),
            }
            table.0.advance(Duration::from_millis(below(10).into()));
            table.0.tick()?;

            for (seat, account) in (0..).zip(&accounts) {
                let texts = table.seen(seat).texts();
                assert!(texts.iter().all(|it| it == "all" || it == account), "seed {seed}: {texts:?}");
            }
        }
    }
    Ok(())
}

#[test]
fn only_the_leader_hands_over_or_removes() -> Result {
    let mut table = Table::new(4)?;
    let lead = |seat: u32| RelayInput::default().with_lead(seat);
    let remove = |seat: u32| RelayInput::default().with_remove(seat);
    table.0.disconnect(3);

    table.rejects(1, lead(1), RelayError::NotLeader);
    table.rejects(1, remove(0), RelayError::NotLeader);
    table.rejects(0, lead(3), RelayError::NotConnected);
    table.rejects(0, lead(9), RelayError::NotConnected);
    table.rejects(0, remove(0), RelayError::NoSuchSeat);

    table.accepts(0, lead(2));
    table.accepts(2, remove(0));
    table.rejects(2, remove(0), RelayError::NoSuchSeat);
    assert_eq!((table.leader()?, table.seen(1).roster.players[0].account.as_str()), (Some(2), ""));
    Ok(())
}
