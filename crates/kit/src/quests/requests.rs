//! The requests of quests, from clients and from player support.

use linkstead::prelude::*;
use serde_json::{Value, json};

use super::{QuestError, Quests};
use crate::common::account;
use crate::counters::actions::CHECK_INS;
use crate::messages::{ClaimQuest, Empty, ListQuests, Paging, Paid, QuestPage};

/// The module `Quests`.
pub struct QuestRequests(pub(super) Quests);

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct List {
    /// The player's account ID.
    account: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

#[module(id = 11265, name = "Quests", choice = "hash_account", movable, errors(QuestError))]
impl QuestRequests {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        self.0.store_schedules().await
    }

    /// A page of the player's quests, with their progress.
    #[view]
    fn list(&self, tx: &mut DbTx, player: &Subscriber, request: ListQuests) -> Result<QuestPage> {
        self.0.list(tx, player.account(), &request)
    }

    /// Grants the reward of a finished quest.
    #[handler(once = "request_id")]
    async fn claim(&self, tx: &mut Tx, request: ClaimQuest) -> Result<Paid> {
        let player = tx.account().clone();
        self.0.claim(tx, &player, &request.quest)
    }

    /// Counts the new day of a player who stays connected.
    #[handler]
    async fn check_in(&self, tx: &mut Tx, _request: Empty) -> Result<()> {
        let player = tx.account().clone();
        self.0.counters.count(tx, &player, CHECK_INS, 1)
    }

    /// Lists a player's current quests.
    #[gm_function(id = "quests.list", risk = "read")]
    async fn list_for_support(&self, tx: &mut Tx, list: List) -> Result<Value> {
        let player = account(&list.account)?;
        let request = ListQuests::default().with_page(Paging::default().with_after(list.page_token));

        // An operator's look must not expose the player to an experiment.
        let savepoint = tx.savepoint();
        let page = self.0.list(tx, &player, &request);
        tx.rollback(savepoint);
        Ok(json!(page?))
    }
}
