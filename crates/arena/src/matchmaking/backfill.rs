//! Puts waiting parties into the open seats of running matches.

use std::cmp::Reverse;

use tables::Tx;
use wire::arena::Refusal;

use super::search::{affinity, window};
use super::{Candidate, QueueRules, teams};
use crate::allocation::Allocator;
use crate::allocation::records::{AllocationRecord, Backfill, PartyRecord, Vacancy};
use crate::allocation::request::AllocationState;
use crate::error::Error;

impl Backfill {
    pub(super) fn new(parties: &[&PartyRecord], since_ms: u64) -> Self {
        let players: u32 = parties.iter().map(|party| party.size()).sum();
        let rating =
            (parties.iter().map(|party| teams::strength(party)).sum::<i64>() / i64::from(players)) as i32;
        let PartyRecord { queue, region, accounts, attributes, lobby, .. } = parties[0].clone();
        let mut profile = PartyRecord {
            queue,
            region,
            rating,
            accounts,
            since_ms,
            attributes,
            lobby,
            ..PartyRecord::default()
        };
        parties.iter().for_each(|party| profile.avoid_too(party));
        Self { profile, former: Vec::new() }
    }
}

/// Removes the parties for one match from `waiting`, which has the oldest first. Returns each with its team.
pub(crate) fn choose<'a>(
    rules: &QueueRules,
    vacancy: &Vacancy,
    waiting: &mut Vec<Candidate<'a>>,
) -> Vec<(Candidate<'a>, u32)> {
    let Backfill { profile, former } = &vacancy.backfill;
    let mut open = vacancy.open.clone();
    let mut chosen: Vec<(Candidate<'a>, u32)> = Vec::new();
    waiting.retain(|it| {
        let Some((team, seats)) = open.iter_mut().min_by_key(|(_, seats)| Reverse(**seats)) else {
            return true;
        };
        let fits = it.party.size() <= *seats
            && it.rating().abs_diff(profile.rating) <= window(rules, it.waited_ms)
            && !it.accounts().iter().any(|account| former.contains(account))
            && !it.party.avoids(former)
            && affinity(rules, &Candidate { party: profile, ..*it }, it).is_some()
            && chosen.iter().all(|(other, _)| affinity(rules, other, it).is_some());
        if fits {
            *seats -= it.party.size();
            chosen.push((*it, *team));
        }
        !fits
    });
    chosen
}

impl Allocator {
    /// Moves a party from its queue into a team. After an error, the transaction must not commit.
    pub fn backfill(&self, tx: &mut Tx, match_id: u64, party: u64, team: u32) -> Result<(), Error> {
        let record = self.existing(tx, match_id)?;
        let party =
            self.remove_party(tx, party)?.filter(|it| it.proposal.is_none()).ok_or(Refusal::NoMatch)?;
        let is_seated = record.seats().iter().any(|seat| party.accounts.contains(&seat.account));
        if is_seated || record.state() != AllocationState::Ready {
            return Err(Refusal::NoMatch.into());
        }

        match self.seat_party(tx, match_id, record, &party, team) {
            Err(Error::Refused(Refusal::Full, _)) => Err(Refusal::NoMatch.into()),
            seated => seated,
        }
    }

    pub(super) fn seat_party(
        &self,
        tx: &mut Tx,
        match_id: u64,
        mut record: AllocationRecord,
        party: &PartyRecord,
        team: u32,
    ) -> Result<(), Error> {
        let open = record.seats().iter().enumerate().filter(|(_, seat)| seat.is_open() && seat.team == team);
        let seats: Vec<_> = open.map(|(at, _)| at).take(party.accounts.len()).collect();
        if seats.len() < party.accounts.len() {
            return Err(Refusal::Full.into());
        }

        let number = record.seats().iter().map(|seat| seat.party + 1).max().unwrap_or(0);
        for (at, seat) in seats.iter().zip(teams::seats_of(party, number, team)) {
            record.seats_mut()[*at] = seat;
        }
        record.backfill.iter_mut().for_each(|backfill| backfill.profile.avoid_too(party));
        self.fill_seats(tx, match_id, record, &seats)
    }

    pub fn end_backfill(&self, tx: &mut Tx, match_id: u64) -> Result<(), Error> {
        let key = (self.module, match_id);
        self.tables.vacancies.remove(tx, &key)?;
        self.tables.allocations.get_mut(tx, &key)?.into_iter().for_each(|record| record.backfill = None);
        Ok(())
    }
}
