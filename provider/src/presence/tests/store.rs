//! The records of the simulation, and a check of the events that a game's hooks would get.

use std::collections::{BTreeMap, BTreeSet};

use base::Account;

use crate::gateway::link_ref::LinkRef;
use crate::presence::hooks::LogoutReason;
use crate::presence::machine::{Event, Rules, Store};
use crate::presence::records::{Queue, Session};
use crate::shared::error::Result;

/// A transaction works on a copy, which replaces the original if it succeeds.
#[derive(Clone, Default)]
pub struct Records {
    pub accounts: BTreeMap<Account, Vec<Session>>,
    pub roles: BTreeMap<u64, Account>,
    pub queues: BTreeMap<u64, Queue>,
    /// The sessions according to the hooks alone.
    pub seats: BTreeMap<u64, Seat>,
    /// The effects of the current transaction.
    pub closes: Vec<LinkRef>,
    pub logouts: Vec<LogoutReason>,
    pub now: u64,
    pub protection_ms: u64,
}

#[derive(Clone, Default)]
pub struct Seat {
    is_away: bool,
    role: Option<u64>,
    since: u64,
    /// The time away since the last connection that lasted for a protection period.
    away_ms: u64,
}

impl Store for Records {
    fn sessions(&mut self, account: &Account) -> Result<Vec<Session>> {
        Ok(self.accounts.get(account).cloned().unwrap_or_default())
    }

    fn set_sessions(&mut self, account: &Account, sessions: Vec<Session>) -> Result<()> {
        self.accounts.insert(account.clone(), sessions);
        self.accounts.retain(|_, sessions| !sessions.is_empty());
        Ok(())
    }

    fn role_owner(&mut self, role: u64) -> Result<Option<Account>> {
        Ok(self.roles.get(&role).cloned())
    }

    fn set_role_owner(&mut self, role: u64, account: Option<&Account>) -> Result<()> {
        self.roles.remove(&role);
        self.roles.extend(account.map(|account| (role, account.clone())));
        Ok(())
    }

    fn emit(&mut self, _: &Account, session: &Session, event: Event) -> Result<()> {
        if let Event::Login = event {
            assert!(self.seats.insert(session.id, Seat { since: self.now, ..Seat::default() }).is_none());
        }
        let seat = self.seats.get_mut(&session.id).expect("an event comes between login and logout");
        let lasted = self.now - seat.since;
        match event {
            Event::Login => {}
            Event::Disconnect => {
                assert!(!seat.is_away, "two disconnects in a row");
                let away_ms = if lasted >= self.protection_ms { 0 } else { seat.away_ms };
                *seat = Seat { is_away: true, since: self.now, away_ms, ..*seat };
            }
            Event::Reconnect => {
                assert!(seat.is_away, "a reconnect without a disconnect");
                *seat = Seat { is_away: false, since: self.now, away_ms: seat.away_ms + lasted, ..*seat };
                assert!(seat.away_ms < self.protection_ms, "the protection period was extended");
            }
            Event::RoleLogin(role) => assert_eq!(seat.role.replace(role), None),
            Event::RoleLogout(role) => assert_eq!(seat.role.take(), Some(role)),
            Event::Logout(reason) => {
                assert_eq!(seat.role, None, "the role logs out first");
                self.seats.remove(&session.id);
                self.queues.remove(&session.id);
                self.logouts.push(reason);
            }
            Event::Close(_) => self.closes.extend(session.link()),
        }
        Ok(())
    }
}

impl Records {
    pub fn check(&self, rules: Rules) {
        let (mut roles, mut ids) = (BTreeMap::new(), BTreeSet::new());
        for (account, sessions) in &self.accounts {
            assert!(sessions.len() <= rules.devices_max, "{account} has too many sessions");
            let devices: BTreeSet<_> = sessions.iter().map(|session| &session.device).collect();
            assert_eq!(devices.len(), sessions.len(), "a device of {account} has two sessions");
            for session in sessions {
                assert!(session.role.is_none_or(|role| roles.insert(role, account.clone()).is_none()));
                let seat = &self.seats[&session.id];
                assert_eq!((seat.is_away, seat.role), (!session.is_connected(), session.role));
                ids.insert(&session.id);
            }
        }
        assert_eq!(roles, self.roles);
        assert_eq!(ids, self.seats.keys().collect());
        assert!(self.queues.keys().all(|id| ids.contains(id)), "a queue has outlasted its session");
    }
}
