//! Module `Feed`: players share their best scores and cheer each other. Posts are not stored: each is in the memory
//! of the provider that owns its partition, and is lost when the partition moves.

use std::cmp::Reverse;
use std::collections::VecDeque;

use linkstead::identifiers::ServerId;
use linkstead::prelude::*;
use linkstead::ranks::{Leaderboard, Scored};
use linkstead::serde::{Deserialize, Serialize};
use parking_lot::Mutex;

use crate::messages::{AskNews, Cheer, Cheered, News, Post, Share};

/// Few, because each request for the news calls all of them.
const PARTITIONS: usize = 8;
/// Posts per partition. A further one replaces the oldest.
const POSTS_MAX: usize = 16;

/// Why the feed rejects a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum Refusal {
    /// submit a score before you share it
    NoScore = 1,
    /// the author of this post has left
    AuthorLeft = 2,
}

/// A post, as providers exchange it.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(crate = "linkstead::serde")]
pub struct Entry {
    account: String,
    points: i64,
    server: u32,
}

#[derive(Open)]
pub struct Feed {
    db: Db,
    #[open(with = crate::arena::board)]
    board: Leaderboard<String>,
    #[open(with = calls)]
    calls: FeedCalls,
    #[open(default)]
    partitions: [Mutex<VecDeque<Entry>>; PARTITIONS],
}

fn calls(setup: &Setup) -> Result<FeedCalls> {
    Ok(setup.redirect::<Feed>())
}

#[module(id = 22, choice = "hash_account", pushes(Cheered), errors(Refusal))]
impl Feed {
    /// Posts the account's best score, in place of its earlier post.
    #[handler]
    async fn share(&self, cx: &Cx, _request: Share) -> Result<()> {
        let account = cx.account().to_string();
        let Scored::Is(score) = self.db.run(|tx| self.board.score(tx, &account)).await? else {
            return Err(Refusal::NoScore.into());
        };
        let hash = self.board.groups().of(self.board.hash(&account));
        self.calls.post(cx, hash, Entry { account, points: score.points, server: cx.server_id().0 }).await
    }

    #[redirect_hash(groups = 8)]
    async fn post(&self, _cx: &Cx, hash: u32, entry: Entry) -> Result<()> {
        let mut posts = self.partitions[hash as usize % PARTITIONS].lock();
        posts.retain(|post| post.account != entry.account);
        posts.push_front(entry);
        posts.truncate(POSTS_MAX);
        Ok(())
    }

    /// Returns the posts of all partitions. One whose provider is down is left out.
    #[handler(level = "sheddable")]
    async fn news(&self, cx: &Cx, _request: AskNews) -> Result<News> {
        let entries = self.calls.posts(cx).collect().await.into_iter().filter_map(Result::ok).flatten();
        let mut posts: Vec<_> =
            entries.map(|Entry { account, points, server }| Post { account, points, server }).collect();
        posts.sort_by_key(|post| Reverse(post.points));
        Ok(News { posts })
    }

    #[redirect_all(groups = 8, timeout_ms = 5000)]
    async fn posts(&self, _cx: &Cx, group: u32) -> Result<Vec<Entry>> {
        Ok(self.partitions[group as usize].lock().iter().cloned().collect())
    }

    /// Congratulates the author of a post.
    #[handler(level = "sheddable")]
    async fn cheer(&self, cx: &Cx, request: Cheer) -> Result<()> {
        self.calls.deliver(cx, ServerId(request.server), request.account).await
    }

    /// The game has no cluster-wide sessions, so only the author's own provider can find its connection.
    #[redirect_to_server]
    async fn deliver(&self, cx: &Cx, _server: ServerId, author: String) -> Result<()> {
        let link = Account::new(&author).ok().and_then(|author| cx.online().account(&author));
        cx.push_to(&link.ok_or(Refusal::AuthorLeft)?, &Cheered { by: cx.account().to_string() })
    }
}
