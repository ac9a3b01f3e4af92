//! Compares each player's acknowledged inputs and their replies with the stored result and the purse.

use std::sync::Arc;

use anyhow::{Context, Result};
use linkstead::arena::Match;
use linkstead::client::arena::MatchClient;
use linkstead::client::arena::message::MatchResult;
use prost::Message;
use serde::Serialize;
use skirmish::messages::{GetPurse, Reply, Summary};
use skirmish::rules::{HIT_COINS, KILL_COINS};
use skirmish::{Lobby, Skirmish};
use tokio::task::JoinSet;

use super::players::{self, Player, SEATS};

/// One player's totals, according to either its replies or the storage.
#[derive(Debug, Clone, Copy, Default)]
pub struct Score {
    inputs: u64,
    shots: u64,
    hits: u64,
    kills: u64,
    coins: u64,
}

impl Score {
    /// Adds an acknowledged input. It has no reply if the rules rejected it.
    pub fn add(&mut self, is_shot: bool, reply: Option<Reply>) {
        self.inputs += 1;
        let Some(Reply { hit, kill, .. }) = reply else { return };
        self.shots += u64::from(is_shot);
        self.hits += u64::from(hit);
        self.kills += u64::from(kill);
        self.coins += u64::from(u32::from(hit) * HIT_COINS + u32::from(kill) * KILL_COINS);
    }

    /// A player that leaves gets no coins for its place, so the purse holds only those of its hits.
    fn stored(result: &MatchResult, seat: u32, coins: u64) -> Result<Self> {
        let summary = Summary::decode(&result.summary[..]).context("failed to decode a summary")?;
        let standing = summary.standings.into_iter().find(|it| it.seat == seat).unwrap_or_default();
        let inputs = result.players.iter().find(|it| it.seat == seat).map_or(0, |it| it.processed);
        let [shots, hits, kills] = [standing.shots, standing.hits, standing.kills].map(u64::from);
        Ok(Self { inputs, shots, hits, kills, coins })
    }
}

/// The totals that were compared, and their differences.
#[derive(Debug, Default, Serialize)]
pub struct Losses {
    acknowledged_inputs: u64,
    earned_coins: u64,
    lost_inputs: u64,
    lost_coins: u64,
    /// Inputs and coins that are stored without a reply, or twice.
    extra_inputs: u64,
    extra_coins: u64,
    /// Players whose shots, hits or kills in the result differ from their replies.
    wrong_scores: u64,
    aborted_matches: u64,
}

impl Losses {
    /// Returns the number of all differences.
    pub fn total(&self) -> u64 {
        let amounts = self.lost_inputs + self.lost_coins + self.extra_inputs + self.extra_coins;
        amounts + self.wrong_scores + self.aborted_matches
    }

    fn compare(&mut self, seen: Score, stored: Score) {
        self.acknowledged_inputs += seen.inputs;
        self.earned_coins += seen.coins;
        self.lost_inputs += seen.inputs.saturating_sub(stored.inputs);
        self.extra_inputs += stored.inputs.saturating_sub(seen.inputs);
        self.lost_coins += seen.coins.saturating_sub(stored.coins);
        self.extra_coins += stored.coins.saturating_sub(seen.coins);
        let [seen, stored] = [seen, stored].map(|it| (it.shots, it.hits, it.kills));
        self.wrong_scores += u64::from(seen != stored);
    }
}

/// Audits the players of settled matches, listed match by match.
pub async fn run(players: &[Arc<Player>]) -> Result<Losses> {
    let mut losses = Losses::default();
    for seated in players.chunks(SEATS as usize) {
        let result =
            MatchClient::result(&seated[0].client, Skirmish::MODULE, seated[0].game.match_id()).await;
        let result = result.context("failed to read a result")?;
        losses.aborted_matches += u64::from(!result.aborted.is_empty());
        let read = |player: Arc<Player>| async move {
            (players::request(&player.client, Lobby::PURSE, GetPurse {}).await, player)
        };
        for (purse, player) in seated.iter().cloned().map(read).collect::<JoinSet<_>>().join_all().await {
            let stored = Score::stored(&result, player.game.seat().unwrap_or_default(), purse?.coins)?;
            losses.compare(player.log.lock().score, stored);
        }
    }
    Ok(losses)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_difference_counts_and_none_cancels_another() {
        let mut seen = Score::default();
        seen.add(true, Some(Reply { hit: true, kill: true, ..Reply::default() }));
        seen.add(true, None);
        let stored = Score { inputs: 2, shots: 1, hits: 1, kills: 1, coins: (HIT_COINS + KILL_COINS).into() };
        let mut losses = Losses::default();
        losses.compare(seen, stored);
        assert_eq!(losses.total(), 0);
        losses.compare(seen, Score { inputs: 1, coins: stored.coins + 2, ..stored });
        losses.compare(seen, Score { inputs: 3, coins: stored.coins - 2, shots: 2, ..stored });
        assert_eq!((losses.lost_inputs, losses.lost_coins, losses.total()), (1, 2, 7));
    }
}
