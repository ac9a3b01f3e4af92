//! The rooms of one provider and their members. No I/O: a link is any value that identifies a session.
//!
//! A member is an account with a link. Entering again from another link moves the member to that link, and
//! closing the old link then has no effect.

use std::collections::{BTreeMap, BTreeSet};

use crate::codes::{Refusal, validate_room};

/// Maximum members per room.
pub const MEMBERS_MAX: usize = 200;
/// Maximum rooms per provider. Empty rooms are removed.
pub const ROOMS_MAX: usize = 1_000;
/// Maximum rooms per link on one provider.
pub const ROOMS_PER_LINK_MAX: usize = 16;
/// Maximum length of a room name in bytes.
pub const NAME_BYTES_MAX: usize = 32;

/// All rooms of one provider.
#[derive(Debug)]
pub struct Hall<L> {
    rooms: BTreeMap<String, Room<L>>,
    /// The rooms of each link, so that a disconnect needs no scan.
    links: BTreeMap<L, BTreeSet<String>>,
}

#[derive(Debug)]
struct Room<L> {
    /// Keyed by account.
    members: BTreeMap<String, L>,
}

/// The result of entering a room.
#[derive(Debug, PartialEq, Eq)]
pub struct Entry<L> {
    /// All current members, sorted by name.
    pub members: Vec<String>,
    /// The earlier members, to be notified. Empty if the account was already a member.
    pub told: Vec<L>,
}

/// The result of leaving a room.
#[derive(Debug, PartialEq, Eq)]
pub struct Departure<L> {
    pub room: String,
    pub account: String,
    /// The remaining members, to be notified.
    pub told: Vec<L>,
}

impl<L> Default for Hall<L> {
    fn default() -> Self {
        Self { rooms: BTreeMap::new(), links: BTreeMap::new() }
    }
}

impl<L: Ord + Clone> Hall<L> {
    /// Adds a member. Fails without changes with BAD_ROOM_NAME, ROOM_FULL, NO_MORE_ROOMS or TOO_MANY_ROOMS.
    pub fn join(&mut self, room: &str, account: &str, link: &L) -> Result<Entry<L>, Refusal> {
        validate_room(room)?;
        let here = self.links.get(link).is_some_and(|rooms| rooms.contains(room));
        let before = self.rooms.get(room).and_then(|room| room.members.get(account)).cloned();
        match self.rooms.get(room) {
            Some(room) if before.is_none() && room.members.len() >= MEMBERS_MAX => {
                return Err(Refusal::RoomFull);
            }
            None if self.rooms.len() >= ROOMS_MAX => return Err(Refusal::NoMoreRooms),
            _ => {}
        }
        if !here && self.links.get(link).is_some_and(|rooms| rooms.len() >= ROOMS_PER_LINK_MAX) {
            return Err(Refusal::TooManyRooms);
        }
        let told = if before.is_none() { self.links_in(room) } else { Vec::new() };
        if let Some(old) = before.filter(|old| old != link) {
            self.forget(&old, room);
        }
        self.links.entry(link.clone()).or_default().insert(room.to_owned());
        let entered = self.rooms.entry(room.to_owned()).or_insert_with(|| Room { members: BTreeMap::new() });
        entered.members.insert(account.to_owned(), link.clone());
        Ok(Entry { members: entered.members.keys().cloned().collect(), told })
    }

    /// Removes a member. Fails with NOT_IN_ROOM.
    pub fn depart(&mut self, room: &str, account: &str, link: &L) -> Result<Departure<L>, Refusal> {
        if !self.is_member(room, account, link) {
            return Err(Refusal::NotInRoom);
        }
        self.forget(link, room);
        Ok(self.remove(room, account))
    }

    /// Returns the recipients of a member's message, including the sender. Fails with NOT_IN_ROOM.
    pub fn recipients(&self, room: &str, account: &str, link: &L) -> Result<Vec<L>, Refusal> {
        if !self.is_member(room, account, link) {
            return Err(Refusal::NotInRoom);
        }
        Ok(self.links_in(room))
    }

    /// Returns the members sorted by name, or an empty list if the room does not exist.
    pub fn who(&self, room: &str) -> Vec<String> {
        self.rooms.get(room).map(|room| room.members.keys().cloned().collect()).unwrap_or_default()
    }

    /// Removes a closed link from all its rooms.
    pub fn broken(&mut self, account: &str, link: &L) -> Vec<Departure<L>> {
        let rooms = self.links.remove(link).unwrap_or_default();
        rooms.iter().map(|room| self.remove(room, account)).collect()
    }

    pub fn rooms(&self) -> usize {
        self.rooms.len()
    }

    fn is_member(&self, room: &str, account: &str, link: &L) -> bool {
        self.rooms.get(room).and_then(|room| room.members.get(account)) == Some(link)
    }

    fn links_in(&self, room: &str) -> Vec<L> {
        self.rooms.get(room).map(|room| room.members.values().cloned().collect()).unwrap_or_default()
    }

    fn remove(&mut self, room: &str, account: &str) -> Departure<L> {
        if let Some(left) = self.rooms.get_mut(room) {
            left.members.remove(account);
            if left.members.is_empty() {
                self.rooms.remove(room);
            }
        }
        Departure { room: room.to_owned(), account: account.to_owned(), told: self.links_in(room) }
    }

    /// Removes `room` from the link's index entry.
    fn forget(&mut self, link: &L, room: &str) {
        if let Some(rooms) = self.links.get_mut(link) {
            rooms.remove(room);
            if rooms.is_empty() {
                self.links.remove(link);
            }
        }
    }

    /// Asserts that both indexes agree and that the limits hold.
    #[cfg(test)]
    fn check(&self) {
        let by_room =
            self.rooms.iter().flat_map(|(name, room)| room.members.values().map(move |l| (l, name)));
        let by_room: BTreeSet<_> = by_room.map(|(link, name)| (link.clone(), name.clone())).collect();
        let by_link = self.links.iter().flat_map(|(link, rooms)| rooms.iter().map(move |name| (link, name)));
        let by_link: BTreeSet<_> = by_link.map(|(link, name)| (link.clone(), name.clone())).collect();
        assert!(by_room == by_link);
        assert!(
            self.rooms.values().all(|room| !room.members.is_empty() && room.members.len() <= MEMBERS_MAX)
        );
        assert!(self.links.values().all(|rooms| !rooms.is_empty() && rooms.len() <= ROOMS_PER_LINK_MAX));
        assert!(self.rooms.len() <= ROOMS_MAX);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_enter_talk_and_depart() {
        let mut hall = Hall::default();
        assert_eq!(
            hall.join("attic", "alice", &1),
            Ok(Entry { members: vec!["alice".into()], told: vec![] })
        );
        let entry = hall.join("attic", "bob", &2).unwrap();
        assert_eq!((entry.members, entry.told), (vec!["alice".to_owned(), "bob".to_owned()], vec![1]));
        assert_eq!(hall.recipients("attic", "bob", &2), Ok(vec![1, 2]));
        let left = hall.depart("attic", "alice", &1).unwrap();
        assert_eq!(left, Departure { room: "attic".into(), account: "alice".into(), told: vec![2] });
        assert_eq!(hall.recipients("attic", "alice", &1), Err(Refusal::NotInRoom));
        assert!(hall.depart("attic", "bob", &2).unwrap().told.is_empty());
        assert_eq!((hall.rooms(), hall.who("attic")), (0, vec![]));
        hall.check();
    }

    #[test]
    fn closing_an_old_link_keeps_the_new_one() {
        let mut hall = Hall::default();
        hall.join("attic", "alice", &1).unwrap();
        hall.join("cellar", "alice", &1).unwrap();
        let again = hall.join("attic", "alice", &2).unwrap();
        assert!(again.told.is_empty(), "re-entering must not notify the members");
        assert_eq!(
            hall.recipients("attic", "alice", &1),
            Err(Refusal::NotInRoom),
            "the old link can no longer send"
        );
        let departures = hall.broken("alice", &1);
        assert_eq!(departures.iter().map(|left| left.room.as_str()).collect::<Vec<_>>(), ["cellar"]);
        assert_eq!(hall.who("attic"), ["alice"]);
        hall.check();
    }

    #[test]
    fn each_limit_fails_with_its_code() {
        let mut hall = Hall::default();
        for name in ["", "a\nb", &"x".repeat(33)] {
            assert_eq!(hall.join(name, "alice", &0), Err(Refusal::BadRoomName), "{name:?}");
        }
        for n in 0..MEMBERS_MAX as u32 {
            hall.join("attic", &format!("guest-{n}"), &n).unwrap();
        }
        assert_eq!(hall.join("attic", "late", &9_999), Err(Refusal::RoomFull));
        assert!(hall.join("attic", "guest-0", &0).is_ok(), "a member may enter a full room again");
        for n in 1..ROOMS_PER_LINK_MAX {
            hall.join(&format!("room-{n}"), "guest-0", &0).unwrap();
        }
        assert_eq!(hall.join("one-more", "guest-0", &0), Err(Refusal::TooManyRooms));
        for n in hall.rooms() as u32..ROOMS_MAX as u32 {
            hall.join(&format!("many-{n}"), "someone", &(100_000 + n)).unwrap();
        }
        assert_eq!(hall.join("one-more", "late", &9_999), Err(Refusal::NoMoreRooms));
        hall.check();
    }

    #[test]
    fn indexes_agree_after_random_operations() {
        for seed in 0..50u64 {
            let mut hall = Hall::default();
            let mut x = seed;
            for step in 0..400 {
                x = base::hash::mix(x.wrapping_add(step));
                let (room, guest, link) =
                    (format!("room-{}", x % 5), format!("guest-{}", x / 5 % 4), x / 20 % 6);
                // A link always belongs to the same account.
                let link = (guest.clone(), link);
                match x / 120 % 4 {
                    0 | 1 => drop(hall.join(&room, &guest, &link)),
                    2 => drop(hall.depart(&room, &guest, &link)),
                    _ => drop(hall.broken(&guest, &link)),
                }
                hall.check();
            }
        }
    }
}
