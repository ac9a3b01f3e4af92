//! Guilds with ranks and permissions. A player is in at most one.

mod admission;
mod bars;
mod departure;
mod part;
mod rank_edit;
mod ranks;
pub(crate) mod records;
mod requests;
mod support;

use std::sync::Arc;

use linkstead::collections::{OrderedMap, RANGE_ENTRIES_MAX};
use linkstead::prelude::*;
use linkstead::transactions::AutoKey;

use self::records::{APPLICANTS, Bars, GuildRecord, MEMBERS, Member, Player};
pub use self::requests::GuildRequests;
use crate::common::error::{KitError, ensure};
use crate::common::names::Names;
use crate::common::{Common, invitations, known, now_ms, text};
use crate::hooks::{Action, TextKind};
use crate::messages::{
    EditGuild, FoundGuild, Guild, GuildAccess, GuildMember, GuildMemberPage, GuildPage, NameSearch, OwnGuild,
    Paging,
};
use crate::profiles::Profiles;

/// The errors of the module `Guilds`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum GuildError {
    /// The guild does not exist.
    NoSuchGuild = 1_122_001,
    /// The player is not a member of the guild.
    NotInGuild = 1_122_002,
    /// The player is already in a guild.
    AlreadyInGuild = 1_122_003,
    /// The guild has reached its member limit.
    GuildFull = 1_122_004,
    /// The player has not applied to this guild.
    NoApplication = 1_122_005,
    /// The player has too many open applications.
    TooManyApplications = 1_122_006,
    /// The guild has too many open applications.
    TooManyApplicants = 1_122_007,
    /// The guild has no such rank.
    NoSuchRank = 1_122_008,
    /// The list of ranks is empty or too long.
    InvalidRankCount = 1_122_009,
    /// A member limit must be 1 to 1,000.
    InvalidMemberLimit = 1_122_010,
    /// The edit could give the members of a removed rank a wrong one; assign them another rank first.
    RankInUse = 1_122_011,
    /// The guild has barred this player.
    Barred = 1_122_012,
    /// The guild has barred too many players; lift a bar first.
    TooManyBarred = 1_122_013,
}

/// Reads and changes guilds. A method that takes a `player` acts for that player, and checks their permissions.
/// Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::guilds::Guilds;
///
/// /// Raises the member limit of the player's guild, if there is one.
/// fn enlarge_hall(guilds: &Guilds, tx: &mut DbTx, player: &Account) -> Result<()> {
///     let Some(guild) = guilds.guild_of(tx, player)? else { return Ok(()) };
///     guilds.set_members_max(tx, guild, 200)
/// }
/// ```
#[derive(Clone)]
pub struct Guilds {
    common: Arc<Common>,
    profiles: Profiles,
    pub(crate) table: Table<u64, GuildRecord>,
    pub(crate) names: Names<GuildRecord>,
    lists: OrderedMap<(u64, u8), Account, Member>,
    players: Table<Account, Player>,
    bars: Table<Account, Bars>,
    ids: AutoKey,
}

impl Guilds {
    /// Returns the handle. Fails without [`Kit::guilds`](crate::Kit::guilds).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            Ok(Self {
                common: Common::open_for(setup, "guilds")?,
                profiles: Profiles::open(setup)?,
                table: setup.table()?,
                names: Names::open(setup)?,
                lists: setup.ordered_map()?,
                players: setup.table()?,
                bars: setup.table()?,
                ids: setup.auto_key("kit_guild")?,
            })
        })
    }

    /// Returns a guild, or `None` if it does not exist.
    pub fn get(&self, tx: &mut DbTx, guild: u64) -> Result<Option<Guild>> {
        Ok(self.table.get(tx, &guild)?.map(|record| self.describe(guild, &record)))
    }

    /// Returns the id of a player's guild.
    pub fn guild_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>> {
        Ok(self.players.get(tx, player)?.and_then(|record| record.guild))
    }

    /// Returns a player's guild, rank, invitations and applications.
    pub fn own(&self, tx: &mut DbTx, player: &Account) -> Result<OwnGuild> {
        let record = self.players.get(tx, player)?.unwrap_or_default();
        let mut own = OwnGuild::default();
        if let Some(guild) = record.guild {
            own.guild = self.get(tx, guild)?;
            own.rank = self.member(tx, guild, player)?.rank;
        }

        let inviters = invitations::valid(&record.invitations, now_ms(tx));
        let invited = tx.each(inviters, |tx, guild| self.get(tx, guild));
        let applied = tx.each(&record.applications, |tx, guild| self.get(tx, *guild));
        own.invitations = invited?.into_iter().flatten().collect();
        own.applications = applied?.into_iter().flatten().collect();
        Ok(own)
    }

    /// Returns a page of the guilds whose names begin with a text.
    pub async fn search(&self, search: &NameSearch) -> Result<GuildPage> {
        let page = self.names.search(search).await?;
        let guilds = page.records.iter().map(|(id, record)| self.describe(*id, record)).collect();
        Ok(GuildPage { guilds, next: page.next })
    }

    /// Returns a page of a guild's members, ordered by account ID.
    pub fn members(&self, tx: &mut DbTx, guild: u64, page: &Paging) -> Result<GuildMemberPage> {
        self.page(tx, guild, MEMBERS, page)
    }

    /// Returns a page of the players who have applied to a guild.
    pub fn applicants(&self, tx: &mut DbTx, guild: u64, page: &Paging) -> Result<GuildMemberPage> {
        self.page(tx, guild, APPLICANTS, page)
    }

    /// Returns all members' accounts, for example to send them mail.
    pub fn accounts(&self, tx: &mut DbTx, guild: u64) -> Result<Vec<Account>> {
        Ok(self.all(tx, guild, MEMBERS)?.into_iter().map(|(account, _)| account).collect())
    }

    /// Creates a guild with the player as its leader, and the ranks Member and Officer.
    pub fn found(&self, tx: &mut DbTx, player: &Account, request: &FoundGuild) -> Result<Guild> {
        ensure(self.guild_of(tx, player)?.is_none(), GuildError::AlreadyInGuild)?;
        let guild = self.ids.next(tx)?;
        let record = GuildRecord {
            name: self.claim_name(tx, player, guild, &request.name)?,
            description: self.description(tx, player, &request.description)?,
            access: known::<GuildAccess>(request.access)?.into(),
            leader: player.to_string(),
            ranks: ranks::defaults(),
            created_ms: now_ms(tx),
            ..GuildRecord::default()
        };
        self.table.put(tx, &guild, record)?;
        self.add_member(tx, guild, player)?;
        self.set_leader(tx, guild, player)?;
        self.common.action(tx, player, Action::FoundGuild { guild })?;
        self.require(tx, guild)
    }

    /// Changes the name, description or access of the player's guild.
    pub fn edit(&self, tx: &mut DbTx, player: &Account, request: &EditGuild) -> Result<Guild> {
        let guild = self.authorize(tx, player, |rank| rank.can_edit)?.guild;
        if let Some(name) = &request.name {
            self.require_mut(tx, guild)?.name = self.claim_name(tx, player, guild, name)?;
        }
        if let Some(description) = &request.description {
            self.require_mut(tx, guild)?.description = self.description(tx, player, description)?;
        }
        if let Some(access) = request.access {
            self.require_mut(tx, guild)?.access = known::<GuildAccess>(access)?.into();
        }
        self.common.action(tx, player, Action::EditGuild { guild })?;
        self.require(tx, guild)
    }

    /// Sets the game's data in a guild. All players can read it, and no client request changes it.
    pub fn set_data(&self, tx: &mut DbTx, guild: u64, data: &str) -> Result<()> {
        self.common.check_data(data)?;
        data.clone_into(&mut self.require_mut(tx, guild)?.data);
        Ok(())
    }

    /// Gives one guild its own member limit, of at most 1,000. It removes no member.
    pub fn set_members_max(&self, tx: &mut DbTx, guild: u64, members_max: u32) -> Result<()> {
        ensure((1..=RANGE_ENTRIES_MAX).contains(&(members_max as usize)), GuildError::InvalidMemberLimit)?;
        self.require_mut(tx, guild)?.members_max = Some(members_max);
        Ok(())
    }

    fn claim_name(&self, tx: &mut DbTx, author: &Account, guild: u64, name: &str) -> Result<String> {
        let name = self.common.name(tx, author, TextKind::GuildName, name)?;
        let old = self.table.get(tx, &guild)?.unwrap_or_default();
        ensure(!old.is_name_locked || old.name == name, KitError::NameLocked)?;
        self.names.claim(tx, &guild, &old.name, &name).map(|()| name)
    }

    fn description(&self, tx: &mut DbTx, author: &Account, typed: &str) -> Result<String> {
        let text = text::prose(typed, &(0..=self.common.settings.guilds.description_max))?;
        self.common.hooks()?.filter(tx, author, TextKind::GuildDescription, text)
    }

    fn require(&self, tx: &mut DbTx, guild: u64) -> Result<Guild> {
        Ok(self.get(tx, guild)?.ok_or(GuildError::NoSuchGuild)?)
    }

    fn require_mut<'t>(&self, tx: &'t mut DbTx, guild: u64) -> Result<&'t mut GuildRecord> {
        Ok(self.table.get_mut(tx, &guild)?.ok_or(GuildError::NoSuchGuild)?)
    }

    fn member(&self, tx: &mut DbTx, guild: u64, account: &Account) -> Result<Member> {
        Ok(self.lists.get(tx, &(guild, MEMBERS), account)?.ok_or(GuildError::NotInGuild)?)
    }

    /// The limits of the lists keep each within one range read.
    fn all(&self, tx: &mut DbTx, guild: u64, list: u8) -> Result<Vec<(Account, Member)>> {
        Ok(self.lists.page(tx, &(guild, list), None, RANGE_ENTRIES_MAX)?.entries)
    }

    fn page(&self, tx: &mut DbTx, guild: u64, list: u8, page: &Paging) -> Result<GuildMemberPage> {
        let count = self.common.page_size(page.count)?;
        let page = self.lists.page(tx, &(guild, list), page.after_account()?.as_ref(), count)?;
        let next = page.next.as_ref().map(Account::to_string).unwrap_or_default();
        let accounts: Vec<_> = page.entries.iter().map(|(account, _)| account.clone()).collect();
        let profiles = self.profiles.get_all(tx, &accounts)?;
        let members = page.into_iter().zip(profiles).map(|((account, member), profile)| GuildMember {
            account: account.to_string(),
            name: profile.name.clone(),
            rank: member.rank,
            since_ms: member.since_ms,
        });
        Ok(GuildMemberPage { members: members.collect(), next })
    }

    fn describe(&self, id: u64, record: &GuildRecord) -> Guild {
        let GuildRecord {
            name,
            description,
            access,
            leader,
            member_count,
            members_max,
            data,
            created_ms,
            ..
        } = record.clone();
        let (ranks, _) = record.identified_ranks();
        let members_max = members_max.unwrap_or(self.common.settings.guilds.members_max);
        Guild { id, name, description, access, leader, member_count, members_max, ranks, data, created_ms }
    }
}
