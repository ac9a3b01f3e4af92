//! The faults and changes that a [redundant](super::Layout::Redundant) cluster meets under load.

use std::time::Duration;

use anyhow::{Context, Result};

use super::{Member, Mongodb, POLL, primary};
use crate::proxy::Way;

/// Longer than a provider's lease.
const PARTITION: Duration = Duration::from_secs(12);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    KillShardPrimary,
    FreezeShardPrimary,
    KillRouter,
    FreezeRouter,
    KillConfigurationPrimary,
    FreezeConfigurationPrimary,
    PartitionShard,
    /// Also moves chunks of both collections to it.
    AddShard,
}

impl Fault {
    pub const ALL: [Self; 8] = [
        Self::KillShardPrimary,
        Self::FreezeShardPrimary,
        Self::KillRouter,
        Self::FreezeRouter,
        Self::KillConfigurationPrimary,
        Self::FreezeConfigurationPrimary,
        Self::PartitionShard,
        Self::AddShard,
    ];
}

impl Mongodb {
    /// Causes a fault, and returns when the cluster can serve without help. [`heal`](Self::heal) brings a process back.
    pub fn inject(&mut self, fault: Fault, database: &str) -> Result<()> {
        let freeze = |member: &Member| member.signal("STOP");
        match fault {
            Fault::KillShardPrimary => primary(&self.shards[0])?.kill(),
            Fault::FreezeShardPrimary => freeze_shard_primary(&self.shards[0])?,
            Fault::KillRouter => self.routers[0].kill(),
            Fault::FreezeRouter => freeze(&self.routers[1])?,
            Fault::KillConfigurationPrimary => primary(&self.configuration)?.kill(),
            Fault::FreezeConfigurationPrimary => freeze(primary(&self.configuration)?)?,
            Fault::PartitionShard => {
                let proxy = self.proxy.as_ref().context("no shard is behind a proxy")?;
                proxy.set(Way::Partitioned);
                #[allow(clippy::disallowed_methods, reason = "the caller has a thread of its own")]
                // Sleep: the duration is the fault.
                std::thread::sleep(PARTITION);
                proxy.set(Way::Open);
            }
            Fault::AddShard => {
                self.add_shard(1, false)?;
                self.move_range(&format!("{database}.linkstead_record"), "_id")?;
                self.move_range(&format!("{database}.linkstead_writer"), "node")?;
            }
        }
        Ok(())
    }

    /// Moves a quarter of the hashes from each of the first two shards to the last.
    fn move_range(&self, collection: &str, field: &str) -> Result<()> {
        let shard = self.shards.len() - 1;
        let bound = |hash: i64| format!(r#"{{"{field}": {{"$numberLong": "{hash}"}}}}"#);
        for [min, max] in [[i64::MIN / 2, -1], [1, i64::MAX / 2]].map(|range| range.map(bound)) {
            let json = format!(
                r#"{{"moveRange": "{collection}", "toShard": "shard-{shard}", "min": {min}, "max": {max}}}"#
            );
            // A move gives up if transactions keep the collection busy.
            let attempt = || self.entry().command("admin", &json).map_err(|error| format!("{error:#}"));
            POLL.try_blocking_until("a chunk has moved", attempt)?;
        }
        Ok(())
    }
}

/// If the primary freezes after its vote, MongoDB keeps that transaction prepared until the process ends. In that
/// case, this kills the process.
fn freeze_shard_primary(members: &[Member]) -> Result<()> {
    let frozen = primary(members)?;
    frozen.signal("STOP")?;

    let successor = primary(members.iter().filter(|it| it.port != frozen.port))?;
    let is_settled = || {
        let status = successor.command("admin", r#"{"serverStatus": 1}"#);
        status.is_ok_and(|it| it["transactions"]["currentPrepared"] == 0)
    };
    if POLL.try_blocking_until("no transaction is prepared", is_settled).is_err() {
        frozen.kill();
    }
    Ok(())
}
