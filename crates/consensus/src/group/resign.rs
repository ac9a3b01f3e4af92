//! The leadership transfer before a planned stop.

use super::Group;
use crate::machine::Machine;

impl<M: Machine> Group<M> {
    /// Transfers leadership to the most up-to-date voter, if this member is the leader. That is faster than the
    /// election that would follow its stop. A failure is logged.
    pub async fn resign(&self) {
        if self.leads().is_err() {
            return;
        }
        let status = self.status();
        let others = status.members.iter().filter(|other| other.voter && other.member.node != status.node);
        let Some(successor) = others.max_by_key(|other| other.matched) else { return };
        let Ok(node) = base::NodeId::new(&successor.member.node) else { return };
        match self.transfer(&node).await {
            Ok(()) => tracing::info!(successor = %node, "transferred leadership before stopping"),
            Err(error) => {
                tracing::info!(%error, "failed to transfer leadership; the others will elect a leader")
            }
        }
    }
}
