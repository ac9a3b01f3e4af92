//! Decides which members of a party are present, from their connections and their sessions. `host::absence` queries
//! the gateways and removes parties.

use std::collections::BTreeSet;

use tables::Tx;

use crate::allocation::Allocator;
use crate::allocation::records::PartyRecord;
use crate::environment::{Connection, Environment, Sessions};
use crate::error::Error;
use crate::storage::records::Admission;

impl Allocator {
    /// Replaces the connections that have `ended` by newer ones of the same accounts, and stores which members have
    /// none. Returns the parties with a member that has no session either.
    pub fn record_absences(
        &self,
        tx: &mut Tx,
        env: &dyn Environment,
        ids: &[u64],
        ended: &BTreeSet<Connection>,
    ) -> Result<Vec<u64>, Error> {
        let has_ended = |member: &Admission| Connection::of(member).is_some_and(|it| ended.contains(&it));
        let parties = self.parties(tx, ids)?;
        let members = parties.iter().flat_map(|party| &party.connections).filter(|it| has_ended(it));
        let accounts: Vec<&str> = members.map(|member| &*member.account).collect();
        let sessions = env.sessions(tx, &accounts)?.unwrap_or_default();

        let mut deserted = Vec::new();
        for &id in ids {
            let Some(stored) = self.party(tx, id)? else { continue };
            let mut party = PartyRecord { absent: Vec::new(), ..PartyRecord::clone(&stored) };
            for member in party.connections.iter_mut().filter(|it| has_ended(it)) {
                let newer = connections(&sessions, &member.account).rfind(|it| !ended.contains(it));
                match newer {
                    Some(connection) => *member = connection.admission(member.account.clone(), 0, 0),
                    None => party.absent.push(member.account.clone()),
                }
            }

            if party.absent.iter().any(|account| sessions.get(account).is_none_or(Vec::is_empty)) {
                deserted.push(id);
            }
            if party != *stored {
                self.tables.parties.put(tx, &(self.module, id), party)?;
            }
        }
        Ok(deserted)
    }

    /// Returns the parties of a lobby whose members are present. The leader is, since it starts the match.
    pub fn present_parties(
        &self,
        tx: &mut Tx,
        env: &dyn Environment,
        code: &str,
        leader: &str,
    ) -> Result<Vec<u64>, Error> {
        let ids = self.lobby(tx, code)?;
        let parties = self.parties(tx, &ids)?;
        let accounts: Vec<&str> =
            parties.iter().flat_map(|it| &it.connections).map(|it| &*it.account).collect();
        let sessions = env.sessions(tx, &accounts)?;

        let mut present = Vec::new();
        for id in ids {
            let Some(party) = self.party(tx, id)? else { continue };
            let mut others = party.connections.iter().filter(|member| member.account != leader);
            match others.find(|member| !is_present(&party, member, sessions.as_ref())) {
                None => present.push(id),
                Some(member) if party.accounts[0] == leader => {
                    return Err(Error::invalid(format!(
                        "{:?} of the leader's party is absent",
                        member.account
                    )));
                }
                Some(_) => {}
            }
        }
        Ok(present)
    }
}

/// A session knows of a change sooner than the last round of matchmaking, except when its gateway has died.
fn is_present(party: &PartyRecord, member: &Admission, sessions: Option<&Sessions>) -> bool {
    let has_ended = party.absent.contains(&member.account);
    let Some(sessions) = sessions else { return !has_ended };

    connections(sessions, &member.account).any(|connection| !(has_ended && connection.is_of(member)))
}

fn connections<'a>(sessions: &'a Sessions, account: &str) -> impl DoubleEndedIterator<Item = &'a Connection> {
    sessions.get(account).into_iter().flatten().flatten()
}
