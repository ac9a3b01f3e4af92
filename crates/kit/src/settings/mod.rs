//! The limits of all parts: the section `[game.kit]`. A part that is not enabled ignores its settings.

use std::ops::RangeInclusive;

use linkstead::embedding::BadSetting;
use linkstead::settings::Time;

pub use self::accounts::AccountSettings;
pub use self::analytics::AnalyticsSettings;
pub use self::economy::EconomySettings;
pub use self::purchases::PurchaseSettings;
pub use self::push::PushSettings;
pub use self::saves::SaveSettings;

const DAY: u64 = 86_400;

/// Declares a section with the default and the valid range of each key.
macro_rules! section {
    ($(#[$about:meta])* $name:ident $prefix:literal {
        $($(#[$doc:meta])* $key:ident: $type:ty = $default:expr $(, $range:expr)?;)*
    }) => {
        $(#[$about])*
        #[derive(Debug, Clone, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
        #[serde(default)]
        #[non_exhaustive]
        pub struct $name {
            $($(#[$doc])* pub $key: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($key: $default,)* }
            }
        }

        impl $name {
            pub(crate) fn check_ranges(&self) -> Result<(), linkstead::embedding::BadSetting> {
                $($(crate::settings::check_range(concat!($prefix, stringify!($key)), self.$key, $range)?;)?)*
                Ok(())
            }
        }
    };
}

// After the macro, which they use.
mod accounts;
mod analytics;
mod economy;
mod purchases;
mod push;
mod saves;

/// The range of a time that is added to the game clock.
const TIMES: RangeInclusive<Time> = Time::secs(1)..=Time::secs(3_650 * DAY);

section! {
    /// The section `[game.kit]`.
    Settings "" {
        /// Client requests that are switched off, such as `"Guilds.found"`.
        disabled: Vec<String> = Vec::new();
        /// Entries in one page of a list.
        page_max: usize = 500, 1..=500;
        /// The fewest characters in the name of a player or guild.
        name_min: usize = 2, 1..=64;
        /// The most characters in the name of a player, guild, rank or room.
        name_max: usize = 24, 1..=64;
        /// Whether a new name is refused if it mixes scripts in a word, as imitations of other names do.
        strict_names: bool = true;
        /// Bytes of the game's data in a profile, guild, attachment or item.
        data_bytes_max: usize = 1_024, 0..=4_096;
        /// Open invitations per player, to guilds and to parties each.
        invitations_max: usize = 10, 1..=10;
        /// How long an erasure can be cancelled.
        erasure_grace: Time = Time::secs(14 * DAY), Time::secs(0)..=*TIMES.end();
        /// `[game.kit.rates]`
        rates: Rates = Rates::default();
        /// `[game.kit.accounts]`
        accounts: AccountSettings = AccountSettings::default();
        /// `[game.kit.friends]`
        friends: FriendSettings = FriendSettings::default();
        /// `[game.kit.guilds]`
        guilds: GuildSettings = GuildSettings::default();
        /// `[game.kit.parties]`
        parties: PartySettings = PartySettings::default();
        /// `[game.kit.chat]`
        chat: ChatSettings = ChatSettings::default();
        /// `[game.kit.mail]`
        mail: MailSettings = MailSettings::default();
        /// `[game.kit.economy]`
        economy: EconomySettings = EconomySettings::default();
        /// `[game.kit.purchases]`
        purchases: PurchaseSettings = PurchaseSettings::default();
        /// `[game.kit.leaderboards]`
        leaderboards: BoardSettings = BoardSettings::default();
        /// `[game.kit.push]`
        push: PushSettings = PushSettings::default();
        /// `[game.kit.saves]`
        saves: SaveSettings = SaveSettings::default();
        /// `[game.kit.analytics]`
        analytics: AnalyticsSettings = AnalyticsSettings::default();
    }
}

section! {
    /// Rate limits. Each provider counts for itself, per account unless the key names something else.
    Rates "rates." {
        /// The requests of the kit that have no other rate.
        requests_per_minute: u32 = 1_200;
        /// Chat lines.
        lines_per_minute: u32 = 60;
        /// Chat lines. Unless it is set, 60 times `lines_per_minute`.
        lines_per_day: Option<u32> = None;
        /// Purchases of offers, draws and refills, and changes of a trade's goods, together. Unless it is set, twice `requests_per_minute`.
        ledger_requests_per_day: Option<u32> = None;
        /// Friend requests, applications, invitations and new trades.
        invitations_per_minute: u32 = 30;
        /// Entries into the queues and lobbies of relayed matches, including wrong codes.
        matchmaking_per_minute: u32 = 30;
        /// Searches by name, and requests for the odds of loot.
        searches_per_minute: u32 = 60;
        /// Reads of leaderboards.
        rankings_per_minute: u32 = 120;
        /// Attempts to choose a name or to change a guild's texts.
        edits_per_hour: u32 = 60;
        /// Reports of chat lines.
        reports_per_hour: u32 = 20;
        /// Exports of the player's data.
        exports_per_hour: u32 = 3;
        /// New accounts per address.
        signups_per_hour: u32 = 120;
        /// Attempts per login name, and changes of identities per account.
        attempts_per_minute: u32 = 10;
        /// Attempts with a password or a code, per address.
        address_attempts_per_minute: u32 = 60;
        /// Email codes per address, and those that one account requests.
        codes_per_hour: u32 = 5;
        /// Receipts of store purchases.
        receipts_per_minute: u32 = 30;
        /// Receipts of store purchases. Unless it is set, 20 times `receipts_per_minute`.
        receipts_per_day: Option<u32> = None;
        /// Writes of cloud saves.
        save_writes_per_minute: u32 = 30;
        /// Reads of the data of cloud saves.
        save_reads_per_minute: u32 = 120;
    }
}

section! {
    /// The limits of one player's lists.
    FriendSettings "friends." {
        /// Friends.
        friends_max: u64 = 500, 1..=5_000;
        /// Incoming and outgoing requests, each.
        requests_max: u64 = 100, 1..=1_000;
        /// Blocked players.
        blocked_max: u64 = 500, 1..=1_000;
        /// Queues and lobbies keep a blocked player away from the one who has blocked it.
        blocks_in_matches: bool = true;
    }
}

section! {
    /// The limits of guilds.
    GuildSettings "guilds." {
        /// Members, unless the game sets another limit for the guild.
        members_max: u32 = 100, 1..=1_000;
        /// Open applications per guild.
        applicants_max: u64 = 100, 1..=1_000;
        /// Open applications per player.
        applications_max: usize = 5, 1..=10;
        /// Players whom a guild can bar; 0 switches barring off.
        barred_max: u64 = 100, 0..=1_000;
        /// Ranks per guild.
        ranks_max: usize = 10, 2..=16;
        /// Characters in a description.
        description_max: usize = 500, 0..=1_000;
        /// How long an invitation is valid.
        invitation_life: Time = Time::secs(7 * DAY), TIMES;
    }
}

section! {
    /// The limits of parties.
    PartySettings "parties." {
        /// Members.
        members_max: usize = 5, 1..=64;
        /// How long an invitation is valid.
        invitation_life: Time = Time::secs(300), TIMES;
        /// How long a ready check waits.
        ready_timeout: Time = Time::secs(30), TIMES;
    }
}

section! {
    /// The limits of chat.
    ChatSettings "chat." {
        /// Characters in a line, and in the reason of a report or a mute.
        text_max: usize = 500, 1..=4_000;
        /// Lines that a conversation keeps.
        lines_kept: u64 = 1_000, 1..=1_000_000;
        /// How long a line is kept.
        retention: Time = Time::secs(30 * DAY), TIMES;
        /// How long a report is kept.
        report_retention: Time = Time::secs(90 * DAY), TIMES;
        /// Rooms per player. Each takes one of a session's 64 channels.
        rooms_max: usize = 16, 0..=48;
        /// Direct conversations in a player's list. A further one replaces the least recently used one.
        direct_max: usize = 100, 1..=1_000;
        /// The least time between two updates of a player's view `conversations`, which every line in them changes.
        unread_interval: Time = Time::millis(500), Time::secs(0)..=Time::secs(60);
    }
}

section! {
    /// The limits of mail.
    MailSettings "mail." {
        /// Letters per inbox, besides those to everyone.
        inbox_max: usize = 200, 1..=5_000;
        /// Unexpired letters to everyone.
        broadcasts_max: usize = 100, 1..=1_000;
        /// Recipients of one call.
        recipients_max: usize = 1_000, 1..=2_000;
        /// Characters in a subject, a sender or an attachment's kind.
        subject_max: usize = 100, 1..=200;
        /// Characters in a body.
        body_max: usize = 4_000, 0..=10_000;
        /// Attachments per letter.
        attachments_max: usize = 16, 0..=32;
        /// How long a letter is kept unless its sender chooses a time.
        life: Time = Time::secs(30 * DAY), TIMES;
        /// The longest time that a sender can choose.
        life_max: Time = Time::secs(365 * DAY), TIMES;
    }
}

section! {
    /// The limits of leaderboards and seasons.
    BoardSettings "leaderboards." {
        /// Ranks from the top that are counted instead of estimated.
        exact_ranks: usize = 1_000, 1..=10_000;
        /// How long a provider reuses the counts behind estimates and totals; twice that while it reloads them.
        counts_cache: Time = Time::secs(1), Time::secs(0)..=Time::secs(3_600);
        /// Boards and stored seasons in which one player has an entry.
        entries_max: usize = 1_000, 1..=5_000;
        /// How long a season is kept after its payout.
        season_retention: Time = Time::secs(30 * DAY), Time::secs(DAY)..=*TIMES.end();
    }
}

impl Settings {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        self.check_ranges()?;
        self.rates.check_ranges()?;
        self.accounts.check_ranges()?;
        self.friends.check_ranges()?;
        self.guilds.check_ranges()?;
        self.parties.check_ranges()?;
        self.chat.check_ranges()?;
        self.mail.check_ranges()?;
        self.economy.check_ranges()?;
        self.purchases.check_ranges()?;
        self.leaderboards.check_ranges()?;
        self.push.check_ranges()?;
        self.saves.check_ranges()?;
        self.analytics.check()?;
        check_range("name_min", self.name_min, 1..=self.name_max)?;
        check_range("mail.life", self.mail.life, *TIMES.start()..=self.mail.life_max)
    }
}

fn check_range<T: PartialOrd + std::fmt::Display>(
    key: &str,
    value: T,
    range: RangeInclusive<T>,
) -> Result<(), BadSetting> {
    if range.contains(&value) {
        return Ok(());
    }
    let why = format!("{value} is out of range; use {} to {}", range.start(), range.end());
    Err(BadSetting { key: format!("game.kit.{key}"), why })
}
