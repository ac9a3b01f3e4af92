//! The groups of requests that share a rate limit.
//!
//! Each name comes from its handler's constant, so a misspelt or renamed request fails the kit's build, and cannot lose
//! its limit unnoticed.

pub(super) type Requests = &'static [&'static str];

pub(super) const LINES: Requests = &[
    #[cfg(feature = "chat")]
    crate::chat::ChatRequests::SEND.name,
];

pub(super) const REPORTS: Requests = &[
    #[cfg(feature = "chat")]
    crate::chat::ChatRequests::REPORT.name,
];

pub(super) const INVITATIONS: Requests = &[
    #[cfg(feature = "friends")]
    crate::friends::FriendRequests::REQUEST.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::JOIN.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::INVITE.name,
    #[cfg(feature = "parties")]
    crate::parties::PartyRequests::INVITE.name,
    #[cfg(feature = "economy")]
    crate::economy::TradeRequests::BEGIN.name,
];

pub(super) const SEARCHES: Requests = &[
    crate::profiles::ProfileRequests::SEARCH.name,
    #[cfg(feature = "loot")]
    crate::loot::LootRequests::ODDS.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::SEARCH.name,
];

pub(super) const RANKINGS: Requests = &[
    #[cfg(feature = "leaderboards")]
    crate::leaderboards::BoardRequests::TOP.name,
    #[cfg(feature = "leaderboards")]
    crate::leaderboards::BoardRequests::AROUND.name,
    #[cfg(feature = "leaderboards")]
    crate::leaderboards::BoardRequests::FRIENDS.name,
    #[cfg(feature = "leaderboards")]
    crate::leaderboards::BoardRequests::GUILD.name,
];

pub(super) const EDITS: Requests = &[
    crate::profiles::ProfileRequests::RENAME.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::FOUND.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::EDIT.name,
    #[cfg(feature = "guilds")]
    crate::guilds::GuildRequests::SET_RANKS.name,
];

pub(super) const EXPORTS: Requests = &[crate::privacy::PrivacyRequests::EXPORT_DATA.name];

pub(super) const RECEIPTS: Requests = &[
    #[cfg(feature = "purchases-core")]
    crate::purchases::PurchaseRequests::REDEEM.name,
];

pub(super) const POSTINGS: Requests = &[
    #[cfg(feature = "economy")]
    crate::economy::ShopRequests::BUY.name,
    #[cfg(feature = "economy")]
    crate::economy::TradeRequests::PUT.name,
    #[cfg(feature = "loot")]
    crate::loot::LootRequests::BUY.name,
    #[cfg(feature = "energy")]
    crate::energy::EnergyRequests::REFILL.name,
];

pub(super) const SAVE_WRITES: Requests = &[
    #[cfg(feature = "saves")]
    crate::saves::SaveRequests::WRITE.name,
];

pub(super) const SAVE_READS: Requests = &[
    #[cfg(feature = "saves")]
    crate::saves::SaveRequests::READ.name,
];

pub(super) const ATTEMPTS: Requests = &[
    #[cfg(feature = "push")]
    crate::push::PushRequests::REGISTER.name,
    #[cfg(feature = "accounts")]
    crate::accounts::AccountRequests::LINK.name,
    #[cfg(feature = "accounts")]
    crate::accounts::AccountRequests::PROVE.name,
    #[cfg(feature = "accounts")]
    crate::accounts::AccountRequests::REVOKE_AUTHORIZATION.name,
    #[cfg(feature = "passwords")]
    crate::accounts::PasswordRequests::CHANGE.name,
    #[cfg(feature = "passwords")]
    crate::accounts::PasswordRequests::VERIFY_EMAIL.name,
    #[cfg(feature = "passwords")]
    crate::accounts::PasswordRequests::CHANGE_EMAIL.name,
    #[cfg(feature = "passwords")]
    crate::accounts::PasswordRequests::CONFIRM_EMAIL.name,
];
