//! The feed in a test cluster.

use std::collections::BTreeSet;

use linkstead::testing::{Cluster, Result};
use linkstead_leaderboard::feed::Refusal;
use linkstead_leaderboard::messages::{AskNews, Cheer, Cheered, Share, Submit};
use linkstead_leaderboard::{Arena, Feed, provider};

#[tokio::test]
async fn news_and_cheers_cross_providers() -> Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    assert!(ann.request(Feed::SHARE, Share {}).await.is_err_and(|error| error.is(Refusal::NoScore)));
    let mut authors = Vec::new();
    for points in (0..12).rev() {
        let author = cluster.player(&format!("author-{points}")).await?;
        author.request(Arena::SUBMIT, Submit { points }).await?;
        authors.push(author);
    }
    for author in authors.iter().chain(&authors) {
        author.request(Feed::SHARE, Share {}).await?;
    }
    let posts = ann.request(Feed::NEWS, AskNews {}).await?.posts;
    assert!(posts.iter().map(|post| post.points).eq((0..12).rev()), "{posts:?}");
    assert_eq!(posts.iter().map(|post| post.server).collect::<BTreeSet<_>>().len(), 2);
    for (post, author) in posts.into_iter().zip(authors) {
        let cheer = Cheer { account: post.account, server: post.server };
        ann.request(Feed::CHEER, cheer.clone()).await?;
        assert_eq!(author.expect_push::<Cheered>().await?.by, "ann");
        cluster.drop_player(author).await?;
        assert!(ann.request(Feed::CHEER, cheer).await.is_err_and(|error| error.is(Refusal::AuthorLeft)));
    }
    Ok(())
}
