//! The words of `parts`.

use linkstead_kit::Kit;
use schemars::JsonSchema;
use serde::Deserialize;

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Part {
    /// Guest login and refresh tokens.
    Accounts,
    /// Login with a name and a password.
    Passwords,
    /// Friends and blocking.
    Friends,
    /// Guilds with ranks.
    Guilds,
    /// Parties, which can enter the queues of matches together.
    Parties,
    /// Direct chat and rooms, and chat in guilds and parties.
    Chat,
    /// Letters from the game and its operators.
    Mail,
    /// The wallet and the shop, from the tables `assets` and `offers`.
    Economy,
    /// Trades of the assets that are marked as tradable.
    Trades,
    /// Named counters of each player.
    Counters,
    /// Quests, achievements and streaks, from the table `quests`.
    Quests,
    /// Loot, from the tables `loot` and `loot_entries`.
    Loot,
    /// Energy, from the table `energy`.
    Energy,
    /// Segments and experiments, from the tables `segments` and `experiments`.
    Segments,
    /// Cloud saves.
    Saves,
    /// The console's daily counts, and events.
    Analytics,
}

impl Part {
    /// Returns the parts that this one needs, at any depth.
    pub fn includes(self) -> &'static [Self] {
        match self {
            Self::Passwords => &[Self::Accounts],
            Self::Economy => &[Self::Mail],
            Self::Trades | Self::Loot | Self::Energy => &[Self::Economy, Self::Mail],
            Self::Quests => &[Self::Economy, Self::Mail, Self::Counters],
            Self::Segments => &[Self::Counters],
            _ => &[],
        }
    }

    pub fn enable(kit: Kit, part: Self) -> Kit {
        match part {
            Self::Accounts => kit.accounts(),
            Self::Passwords => kit.passwords(),
            Self::Friends => kit.friends(),
            Self::Guilds => kit.guilds(),
            Self::Parties => kit.parties(),
            Self::Chat => kit.chat(),
            Self::Mail => kit.mail(),
            Self::Economy => kit.economy_from_tables().rewards(),
            Self::Trades => kit.trades(),
            Self::Counters => kit.counters(),
            Self::Quests => kit.quests(),
            Self::Loot => kit.loot(),
            Self::Energy => kit.energy(),
            Self::Segments => kit.segments(),
            Self::Saves => kit.saves(),
            Self::Analytics => kit.analytics(),
        }
    }
}
