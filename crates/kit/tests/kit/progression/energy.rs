//! Regeneration, refills and changed rules.

use linkstead_kit::push::{Delivery, PushRequests, SendError, Sender};

use super::*;

const STAMINA: &str = "energy: id=stamina, cap=10, interval=10m, overfill=5, refill=8, refill_price=gems:2";

impl Game {
    async fn spend(&self, amount: u32) -> linkstead::Result<EnergyLevel> {
        self.run(|it, tx, ann| it.energy.spend(tx, ann, "stamina", amount)).await
    }

    async fn energy_after(&self, minutes: u32) -> Result<u32> {
        self.cluster.advance(minutes * MINUTE).await?;
        Ok(self.ann.request(EnergyRequests::LEVELS, empty()).await?.levels[0].amount)
    }
}

#[simulated]
async fn spending_keeps_the_part_of_the_next_point() -> Result {
    let game = Game::start(STAMINA).await?;
    assert_eq!(game.energy_after(7).await?, 10);
    game.spend(6).await?;
    assert_eq!(game.energy_after(9).await?, 4, "time at the cap earns nothing");
    game.spend(1).await?;
    assert_eq!(game.energy_after(1).await?, 4);
    assert_eq!(game.energy_after(1_000_000).await?, 10);
    Ok(())
}

#[simulated]
async fn negative_cost_grants_nothing() -> Result {
    let game = Game::start(STAMINA).await?;
    for amount in [11, (-5_i32).cast_unsigned()] {
        assert!(game.spend(amount).await.unwrap_err().is(EnergyError::NotEnoughEnergy));
    }
    assert_eq!(game.energy_after(0).await?, 10);
    Ok(())
}

#[simulated]
async fn each_point_reaches_subscribers() -> Result {
    let game = Game::start(&STAMINA.replace("10m", "3s")).await?;
    let spent = game.spend(3).await?;
    assert_eq!(spent.full_ms - spent.next_ms, 6_000);
    let mut levels = game.ann.subscribe(EnergyRequests::LEVELS, empty()).await?;
    for amount in 8..=10 {
        expect_value(&mut levels, |it| it.levels[0].amount == amount).await?;
    }
    assert_eq!(levels.current()?.levels[0].next_ms, 0);
    Ok(())
}

#[simulated]
async fn refill_overfills_or_costs_nothing() -> Result {
    let game = Game::start(STAMINA).await?;
    let seen = RefillEnergy::new(&game.spend(4).await?);
    let refill = || game.ann.request_once(EnergyRequests::REFILL, seen.clone());
    refused(refill().await, LedgerError::InsufficientFunds);
    game.give("gems", 10).await?;
    assert_eq!(refill().await?.amount, 14);
    refused(refill().await, EnergyError::EnergyFull);
    assert_eq!((game.energy_after(60).await?, game.balance("gems").await?), (14, 8));

    game.publish(&STAMINA.replace("refill=8", "refill=")).await?;
    let to_cap = RefillEnergy::new(&game.spend(13).await?);
    refused(refill().await, EnergyError::RefillChanged);
    assert_eq!(game.ann.request_once(EnergyRequests::REFILL, to_cap).await?.amount, 10);
    Ok(())
}

#[simulated]
async fn changed_cap_neither_grants_nor_takes() -> Result {
    let game = Game::start(STAMINA).await?;
    assert_eq!(game.energy_after(600).await?, 10);
    game.publish(&STAMINA.replace("cap=10", "cap=50")).await?;
    assert_eq!(game.energy_after(0).await?, 10);
    assert_eq!(game.energy_after(35).await?, 13);
    game.publish(&STAMINA.replace("cap=10", "cap=4")).await?;
    assert_eq!(game.energy_after(0).await?, 13);
    assert_eq!(game.energy_after(600).await?, 13);
    Ok(())
}

/// The player is absent for 2.5 points at one rate, 3 at a second and 0.6 at a third.
#[simulated]
async fn each_rate_applies_to_its_own_time() -> Result {
    let game = Game::start(&STAMINA.replace("10m", "10h")).await?;
    game.spend(10).await?;
    for (hours, interval) in [(25, "1h"), (3, "100h")] {
        game.cluster.advance(hours * 60 * MINUTE).await?;
        game.publish(&STAMINA.replace("10m", interval)).await?;
        // Sleep: without readers, the change is recorded within a minute.
        tokio::time::sleep(Duration::from_secs(62)).await;
    }
    assert_eq!(game.energy_after(40 * 60).await?, 5);
    assert_eq!(game.energy_after(20 * 60).await?, 6);
    Ok(())
}

#[derive(Clone, Default)]
struct Titles(Arc<Mutex<Vec<String>>>);

impl Sender for Titles {
    async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
        self.0.lock().push(delivery.notification.title.clone());
        Ok(())
    }
}

#[simulated]
async fn offline_player_is_notified_once_at_the_cap() -> Result {
    let titles = Titles::default();
    let sent = titles.0.clone();
    let kit = move || {
        let titles = titles.clone();
        Kit::new().push(move |_| Ok(titles.clone()))
    };
    let rows = format!("{STAMINA}, full_text=Rested\nenergy: id=mana, cap=3, interval=30m, full_text=Wrong");
    let game = Game::start_with(&rows, kit).await?;
    game.ann
        .request(PushRequests::REGISTER, PushRegistration::default().with_device("phone").with_token("t"))
        .await?;
    game.spend(1).await?;
    game.spend(2).await?;
    // This one will not be full at its time, and gets another text.
    game.run(|it, tx, ann| it.energy.spend(tx, ann, "mana", 1)).await?;
    game.publish(&rows.replace("cap=3", "cap=9").replace("Wrong", "Charged")).await?;
    game.cluster.drop_player(game.ann).await?;

    for (minutes, expected) in
        [(25, ""), (5, "Rested"), (100, "Rested"), (100, "RestedCharged"), (600, "RestedCharged")]
    {
        game.cluster.advance(minutes * MINUTE).await?;
        // Sleep: on the simulated clock, so that a wrong notification would have been sent too.
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert_eq!(sent.lock().concat(), expected);
    }
    Ok(())
}
