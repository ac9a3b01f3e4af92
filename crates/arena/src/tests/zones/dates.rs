//! The date in the rules, the deadlines that wake a zone, and its summary.

use std::time::Duration;

use servers::paused;
use tokio::time::sleep;

use super::Land;
use super::game::{HookRuns, Room};
use crate::MatchTester;

const HOUR: Duration = Duration::from_secs(3_600);

async fn with_sleeping_alarm() -> Land {
    let land = Land::new();
    land.message("field", "alarm 1800").await.unwrap();
    land.until("field", "state", "sleeping").await;
    land
}

async fn assert_stays_silent(land: &Land) {
    // Sleep: several polls for deadlines, on the paused clock.
    sleep(Duration::from_secs(5)).await;
    assert!(!land.hook_runs("field").await.contains("rang"));
}

#[test]
fn successor_replays_the_date() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.send("date").await;
        let dates = ann.send("notes").await;

        land.world.clock.advance(HOUR);
        land.world.kill("a").await;
        land.start::<1>("b");
        assert_eq!(ann.send("notes").await, dates);

        ann.send("date").await;
        let later = ann.send("notes").await;
        assert!(later.starts_with(&dates) && !later.ends_with(&dates), "{later}");
    });
}

#[test]
fn deadline_wakes_a_zone_of_a_later_build_once() {
    paused(async {
        let land = with_sleeping_alarm().await;
        land.world.kill("a").await;
        land.start::<2>("b");
        assert_stays_silent(&land).await;

        land.world.clock.advance(HOUR);
        land.until_runs("field", "1h, rang").await;
        assert!(land.until("field", "state", "sleeping").await["deadline_ms"].is_null());
    });
}

#[test]
fn overdue_deadlines_are_spread_over_ticks() {
    paused(async {
        let land = Land::new();
        land.message("field", "kilns 1000").await.unwrap();
        land.until("field", "state", "sleeping").await;

        land.world.clock.advance(HOUR);
        land.until_runs("events", &["pot"; 1_000].join(", ")).await;
    });
}

#[test]
fn cancelled_deadline_wakes_nothing() {
    paused(async {
        let land = with_sleeping_alarm().await;
        land.message("field", "snooze").await.unwrap();
        land.until("field", "deadline_ms", ()).await;
        land.until("field", "state", "sleeping").await;

        land.world.clock.advance(HOUR);
        assert_stays_silent(&land).await;
    });
}

#[test]
fn deadline_of_a_closed_zone_passes_when_it_opens() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.go("field").await;
        ann.send("alarm 1800").await;
        land.router.close_zone("field", "repairs").await.unwrap();
        land.until("field", "node", ()).await;

        land.world.clock.advance(HOUR);
        assert_stays_silent(&land).await;
        land.router.open_zone("field").await.unwrap();
        land.until_runs("field", "1h, rang").await;
    });
}

#[test]
fn zone_that_is_closed_in_its_sleep_misses_no_deadline_and_fires_none() {
    paused(async {
        let land = with_sleeping_alarm().await;
        land.router.close_zone("field", "repairs").await.unwrap();

        land.world.clock.advance(HOUR);
        assert_stays_silent(&land).await;
        land.router.open_zone("field").await.unwrap();
        land.until_runs("field", "1h, rang").await;
    });
}

#[test]
fn summary_is_written_for_a_change_and_removed_by_a_reset() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        let id = ann.ticket.match_id;
        let events = async || land.router.show(id).await.unwrap()["head"]["events"].clone();
        for command in ["note a", "publish", "publish", "note b", "publish", "publish"] {
            ann.send(command).await;
        }
        land.until_runs("hall", "a, b").await;
        assert_eq!(events().await, 2);

        land.router.reset_zone("hall").await.unwrap();
        assert!(!land.world.db.run(|tx| land.runs.contains(tx, &"hall".to_owned())).await.unwrap());
    });
}

#[test]
fn summary_that_was_not_stored_is_written_in_a_later_minute() {
    paused(async {
        let land = Land::new();
        land.message("hall", "note a").await.unwrap();
        land.message("hall", "publish").await.unwrap();
        land.until_runs("hall", "a").await;
        land.world.db.run(|tx| land.runs.remove(tx, &"hall".to_owned())).await.unwrap();

        for expected in ["", "a"] {
            for _ in 0..80 {
                land.message("hall", "publish").await.unwrap();
                // Sleep: too short for the zone to fall asleep, on the paused clock.
                sleep(Duration::from_millis(500)).await;
            }
            assert_eq!(land.hook_runs("hall").await, expected);
        }
    });
}

#[test]
fn tester_has_the_date_and_the_summary() {
    let mut zone = MatchTester::<Room>::zone("field").unwrap();
    zone.external(&"alarm 60".to_owned());
    zone.tick().unwrap();
    zone.advance(Duration::from_secs(59));
    zone.tick().unwrap();
    assert_eq!(zone.zone_summary::<HookRuns>(), None);

    zone.advance(Duration::from_secs(1));
    zone.tick().unwrap();
    assert_eq!(zone.zone_summary::<HookRuns>().unwrap().lines, ["rang"]);
}
