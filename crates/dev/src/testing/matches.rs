//! The matches of a test cluster: finding, crashing, moving and replaying them.

use std::sync::Arc;

use arena::host::Host;
use arena::{Arena, Match, Zone, Zones};

use super::{Cluster, Failure, Result, eventually};
use engine::launch::Parts;

impl Cluster {
    /// Returns the operations on the matches of type `M`, for transactions of [`db`](Self::db). Get both again after
    /// the first provider has stopped.
    ///
    /// # Errors
    ///
    /// Fails if no provider is running or the game has no such match type.
    pub fn arena<M: Match>(&self) -> Result<Arena<M>> {
        let arena = self.first_running()?.match_host(M::MODULE).and_then(Host::arena);
        arena.ok_or_else(|| Failure::new(format_args!("the game has no match type {}", M::NAME)))
    }

    /// Like [`arena`](Self::arena), for the zones of type `Z`.
    ///
    /// # Errors
    ///
    /// Fails if no provider is running or the game has no such zone type.
    pub fn zones<Z: Zone>(&self) -> Result<Zones<Z>> {
        let zones = self.first_running()?.match_host(Z::MODULE).and_then(Host::zones_of);
        zones.ok_or_else(|| Failure::new(format_args!("the game has no zone type {}", Z::NAME)))
    }

    /// Checks that each player has a seat in the zone of its location, and in no other.
    ///
    /// # Errors
    ///
    /// Describes the first difference. A player that is crossing counts as one, so repeat it with [`eventually`].
    pub async fn check_zones(&self) -> Result {
        let check = async |parts: Arc<Parts>| {
            for host in parts.match_hosts().iter().filter(|host| host.game().is_zone()) {
                Box::pin(host.check_zones()).await?.map_or(Ok(()), |problem| Err(Failure::new(problem)))?;
            }
            Ok(())
        };
        self.on_provider(self.first_running_index()?, check).await
    }

    /// Returns the number of the provider that owns a match, or that did until it was killed.
    ///
    /// # Errors
    ///
    /// Fails if the match has not started or has ended.
    pub async fn match_host(&self, id: u64) -> Result<usize> {
        let owner = self.first_running()?.host_of_match(id).await?.owner(id).await?;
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
        let hand_over = async move |parts: Arc<Parts>| {
            Ok(Box::pin(parts.host_of_match(id).await?.hand_over(id, "")).await?)
        };
        self.on_provider(self.first_running_index()?, hand_over).await?;
        self.match_host(id).await
    }

    /// Replays the stored log of a running or ended match, as a recovery would.
    ///
    /// # Errors
    ///
    /// Fails if a replayed result or state hash differs from the committed one.
    pub async fn check_replay(&self, id: u64) -> Result {
        match Box::pin(self.first_running()?.host_of_match(id).await?.replay(id)).await?["problem"].as_str() {
            Some(problem) => Err(Failure::new(format_args!("match {id} does not replay: {problem}"))),
            None => Ok(()),
        }
    }

    pub(super) fn has_zones(&self) -> bool {
        self.first_running().is_ok_and(|parts| parts.match_hosts().iter().any(|host| host.game().is_zone()))
    }

    /// Waits until every provider knows each other that takes new matches.
    pub(super) async fn settle_matches(&self) -> Result {
        let know_each_other = async || {
            let hosts: Vec<_> =
                self.running().flat_map(|it| it.running.parts().match_hosts()).cloned().collect();
            let mut expected = vec![0; hosts.len()];
            for index in self.running_indexes() {
                let hosts = hosts.clone();
                let counts = self.on_provider(index, async move |parts: Arc<Parts>| {
                    let count = |host: &Host| {
                        let peer = parts.match_host(host.game().module);
                        usize::from(peer.is_some_and(|peer| peer.is_placeable_for(host)))
                    };
                    Ok(hosts.iter().map(count).collect::<Vec<_>>())
                });
                expected.iter_mut().zip(counts.await?).for_each(|(sum, count)| *sum += count);
            }
            Ok(hosts.iter().zip(expected).all(|(host, expected)| host.placeable() >= expected))
        };
        eventually("the match hosts know each other", know_each_other).await
    }

    fn running_indexes(&self) -> impl Iterator<Item = usize> {
        (0..self.providers.len()).filter(|index| self.providers[*index].is_some())
    }

    fn first_running_index(&self) -> Result<usize> {
        self.running_indexes().next().ok_or_else(|| Failure::new("no provider is running"))
    }
}
