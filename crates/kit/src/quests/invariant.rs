//! The check that `simulate` makes of the quests' payments. It reads the ledger, and not the stored claims.

use std::collections::BTreeMap;

use linkstead::prelude::*;

use super::rows::{QuestRow, position};
use super::{Quests, Timetable};
use crate::common::paging;
use crate::economy::Holder;
use crate::profiles::records::ProfileRecord;

impl Quests {
    pub(super) fn add_invariant(&self, setup: &Setup) {
        let quests = self.clone();
        setup.invariant("no quest is paid twice in a period", async move |records| {
            for (player, _) in records.all::<ProfileRecord>().await? {
                let repeated = quests.common.db.transact(|tx| quests.repeated_payments(tx, &player)).await?;
                records.check(repeated.is_empty(), format!("{player} was paid again for {repeated:?}"))?;
            }
            Ok(())
        });
    }

    fn repeated_payments(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<String>> {
        let data = self.data.current(tx)?;
        let holder = Holder::player(player);
        let changes = paging::all(|page| {
            self.rewards.ledger.history(tx, &holder, page).map(|it| (it.changes, it.next))
        })?;

        let mut paid = BTreeMap::new();
        let mut repeated = Vec::new();
        for change in changes.into_iter().filter(|change| change.reason == "quests") {
            let Some(at) = position(data.rows(), &change.reference) else { continue };
            let period =
                Timetable::of(&data).at(change.at_ms).periods[at].as_ref().map(|period| period.window.start);
            let reward =
                data.rows::<QuestRow>()[at].reward.iter().filter(|goods| goods.asset == change.asset);
            let due: u64 = reward.map(|goods| goods.amount).sum();

            let sum = paid.entry((at, period, change.asset)).or_insert(0);
            *sum += change.amount.unsigned_abs();
            if *sum > due {
                repeated.push(change.reference);
            }
        }
        Ok(repeated)
    }
}
