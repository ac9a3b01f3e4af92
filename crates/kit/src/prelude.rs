//! The prelude of `linkstead`, and the names that a handler needs for the compiled parts.

pub use linkstead::prelude::*;
pub use serde_json::{Value, json};

pub use crate::common::error::KitError;
pub use crate::common::part::Kit;
pub use crate::common::services::Parts;
pub use crate::hooks::{Action, Hooks};

/// Exports the names of each cargo feature, and gives [`Kit::all`] its methods.
macro_rules! features {
    ($($feature:literal: $($module:ident::$names:tt)*, $($enable:expr)?;)*) => {
        $(#[cfg(feature = $feature)] pub use crate::{$($module::$names),*};)*

        impl Kit {
            /// Creates a kit with every compiled part that needs no argument. Players can trade only with `trades`.
            ///
            /// With the feature `rewards`, the economy is `economy_from_tables` unless the game calls `economy`. The
            /// features `rewards` and `counters`, and those that include them, need [data tables](linkstead::data).
            pub fn all() -> Self {
                let steps: &[&[fn(Self) -> Self]] = &[$(#[cfg(feature = $feature)] &[$($enable)?],)*];
                steps.concat().into_iter().fold(Self::new(), |kit, enable| enable(kit))
            }
        }
    };
}

features! {
    "accounts": accounts::Accounts, Kit::accounts;
    "passwords": accounts::EmailCode, Kit::passwords;
    "analytics": analytics::Analytics, Kit::analytics;
    "friends": friends::Friends, Kit::friends;
    "guilds": guilds::Guilds, Kit::guilds;
    "parties": parties::Parties, Kit::parties;
    "chat": chat::Chat, Kit::chat;
    "mail": mail::{Draft, Mail, MailError}, Kit::mail;
    "relay": relay::{Matchmaking, RelayQueue}, ;
    "saves": saves::Saves, Kit::saves;
    "push": push::{Notification, Push}, ;
    "economy": economy::{Entry, Holder, Ledger, LedgerError, Shop} messages::Goods, Kit::without_trades;
    "purchases-core": purchases::Purchases, ;
    "leaderboards": leaderboards::{Board, Leaderboards, Scoring}, |kit| kit.leaderboards([]);
    "seasons-core": seasons::{Season, Seasons} messages::SeasonReward, ;
    "rewards": rewards::{Reward, Rewards}, Kit::rewards_with_economy;
    "counters": counters::Counters, Kit::counters;
    "quests": quests::Quests, Kit::quests;
    "loot": loot::Loot, Kit::loot;
    "energy": energy::{Energy, EnergyError}, Kit::energy;
    "segments": segments::Segments, Kit::segments;
}
