//! Parties: temporary groups of logged-in players, with a leader and a ready check.

mod part;
pub(crate) mod queues;
mod ready;
mod records;
mod requests;

use std::sync::Arc;

use linkstead::players::{LogoutReason, SessionHooks, SessionInfo};
use linkstead::prelude::*;
use linkstead::scheduling::Timer;
use linkstead::transactions::AutoKey;
use serde_json::{Value, json};

use self::queues::Queues;
use self::records::{PartyRecord, Player};
pub use self::requests::PartyRequests;
use crate::common::error::{KitError, ensure};
use crate::common::invitations::{self, Invitation};
use crate::common::{Common, PlayerData, account, after_ms, now_ms};
use crate::hooks::Action;
use crate::messages::{OwnParty, Party, PartyInvited, PartyMember, PartyState};
use crate::profiles::Profiles;

/// The errors of the module `Parties`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum PartyError {
    /// The party no longer exists.
    NoSuchParty = 1_123_001,
    /// The player is not a member of the party.
    NotInParty = 1_123_002,
    /// The player is already in a party.
    AlreadyInParty = 1_123_003,
    /// The party has reached its member limit.
    PartyFull = 1_123_004,
    /// No ready check is running.
    NoReadyCheck = 1_123_005,
    /// The game has no such queue for parties.
    NoSuchQueue = 1_123_006,
    /// Only a logged-in player can be in a party.
    NotLoggedIn = 1_123_007,
}

/// Reads and changes parties. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::parties::Parties;
///
/// /// Returns the players who enter a dungeon together.
/// fn companions(parties: &Parties, tx: &mut DbTx, player: &Account) -> Result<Vec<Account>> {
///     match parties.party_of(tx, player)? {
///         Some(party) => parties.accounts(tx, party),
///         None => Ok(vec![player.clone()]),
///     }
/// }
/// ```
#[derive(Clone)]
pub struct Parties {
    common: Arc<Common>,
    profiles: Profiles,
    table: Table<u64, PartyRecord>,
    players: Table<Account, Player>,
    ids: AutoKey,
    queues: Arc<Queues>,
    timeout: Timer<u64>,
}

impl Parties {
    /// Returns the handle. Fails without [`Kit::parties`](crate::Kit::parties).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            Ok(Self {
                common: Common::open_for(setup, "parties")?,
                profiles: Profiles::open(setup)?,
                table: setup.table()?,
                players: setup.table()?,
                ids: setup.auto_key("kit_party")?,
                queues: Arc::new(queues::open(setup)?),
                timeout: ready::open_timeout(setup)?,
            })
        })
    }

    /// Returns the id of a player's party.
    pub fn party_of(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>> {
        Ok(self.players.get(tx, player)?.and_then(|record| record.party))
    }

    /// Returns the members' accounts, the leader first. A party that has ended has none.
    pub fn accounts(&self, tx: &mut DbTx, party: u64) -> Result<Vec<Account>> {
        self.table.get(tx, &party)?.unwrap_or_default().accounts()
    }

    /// Returns a party, or `None` if it has ended.
    pub fn get(&self, tx: &mut DbTx, party: u64) -> Result<Option<Party>> {
        let Some(record) = self.table.get(tx, &party)? else { return Ok(None) };
        let state = self.state(tx, &record)?;
        let check = record.check.as_ref().filter(|_| state != PartyState::Idle);
        let profiles = self.profiles.get_all(tx, &record.accounts()?)?;
        let members = record.members.iter().zip(profiles).map(|(account, profile)| PartyMember {
            account: account.clone(),
            name: profile.name.clone(),
            is_ready: check.is_some_and(|check| !check.waiting.contains(account)),
        });
        Ok(Some(Party {
            id: party,
            leader: record.leader().to_owned(),
            members: members.collect(),
            state: state.into(),
            queue: check.map(|check| check.queue.clone()).unwrap_or_default(),
            check_until_ms: check.map_or(0, |check| check.until_ms),
        }))
    }

    /// Returns a player's party and invitations.
    pub fn own(&self, tx: &mut DbTx, player: &Account) -> Result<OwnParty> {
        let record = self.players.get(tx, player)?.unwrap_or_default();
        let mut own = OwnParty::default();
        if let Some(party) = record.party {
            own.party = self.get(tx, party)?;
        }

        let inviters = invitations::valid(&record.invitations, now_ms(tx));
        let invited = tx.each(inviters, |tx, id| -> Result<_> {
            let Some(party) = self.table.get(tx, &id)? else { return Ok(None) };
            Ok(Some(PartyInvited { id, leader: self.profiles.get(tx, &account(party.leader())?)? }))
        });
        own.invitations = invited?.into_iter().flatten().collect();
        Ok(own)
    }

    /// Creates a party with the player as its leader, and returns its id.
    pub fn create(&self, tx: &mut DbTx, player: &Account) -> Result<u64> {
        let party = self.ids.next(tx)?;
        self.table.put(tx, &party, PartyRecord { members: vec![player.to_string()], check: None })?;
        self.enter(tx, player, party).map(|()| party)
    }

    /// Invites `other` to the party that the player leads. The result does not reveal whether `other` is online.
    pub fn invite(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let party = self.led_by(tx, player)?;
        let is_delivered = self.profiles.reaches(tx, player, other)?;
        let record = self.players.get(tx, other)?.unwrap_or_default();
        ensure(record.party != Some(party), PartyError::AlreadyInParty)?;
        let settings = &self.common.settings;
        let new = Invitation { id: party, expires_ms: after_ms(tx, settings.parties.invitation_life.0) };
        let all = invitations::with(tx, &self.table, &record.invitations, new, settings.invitations_max)?;
        if is_delivered {
            self.players.get_or_default(tx, other)?.invitations = all;
            let push = PartyInvited { id: party, leader: self.profiles.get(tx, player)? };
            self.common.presence.push(tx, other, &push)?;
        }
        self.common.action(tx, player, Action::InviteToParty { party, other })
    }

    /// Accepts an invitation.
    pub fn join(&self, tx: &mut DbTx, player: &Account, party: u64) -> Result<()> {
        let record = self.players.get(tx, player)?.unwrap_or_default();
        if record.party == Some(party) {
            return Ok(());
        }
        ensure(
            invitations::valid(&record.invitations, now_ms(tx)).any(|id| id == party),
            KitError::NotInvited,
        )?;
        let members = &mut self.reset(tx, party)?.members;
        ensure(members.len() < self.common.settings.parties.members_max, PartyError::PartyFull)?;
        members.push(player.to_string());
        self.enter(tx, player, party)
    }

    /// Removes an invitation, if there is one.
    pub fn decline(&self, tx: &mut DbTx, player: &Account, party: u64) -> Result<()> {
        if let Some(record) = self.players.get_mut(tx, player)? {
            record.invitations.retain(|invitation| invitation.id != party);
        }
        self.common.action(tx, player, Action::DeclineParty { party })
    }

    /// Leaves the party, which leaves its queue. The next member succeeds a leader, and the last one ends the party.
    pub fn leave(&self, tx: &mut DbTx, player: &Account) -> Result<()> {
        let party = self.remove_member(tx, player)?.ok_or(PartyError::NotInParty)?;
        self.common.action(tx, player, Action::LeaveParty { party })
    }

    /// Removes a member from the party that the player leads.
    pub fn kick(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let party = self.led_with(tx, player, other)?;
        self.leave(tx, other)?;
        self.common.action(tx, player, Action::KickFromParty { party, other })
    }

    /// Makes another member the leader.
    pub fn transfer(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<()> {
        let party = self.led_with(tx, player, other)?;
        self.table.get_or_default(tx, &party)?.members.sort_by_key(|member| member != other.as_str());
        self.common.action(tx, player, Action::TransferParty { party, other })
    }

    fn enter(&self, tx: &mut DbTx, player: &Account, party: u64) -> Result<()> {
        self.profiles.require(tx, player)?;
        // Without a session, no logout would remove the member.
        ensure(!self.common.presence.sessions(tx, player)?.is_empty(), PartyError::NotLoggedIn)?;
        let record = self.players.get_or_default(tx, player)?;
        ensure(record.party.replace(party).is_none(), PartyError::AlreadyInParty)?;
        record.invitations.retain(|invitation| invitation.id != party);
        self.common.action(tx, player, Action::JoinParty { party })
    }

    /// Returns the party that the player was in.
    fn remove_member(&self, tx: &mut DbTx, player: &Account) -> Result<Option<u64>> {
        let Some(party) = self.party_of(tx, player)? else { return Ok(None) };
        self.players.get_or_default(tx, player)?.party = None;
        let members = &mut self.reset(tx, party)?.members;
        members.retain(|member| member != player.as_str());
        if members.is_empty() {
            self.table.remove(tx, &party)?;
        }
        Ok(Some(party))
    }

    fn remove_player(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        if let Some(party) = self.remove_member(tx, account)? {
            self.common.forced_action(tx, account, Action::LeaveParty { party })?;
        }
        self.players.remove(tx, account)?;
        Ok(())
    }

    fn require(&self, tx: &mut DbTx, party: u64) -> Result<Arc<PartyRecord>> {
        Ok(self.table.get(tx, &party)?.ok_or(PartyError::NoSuchParty)?)
    }

    fn led_by(&self, tx: &mut DbTx, player: &Account) -> Result<u64> {
        let party = self.party_of(tx, player)?.ok_or(PartyError::NotInParty)?;
        ensure(self.require(tx, party)?.leader() == player.as_str(), KitError::NotPermitted).map(|()| party)
    }

    /// Returns the party that the player leads, if `other` is one of its other members.
    fn led_with(&self, tx: &mut DbTx, player: &Account, other: &Account) -> Result<u64> {
        let party = self.led_by(tx, player)?;
        ensure(player != other, KitError::SamePlayer)?;
        ensure(self.party_of(tx, other)? == Some(party), PartyError::NotInParty).map(|()| party)
    }
}

impl PlayerData for Parties {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(self.own(tx, account)?))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.remove_player(tx, account).map(|()| true)
    }
}

/// Removes a player from the party when the account's last session ends.
pub(crate) struct PartySessions(Parties);

impl PartySessions {
    pub fn open(setup: &Setup) -> Result<Self> {
        Parties::open(setup).map(Self)
    }
}

impl SessionHooks for PartySessions {
    fn login(&self, tx: &mut DbTx, session: &SessionInfo) -> Result<()> {
        // The logout reads this record, which now costs no load and no round of its own.
        if tx.is_fresh(session.account.as_str()) {
            self.0.players.prefetch_mut(tx, std::slice::from_ref(&session.account))?;
        }
        Ok(())
    }

    fn logout(&self, tx: &mut DbTx, session: &SessionInfo, _: LogoutReason) -> Result<()> {
        let sessions = self.0.common.presence.sessions(tx, &session.account)?;
        if sessions.iter().all(|other| other.id == session.id) {
            self.0.remove_player(tx, &session.account)?;
        }
        Ok(())
    }
}
