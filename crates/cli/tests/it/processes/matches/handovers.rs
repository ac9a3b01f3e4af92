//! A match's host is cut off from the linkd, or its successor cannot restore the match.

use servers::Kind;
use servers::proxy::Way;
use tokio::task::block_in_place;

use super::players::Players;
use super::site::{POLL, SHORT_LEASE, Site};

async fn isolated_host_hands_over(way: Way, is_draining: bool) {
    let mut site = Site::shared(Kind::Postgres, &[]).await;
    let [to_linkd, _to_manager] = site.restart_behind_proxy("game-1").await;
    let mut players = Players::start(&site).await;
    if site.owner(players.id).0 != "game-1" {
        site.json(&["match", "handover", &players.id.to_string()]);
        players.play_on().await;
    }
    if is_draining {
        assert_eq!(site.run(&["drain", "game-1", "--deadline=100ms"]).0, 3);
    }
    to_linkd.set(way);
    block_in_place(|| site.game("game-1").process.wait_for("this match host has no connection to any linkd"));
    players.play_on().await;
    assert_eq!(site.owner(players.id).0, "game-2");
    players.finish(&site, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn draining_host_hands_over_when_its_links_close() {
    isolated_host_hands_over(Way::Broken, true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn host_hands_over_when_its_links_drop_packets() {
    isolated_host_hands_over(Way::Partitioned, false).await;
}

/// The other provider's state has changed without a new `BUILD`. Neither a handover nor a crash gives it the match.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_a_host_that_cannot_restore_it() {
    let mut site = Site::shared(Kind::Postgres, &[SHORT_LEASE]).await;
    site.game("game-2").stop();
    let mut players = Players::start(&site).await;
    site.cluster.game = "game_next_build";
    site.cluster.game_environment = &[("KEEP_BUILD", "1")];
    site.start("game-2");
    let refusal = async || {
        let (code, _, error) = site.run(&["match", "handover", &players.id.to_string()]);
        assert_ne!(code, 0);
        error.contains("game-2 cannot restore the match: hash_mismatch").then_some(())
    };
    POLL.until("the handover fails its trial", refusal).await;
    players.play_on().await;
    assert_eq!(site.show(players.id)["head"]["epoch"], 1);

    site.game("game-1").kill();
    block_in_place(|| site.game("game-2").process.wait_for("failed to restore a match; leaving it"));
    site.cluster.game = "skirmish";
    site.start("game-1");
    players.play_on().await;
    players.finish(&site, 2).await;
}
