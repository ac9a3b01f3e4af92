//! Banned players at the payout, and at the late delivery of a prize.

use std::time::UNIX_EPOCH;

use linkstead::prelude::{Account, Db, DbExt, Setup};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::FixedCatalog;
use linkstead_kit::leaderboards::{Board, Leaderboards};
use linkstead_kit::mail::{Draft, Mail};
use linkstead_kit::profiles::Profiles;
use serde_json::json;
use tokio::sync::watch;

use super::{BOARD, DAY, Duration, HOUR, MONDAY_MS, empty, reward, weekly};

#[derive(Clone)]
struct Handles {
    db: Db,
    boards: Leaderboards,
    profiles: Profiles,
    mail: Mail,
}

/// A season with three prizes, in which the players `0` to `4` rank in this order. An inbox holds one letter.
struct Cup {
    cluster: Cluster,
    handles: Handles,
}

impl Cup {
    async fn start() -> Result<Self> {
        let (sender, opened) = watch::channel(None);
        let game = move || {
            let sender = sender.clone();
            let open = move |setup: &Setup| {
                sender.send_replace(Some(Handles {
                    db: setup.db()?,
                    boards: Leaderboards::open(setup)?,
                    profiles: Profiles::open(setup)?,
                    mail: Mail::open(setup)?,
                }));
                Ok(())
            };
            let kit = Kit::new().economy(|_| Ok(FixedCatalog::default().countable("gems"))).hooks(open);
            linkstead::provider("game").with(kit.seasons(Board::new(BOARD), weekly().reward(reward(3))))
        };
        let builder = Cluster::builder(game).set("game.kit.mail.inbox_max", 1);
        let cluster = builder.start().await?;
        let monday = UNIX_EPOCH + Duration::from_millis(MONDAY_MS) + HOUR;
        cluster.advance(monday.duration_since(cluster.now())?).await?;

        let handles = opened.borrow().clone().unwrap();
        for number in 0..5 {
            let submit = handles.db.transact(|tx| {
                handles.profiles.create(tx, &player(number))?;
                handles.boards.submit(tx, BOARD, &player(number), 100 - number)
            });
            submit.await?;
        }
        Ok(Self { cluster, handles })
    }

    async fn ban(&self, number: i64, days: Option<u64>) -> Result {
        let ban = json!({ "account": number.to_string(), "reason": "cheats", "seconds": days.map(|it| it * 86_400) });
        Ok(self.cluster.call_function("player.ban", ban)?.await.map(drop)?)
    }

    async fn pay(&self) -> Result {
        self.cluster.advance(7 * DAY).await?;
        eventually("the season is paid", async || {
            let list =
                self.cluster.call_function("support.board.seasons", json!({ "board": BOARD }))?.await?;
            Ok(list["seasons"][0]["state"] == "done")
        })
        .await
    }

    /// Delivers the prizes that are due after a delay, and returns the subject in each inbox.
    async fn subjects_after(&self, delay: Duration) -> Result<Vec<String>> {
        self.cluster.advance(delay).await?;
        let mut subjects = Vec::new();
        for number in 0..5 {
            let inbox =
                self.handles.db.transact(|tx| self.handles.mail.inbox(tx, &player(number), &empty())).await?;
            subjects.push(inbox.letters.into_iter().map(|letter| letter.subject).collect());
        }
        Ok(subjects)
    }
}

fn player(number: i64) -> Account {
    Account::new(&number.to_string()).unwrap()
}

/// The ban of player 1 has ended by the payout.
#[simulated]
async fn next_player_gets_a_banned_players_rank() -> Result {
    let cup = Cup::start().await?;
    for (number, days) in [(0, None), (1, Some(1)), (2, Some(8))] {
        cup.ban(number, days).await?;
    }
    cup.pay().await?;
    assert_eq!(cup.subjects_after(2 * DAY).await?, ["", "Rank 1", "", "Rank 2", "Rank 3"]);
    Ok(())
}

#[simulated]
async fn late_prize_outlasts_only_a_temporary_ban() -> Result {
    let cup = Cup::start().await?;
    let Handles { db, mail, .. } = &cup.handles;
    let winners = [0, 1, 2].map(player);
    let gift = db.transact(|tx| mail.send(tx, &winners, &Draft::new("Gift").attach("gems", 1))).await?;
    cup.pay().await?;
    assert_eq!(cup.subjects_after(HOUR).await?, ["Gift", "Gift", "Gift", "", ""]);

    cup.ban(0, None).await?;
    cup.ban(1, Some(1)).await?;
    db.transact(|tx| winners.iter().try_for_each(|winner| mail.recall_from(tx, winner, gift))).await?;
    assert_eq!(cup.subjects_after(2 * HOUR).await?, ["", "", "Rank 3", "", ""]);
    cup.cluster.call_function("player.unban", json!({ "account": "0" }))?.await?;
    assert_eq!(cup.subjects_after(DAY).await?, ["", "Rank 2", "Rank 3", "", ""]);
    Ok(())
}
