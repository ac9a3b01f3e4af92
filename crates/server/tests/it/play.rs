//! The keys take effect, and the bots play every part.

use std::time::Duration;

use linkstead::testing::{Result, eventually};
use linkstead_kit::mail::MailRequests;
use linkstead_kit::messages::{LetterId, Paging};

use crate::{Folder, coins, submit, template, top};

#[test]
fn bots_pass_a_simulation() -> Result {
    let folder = Folder::new();
    folder.cluster().providers(3).linkds(2).simulated(0).run_bots(6, 10)
}

#[tokio::test]
async fn a_name_is_a_whole_game() -> Result {
    let folder = Folder::new();
    std::fs::remove_dir_all(folder.path("design"))?;
    folder.write("name = 'small'");

    let summary = folder.cluster().set("linkd.auth", "open").start().await?.run_bots(2, 1).await?;
    assert!(summary.requests > 0);
    Ok(())
}

#[tokio::test]
async fn boards_have_their_order_and_scoring() -> Result {
    let folder = Folder::new();
    let boards = "[boards]\nlaps.order = 'lowest_first'\ntotal.scoring = 'sum'\nrating.scoring = 'latest'";
    let clients = "[clients.scores]\nlaps.max = 9\ntotal.max = 9\nrating.max = 9";
    folder.write(&format!("name = 'race'\nparts = 'accounts'\n{boards}\n{clients}"));
    let cluster = folder.cluster().start().await?;
    let player = cluster.guest().await?;

    for (board, points) in [("laps", 2), ("total", 14), ("rating", 5)] {
        for score in [7, 2, 5] {
            submit(&player, board, score).await?;
        }
        assert_eq!(top(&player, board).await?, [points], "{board}");
    }
    Ok(())
}

#[tokio::test]
async fn season_mails_its_reward() -> Result {
    let folder = Folder::new();
    let season = "[boards.yearly.season]\nstarts = '0 0 1 1 *'\n\
                  rewards = [{ subject = 'Rank {rank}', goods = { coins = 7 } }]\n\
                  [clients.scores.yearly]\nmax = 9";
    folder.write(&format!("{}\n{season}", template()));
    let cluster = folder.cluster().start().await?;
    let player = cluster.guest().await?;
    submit(&player, "yearly", 1).await?;

    cluster.advance(Duration::from_secs(366 * 86_400)).await?;
    let letters = async || player.request(MailRequests::INBOX, Paging::default()).await.map(|it| it.letters);
    eventually("the reward arrives", async || Ok(!letters().await?.is_empty())).await?;

    let letter = letters().await?.remove(0);
    assert_eq!(letter.subject, "Rank 1");
    player.request(MailRequests::CLAIM, LetterId::default().with_id(letter.id)).await?;
    assert_eq!(coins(&player).await?, 107);
    Ok(())
}
