//! The game-master functions that find and show players, and the arguments that those of all parts share. The control
//! plane checks permissions and writes the audit log.
//!
//! The control plane relies on three field names. It records no `search_text` and no `page_token`, which may hold a
//! player's name. It traces a call to a player by the fields `account` of the result.

mod players;
mod summaries;

use std::pin::Pin;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use crate::common::Common;
use crate::messages::{NameSearch, Paging};

/// The entries of a page, unless `page_max` is lower.
pub(crate) const PAGE_ENTRIES: usize = 25;

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Player {
    /// The player's account ID.
    pub account: String,
}

#[derive(Deserialize, JsonSchema)]
pub(crate) struct Search {
    /// Empty to list all.
    #[serde(default)]
    #[schemars(length(max = 256))]
    search_text: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

/// Adds a part's fields to the description of a player.
pub(crate) trait PlayerDetails: Send + Sync {
    fn describe(&self, tx: &mut DbTx, player: &Account, shown: &mut Value) -> Result<()>;
}

/// Finds the accounts that have an identity, such as an email address.
pub(crate) trait Identities: Send + Sync {
    fn owners<'a>(
        &'a self,
        typed: &'a str,
    ) -> Pin<Box<dyn Future<Output = Result<Vec<Account>>> + Send + 'a>>;
}

pub(crate) fn add_to(builder: Builder) -> Builder {
    builder.module(players::PlayerSupport::open).module(summaries::SummarySupport::open)
}

pub(crate) fn paging(common: &Common, page_token: &str) -> Paging {
    Paging { after: page_token.to_owned(), count: PAGE_ENTRIES.min(common.settings.page_max) as u32 }
}

impl Search {
    pub fn by_name(&self, common: &Common) -> NameSearch {
        NameSearch { prefix: self.search_text.clone(), page: Some(paging(common, &self.page_token)) }
    }
}
