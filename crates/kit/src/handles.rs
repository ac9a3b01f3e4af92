//! Lets a struct that derives `Open` have the kit's handles as fields.

use linkstead::requests::FromSetup;
use linkstead::{Result, Setup};

macro_rules! from_setup {
    ($($module:ident::$handle:ident $(if $feature:literal)?,)*) => {$(
        $(#[cfg(feature = $feature)])?
        impl FromSetup for crate::$module::$handle {
            fn from_setup(setup: &Setup) -> Result<Self> {
                Self::open(setup)
            }
        }
    )*};
}

from_setup! {
    accounts::Accounts if "accounts",
    analytics::Analytics if "analytics",
    chat::Chat if "chat",
    counters::Counters if "counters",
    economy::Auditor if "economy",
    economy::Ledger if "economy",
    economy::Shop if "economy",
    economy::Trades if "economy",
    energy::Energy if "energy",
    friends::Friends if "friends",
    guilds::Guilds if "guilds",
    leaderboards::Leaderboards if "leaderboards",
    loot::Loot if "loot",
    mail::Mail if "mail",
    parties::Parties if "parties",
    privacy::Privacy,
    profiles::Profiles,
    purchases::Purchases if "purchases-core",
    push::Push if "push",
    quests::Quests if "quests",
    rewards::Rewards if "rewards",
    saves::Saves if "saves",
    seasons::Seasons if "seasons-core",
    segments::Segments if "segments",
}
