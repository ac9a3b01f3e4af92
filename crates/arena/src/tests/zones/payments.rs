//! Inputs with a price: a player has paid exactly if the rules have accepted the input.

use std::time::Duration;

use servers::paused;
use tokio::time::sleep;

use super::game::{NO_SEED, PLOT_TAKEN};
use super::{Land, Visitor, repeat};
use crate::storage::HEADS;
use crate::tests::world::Fault;
use crate::{Error, Refusal};

impl Visitor<'_> {
    /// Returns the input's code.
    async fn sow(&mut self, plot: &str) -> i32 {
        self.sent += 1;
        let command = format!("sow {plot}");
        let send = async || self.join().await?.input(&self.connection, self.input(self.sent, &command)).await;
        repeat(send).await.unwrap().code
    }
}

/// Returns once the host has died with a payment that no tick has committed.
async fn crash_after_the_payment(land: &Land, ann: &Visitor<'_>) {
    let host = ann.join().await.unwrap();
    let _reply = host.input(&ann.connection, ann.input(1, "sow a"));
    land.until("hall", "open_payments", 1).await;
    land.world.kill("a").await;
    assert_eq!(land.hook_runs("seeds").await, "ann pays");
    land.start::<1>("b");
}

#[test]
fn only_an_accepted_input_stays_paid() {
    paused(async {
        let land = Land::new();
        let [mut ann, mut poor] = [land.enter("ann", "hall").await, land.enter("poor", "hall").await];
        assert_eq!([ann.sow("a").await, ann.sow("a").await, poor.sow("b").await], [0, PLOT_TAKEN, NO_SEED]);

        // The refund precedes the next payment.
        assert_eq!(ann.sow("c").await, 0);
        assert_eq!(land.hook_runs("seeds").await, "ann pays, ann pays, ann gets back sow a, ann pays");
        assert_eq!(ann.send("notes").await, "a c");
        land.until("hall", "open_payments", 0).await;
        assert!(land.router.replay(ann.ticket.match_id).await.unwrap()["problem"].is_null());
    });
}

#[test]
fn later_inputs_and_copies_wait_for_a_payment() {
    paused(async {
        let land = Land::new();
        let ann = land.enter("ann", "hall").await;
        let host = ann.join().await.unwrap();
        let send = |sequence, command| host.input(&ann.connection, ann.input(sequence, command));

        let (first, copy, other, notes) =
            tokio::join!(send(1, "sow a"), send(1, "sow a"), send(1, "sow b"), send(2, "notes"));
        assert_eq!(first.unwrap(), copy.unwrap());
        assert_eq!(other.unwrap_err().refusal(), Some(Refusal::InputConflict));
        assert!(notes.unwrap().reply.ends_with(b"a"));
        land.until("hall", "open_payments", 0).await;
        assert_eq!(land.hook_runs("seeds").await, "ann pays");
    });
}

#[test]
fn resend_after_a_crash_is_not_paid_again() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        crash_after_the_payment(&land, &ann).await;

        assert_eq!(ann.sow("a").await, 0);
        land.until("hall", "open_payments", 0).await;
        assert_eq!(land.hook_runs("seeds").await, "ann pays");
    });
}

#[test]
fn payment_without_its_input_is_refunded() {
    for next in ["new login", "other input", "logout", "erasure"] {
        paused(async {
            let land = Land::new();
            let mut ann = land.enter("ann", "hall").await;
            crash_after_the_payment(&land, &ann).await;

            match next {
                "new login" => drop(land.enter("ann", "hall").await),
                "other input" => drop(ann.send("step").await),
                "logout" => ann.leave().await,
                _ => {
                    let tables = land.router.0.zones().unwrap().tables;
                    land.world.run(|tx| Ok::<_, Error>(tables.erase(tx, 9, "ann")?)).await.unwrap();
                }
            }

            // Sleep: less than the grace period, on the paused clock.
            sleep(Duration::from_secs(8)).await;
            let refund = if next == "erasure" { "" } else { ", ann gets back sow a" };
            assert_eq!(land.hook_runs("seeds").await, format!("ann pays{refund}"), "{next}");
        });
    }
}

/// The tick that applies the input is durable, but its host never learns that.
#[test]
fn applied_input_stays_paid_through_a_crash() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        let host = ann.join().await.unwrap();
        let _reply = host.input(&ann.connection, ann.input(1, "sow a"));
        land.until("hall", "open_payments", 1).await;
        land.world.inject(|host, write| {
            let has_entries = write.guard.table == HEADS && !write.others.is_empty();
            (host == "a" && has_entries).then_some(Fault::HangAfter)
        });
        land.world.hung().await;
        land.world.kill("a").await;
        land.start::<1>("b");

        ann = land.enter("ann", "hall").await;
        assert_eq!(ann.send("notes").await, "a");
        land.until("hall", "open_payments", 0).await;
        assert_eq!(land.hook_runs("seeds").await, "ann pays");
    });
}

#[test]
fn input_that_crosses_stays_paid_and_one_that_panics_does_not() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        assert!(ann.try_send("sow mine").await.is_err());
        ann.follow().await;
        land.until_runs("seeds", "ann pays, ann gets back sow mine").await;

        drop(ann.try_send("sow door").await);
        assert_eq!(ann.follow().await, ["inn", ""]);
        assert_eq!(land.hook_runs("seeds").await, "ann pays, ann gets back sow mine, ann pays");
    });
}

/// An earlier event holds the payment back. The player's later inputs go on.
#[test]
fn payment_that_takes_too_long_is_rejected() {
    paused(async {
        let land = Land::new();
        let mut ann = land.enter("ann", "hall").await;
        ann.send("emit rain").await;

        let host = ann.join().await.unwrap();
        let send = |sequence, command| host.input(&ann.connection, ann.input(sequence, command));
        let (sown, step) = tokio::join!(send(2, "sow a"), send(3, "step"));
        assert_eq!([sown.unwrap().code, step.unwrap().code], [Refusal::Recovering as i32, 0]);
        assert_eq!(land.hook_runs("seeds").await, "");
    });
}
