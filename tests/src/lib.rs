//! Shared code of the whole-system tests and their tools: the simulators, the fuzz and documentation
//! runners, and test games. Never part of a release.

pub mod desk;
pub mod docs;
pub mod fuzz;
pub mod records;
pub mod sim;
pub mod sword_shop;
pub mod talk;
pub mod workers;

/// Pages whose Rust blocks are compiled as doctests.
#[cfg(doctest)]
mod pages {
    #[doc = include_str!("../../README.md")]
    struct Readme;
    #[doc = include_str!("../../docs/guides/tls.md")]
    struct Tls;
    #[doc = include_str!("../../docs/guides/records.md")]
    struct Records;
    #[doc = include_str!("../../docs/reference/records.md")]
    struct RecordsReference;
    #[doc = include_str!("../../docs/guides/indexes.md")]
    struct Indexes;
    #[doc = include_str!("../../docs/reference/indexes.md")]
    struct IndexesReference;
    #[doc = include_str!("../../docs/guides/migrations.md")]
    struct Migrations;
    #[doc = include_str!("../../docs/reference/collections.md")]
    struct CollectionsReference;
    #[doc = include_str!("../../docs/reference/schema.md")]
    struct SchemaReference;
    #[doc = include_str!("../../docs/guides/gm-functions.md")]
    struct GmFunctions;
    #[doc = include_str!("../../docs/reference/gm-functions.md")]
    struct GmFunctionsReference;
    #[doc = include_str!("../../docs/reference/sessions.md")]
    struct SessionsReference;
    #[doc = include_str!("../../docs/guides/outbox.md")]
    struct Outbox;
    #[doc = include_str!("../../docs/reference/outbox.md")]
    struct OutboxReference;
    #[doc = include_str!("../../docs/reference/ranks.md")]
    struct RanksReference;
    #[doc = include_str!("../../docs/reference/redirect.md")]
    struct RedirectReference;
    #[doc = include_str!("../../docs/guides/databases.md")]
    struct Databases;
    #[doc = include_str!("../../docs/guides/authentication.md")]
    struct Authentication;
    #[doc = include_str!("../../docs/guides/services.md")]
    struct Services;
    #[doc = include_str!("../../docs/reference/services.md")]
    struct ServicesReference;
    #[doc = include_str!("../../docs/guides/testing-a-game.md")]
    struct TestingAGame;
    #[doc = include_str!("../../docs/guides/simulation.md")]
    struct Simulation;
    #[doc = include_str!("../../docs/reference/settings.md")]
    struct SettingsReference;
    #[doc = include_str!("../../docs/guides/http.md")]
    struct Http;
    #[doc = include_str!("../../docs/guides/matches.md")]
    struct Matches;
    #[doc = include_str!("../../docs/guides/dedicated-servers.md")]
    struct DedicatedServers;
    #[doc = include_str!("../../docs/guides/matchmaking.md")]
    struct Matchmaking;
    #[doc = include_str!("../../docs/guides/turn-based.md")]
    struct TurnBased;
    #[doc = include_str!("../../docs/guides/zones.md")]
    struct Zones;
    #[doc = include_str!("../../docs/guides/prediction.md")]
    struct Prediction;
    #[doc = include_str!("../../docs/guides/timers.md")]
    struct Timers;
    #[doc = include_str!("../../docs/guides/views.md")]
    struct Views;
    #[doc = include_str!("../../docs/reference/views.md")]
    struct ViewsReference;
    #[doc = include_str!("../../docs/guides/data.md")]
    struct Data;
    #[doc = include_str!("../../docs/reference/data.md")]
    struct DataReference;
    #[doc = include_str!("../../docs/guides/kit.md")]
    struct Kit;
    #[doc = include_str!("../../docs/guides/accounts.md")]
    struct Accounts;
    #[doc = include_str!("../../docs/guides/mail.md")]
    struct Mail;
    #[doc = include_str!("../../docs/guides/push.md")]
    struct Push;
    #[doc = include_str!("../../docs/guides/economy.md")]
    struct Economy;
    #[doc = include_str!("../../docs/guides/analytics.md")]
    struct Analytics;
    #[doc = include_str!("../../docs/guides/purchases.md")]
    struct Purchases;
    #[doc = include_str!("../../docs/guides/leaderboards.md")]
    struct LeaderboardsAndSeasons;
    #[doc = include_str!("../../docs/guides/quests.md")]
    struct Quests;
    #[doc = include_str!("../../docs/guides/loot.md")]
    struct Loot;
    #[doc = include_str!("../../docs/guides/energy.md")]
    struct Energy;
    #[doc = include_str!("../../docs/guides/experiments.md")]
    struct Experiments;
    #[doc = include_str!("../../docs/guides/privacy.md")]
    struct Privacy;
    #[doc = include_str!("../../docs/guides/saves.md")]
    struct Saves;
    #[doc = include_str!("../../docs/guides/relay.md")]
    struct Relay;
    #[doc = include_str!("../../docs/guides/modules.md")]
    struct Modules;
    #[doc = include_str!("../../docs/reference/modules.md")]
    struct ModulesReference;
    #[doc = include_str!("../../docs/reference/jobs.md")]
    struct JobsReference;
    #[doc = include_str!("../../docs/guides/ready-server.md")]
    struct ReadyServer;
    #[doc = include_str!("../../docs/reference/kit-parts.md")]
    struct KitPartsReference;
    #[doc = include_str!("../../docs/reference/email.md")]
    struct EmailReference;
    #[doc = include_str!("../../docs/reference/identity-providers.md")]
    struct IdentityProvidersReference;
    #[doc = include_str!("../../docs/reference/economy.md")]
    struct EconomyReference;
    #[doc = include_str!("../../docs/reference/rewards.md")]
    struct RewardsReference;
    #[doc = include_str!("../../docs/guides/friends.md")]
    struct Friends;
    #[doc = include_str!("../../docs/guides/chat.md")]
    struct Chat;
    #[doc = include_str!("../../docs/guides/guilds.md")]
    struct Guilds;
    #[doc = include_str!("../../docs/reference/mail.md")]
    struct MailReference;
    #[doc = include_str!("../../docs/reference/loot.md")]
    struct LootReference;
    #[doc = include_str!("../../docs/reference/push.md")]
    struct PushReference;
    #[doc = include_str!("../../docs/reference/experiments.md")]
    struct ExperimentsReference;
    #[doc = include_str!("../../docs/reference/matches.md")]
    struct MatchesReference;
    #[doc = include_str!("../../docs/reference/zone-records.md")]
    struct ZoneRecordsReference;
}
