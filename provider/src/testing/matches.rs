//! The matches of a test cluster: finding, crashing, moving and replaying them.

use arena::host::Host;
use arena::{Arena, Match};

use super::{Cluster, Failure, Result, eventually};
use crate::runtime::matches::Matches;

impl Cluster {
    /// Returns the operations on the matches of type `M`, for transactions of [`db`](Self::db). Get both again after
    /// the first provider has stopped.
    ///
    /// # Errors
    ///
    /// Fails if no provider is running or the game has no such match type.
    pub fn arena<M: Match>(&self) -> Result<Arena<M>> {
        let arena = self.matches()?.host(M::MODULE).and_then(Host::arena);
        arena.ok_or_else(|| Failure::new(format_args!("the game has no match type {}", M::NAME)))
    }

    /// Returns the number of the provider that owns a match, or that did until it was killed.
    ///
    /// # Errors
    ///
    /// Fails if the match has not started or has ended.
    pub async fn match_host(&self, id: u64) -> Result<usize> {
        let owner = self.matches()?.host_of(id).await?.owner(id).await?;
        let number =
            owner.and_then(|(node, _)| node.rsplit('-').next()?.parse::<usize>().ok()?.checked_sub(1));
        number.ok_or_else(|| Failure::new(format_args!("match {id} is not running")))
    }

    /// [Kills](Self::kill_provider) the provider that owns a match, and returns its number. Another provider takes the
    /// match over at once; without one, [restart](Self::restart_provider) this one.
    ///
    /// # Errors
    ///
    /// As [`match_host`](Self::match_host).
    pub async fn crash_match_host(&mut self, id: u64) -> Result<usize> {
        let index = self.match_host(id).await?;
        self.kill_provider(index).await.map(|()| index)
    }

    /// Hands a running match over to another provider, and returns that provider's number.
    ///
    /// # Errors
    ///
    /// Fails if the match is not running or no other provider can take it.
    pub async fn hand_over_match(&self, id: u64) -> Result<usize> {
        Box::pin(self.matches()?.host_of(id).await?.hand_over(id, "")).await?;
        self.match_host(id).await
    }

    /// Replays the stored log of a running or ended match, as a recovery would.
    ///
    /// # Errors
    ///
    /// Fails if a replayed result or state hash differs from the committed one.
    pub async fn check_replay(&self, id: u64) -> Result {
        match Box::pin(self.matches()?.host_of(id).await?.replay(id)).await?["problem"].as_str() {
            Some(problem) => Err(Failure::new(format_args!("match {id} does not replay: {problem}"))),
            None => Ok(()),
        }
    }

    fn matches(&self) -> Result<&Matches> {
        let host = self.running().next().ok_or_else(|| Failure::new("no provider is running"))?;
        Ok(&host.provider.running.parts.matches)
    }

    /// Waits until every provider knows each other that takes new matches.
    pub(super) async fn settle_matches(&self) -> Result {
        let hosts = || self.running().flat_map(|host| host.provider.running.parts.matches.hosts());
        let knows_all = |host: &Host| {
            let peers = hosts().filter(|other| other.game().module == host.game().module);
            host.placeable() >= peers.filter(|other| other.is_placeable_for(host)).count()
        };
        eventually("the match hosts know each other", async || Ok(hosts().all(knows_all))).await
    }
}
