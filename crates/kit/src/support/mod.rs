//! The game-master functions behind the console's player support. The control plane checks permissions and writes
//! the audit log. Each part has a module of its own, so a game offers only the functions of its enabled parts.
//!
//! The control plane relies on three field names. It records no `search_text` and no `page_token`, which may hold a
//! player's name. It traces a call to a player by the fields `account` of the result.

#[cfg(feature = "accounts")]
mod accounts;
#[cfg(feature = "analytics")]
mod analytics;
#[cfg(feature = "chat")]
mod chat;
#[cfg(feature = "economy")]
mod economy;
#[cfg(feature = "guilds")]
mod guilds;
#[cfg(feature = "leaderboards")]
mod leaderboards;
#[cfg(feature = "mail")]
mod mail;
mod players;
mod privacy;
#[cfg(feature = "purchases-core")]
mod purchases;
#[cfg(feature = "saves")]
mod saves;
mod summaries;

use linkstead::prelude::*;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::common::{Common, Enabled};
use crate::messages::{NameSearch, Paging};

/// The entries of a page, unless `page_max` is lower.
const PAGE_ENTRIES: usize = 25;

#[derive(Deserialize, JsonSchema)]
struct Player {
    /// The player's account ID.
    account: String,
}

#[derive(Deserialize, JsonSchema)]
struct Search {
    /// Empty to list all.
    #[serde(default)]
    #[schemars(length(max = 256))]
    search_text: String,
    /// The `next` of the previous page.
    #[serde(default)]
    page_token: String,
}

pub(crate) fn add_to(builder: Builder, enabled: &Enabled) -> Builder {
    let builder = builder.module(players::PlayerSupport::open).module(privacy::PrivacySupport::open);
    let builder = builder.module(summaries::SummarySupport::open);
    #[cfg(feature = "accounts")]
    let builder =
        if enabled.0.contains("accounts") { builder.module(accounts::AccountSupport::open) } else { builder };
    #[cfg(feature = "analytics")]
    let builder = if enabled.0.contains("analytics") {
        builder.module(analytics::AnalyticsSupport::open)
    } else {
        builder
    };
    #[cfg(feature = "guilds")]
    let builder =
        if enabled.0.contains("guilds") { builder.module(guilds::GuildSupport::open) } else { builder };
    #[cfg(feature = "chat")]
    let builder = if enabled.0.contains("chat") { builder.module(chat::ChatSupport::open) } else { builder };
    #[cfg(feature = "mail")]
    let builder = if enabled.0.contains("mail") { builder.module(mail::MailSupport::open) } else { builder };
    #[cfg(feature = "purchases-core")]
    let builder = if enabled.0.contains("purchases") {
        builder.module(purchases::PurchaseSupport::open)
    } else {
        builder
    };
    #[cfg(feature = "economy")]
    let builder =
        if enabled.0.contains("economy") { builder.module(economy::EconomySupport::open) } else { builder };
    #[cfg(feature = "leaderboards")]
    let builder = if enabled.0.contains("leaderboards") {
        builder.module(leaderboards::BoardSupport::open)
    } else {
        builder
    };
    #[cfg(feature = "saves")]
    let builder =
        if enabled.0.contains("saves") { builder.module(saves::SaveSupport::open) } else { builder };
    builder
}

fn paging(common: &Common, page_token: &str) -> Paging {
    Paging { after: page_token.to_owned(), count: PAGE_ENTRIES.min(common.settings.page_max) as u32 }
}

impl Search {
    fn by_name(&self, common: &Common) -> NameSearch {
        NameSearch { prefix: self.search_text.clone(), page: Some(paging(common, &self.page_token)) }
    }
}
