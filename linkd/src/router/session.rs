//! Core: the client sessions of one worker, in a slab whose slot is part of the sid.

use std::net::SocketAddr;

use base::rate::Bucket;
use base::{Account, AppVersion, LinkSid, ModuleId, Mono, Role, hash};
use wire::link::message::Opened;

use super::ProviderRef;
use super::auth::PendingAuth;
use super::in_flight::InFlight;

/// Bits of a sid's counter that name its slot: a worker holds at most about a million sessions. The other 36 count
/// the slot's uses, so that a sid is never given twice.
const SLOT_BITS: u32 = 20;
/// A table of at most this capacity is never shrunk.
const SLOTS_KEPT: usize = 1_024;

/// The slab slot of a session: the shell keeps its own table by the same index.
pub const fn slot(sid: LinkSid) -> usize {
    (sid.counter() & ((1 << SLOT_BITS) - 1)) as usize
}

/// Shrinks a mostly unused slot table and returns whether it did.
pub fn give_back_room<T>(slots: &mut Vec<T>) -> bool {
    let far = slots.capacity() > SLOTS_KEPT && slots.len() < slots.capacity() / 4;
    if far {
        slots.shrink_to(slots.len() * 2);
    }
    far
}

/// One client connection.
#[derive(Debug)]
pub struct Session {
    pub sid: LinkSid,
    pub addr: SocketAddr,
    /// Set once, by login.
    pub account: Option<Account>,
    /// Set while its Auth is being verified.
    pub authing: Option<PendingAuth>,
    /// The id of its cluster-wide session, or 0.
    pub cluster_session: u64,
    /// It is attached to a provider of the session module.
    pub has_home: bool,
    /// A move or a drain may concern its frames, so they take the slow path.
    pub is_diverted: bool,
    /// It has left a provider in a planned move, so providers do not count it as a login.
    pub has_moved: bool,
    /// The client understands reconnect hints.
    pub wants_hint: bool,
    /// The client sent its Auth with the configured IDs.
    pub(crate) uses_auth_alias: bool,
    /// The hash of the account that the client named in its Auth, or 0.
    pub(crate) claimed_hash: u64,
    pub account_hash: u64,
    pub role: Option<Role>,
    pub app_version: AppVersion,
    /// CHandshake was answered.
    pub handshake_asked: bool,
    /// CHandshakeDone came.
    pub handshake_done: bool,
    pub unauthed_frames: u8,
    pub last_received: Mono,
    /// Time of its next idle check, and its key in the router's deadline set.
    pub idle_due: Mono,
    /// Rate limits on its frames and bytes.
    pub frames: Bucket,
    pub bytes: Bucket,
    /// The last broadcast that reached it or that it is not for.
    pub broadcast: u64,
    /// The last Send that reached it: one that names it twice reaches it once.
    pub sent: u64,
    /// When a report about overload or a missing provider was last sent.
    pub reported: Option<Mono>,
    /// Where requests of a module go. Few, so a list beats a map.
    pub binds: Vec<(ModuleId, ProviderRef)>,
    /// Providers that know this session and must be notified when it ends.
    pub opened: Vec<ProviderRef>,
    /// Its in-flight requests.
    pub owed: InFlight,
}

/// The session's inputs to provider selection.
#[derive(Debug, Clone, Copy)]
pub struct Player {
    pub account_hash: u64,
    pub source_hash: u64,
    pub role: Option<Role>,
    pub app_version: AppVersion,
}

impl Session {
    pub fn player(&self) -> Player {
        let (account_hash, source_hash) = (self.account_hash, self.source_hash());
        Player { account_hash, source_hash, role: self.role, app_version: self.app_version }
    }

    /// Returns the message that introduces it to a provider.
    pub fn introduction(&self) -> Opened {
        Opened {
            link_sid: self.sid.0,
            account: self.account.as_ref().map_or_else(String::new, |a| a.as_str().into()),
            role: self.role.map(|role| role.0),
            client_addr: self.addr.to_string(),
            app_version: self.app_version.0,
        }
    }

    pub fn bound(&self, module: ModuleId) -> Option<ProviderRef> {
        self.binds.iter().find(|(m, _)| *m == module).map(|&(_, to)| to)
    }

    /// Returns the modules that are bound to this provider.
    pub fn bound_at(&self, at: ProviderRef) -> impl Iterator<Item = ModuleId> + '_ {
        self.binds.iter().filter(move |(_, to)| *to == at).map(|&(module, _)| module)
    }

    /// The hash of the client's address, port left out; an IPv4-mapped address is its IPv4 one.
    fn source_hash(&self) -> u64 {
        match self.addr.ip().to_canonical() {
            std::net::IpAddr::V4(ip) => hash::bytes(&ip.octets()),
            std::net::IpAddr::V6(ip) => hash::bytes(&ip.octets()),
        }
    }
}

/// All sessions of a worker.
#[derive(Debug)]
pub struct Sessions {
    worker: u8,
    /// The last one is in use.
    slots: Vec<Slot>,
    /// Free slots. Entries beyond the end of `slots` are skipped.
    free: Vec<u32>,
    live: usize,
    authed: usize,
    sessions_max: usize,
    /// The highest use count of any released slot. A recreated slot counts from here.
    uses_given_back: u64,
    /// Session accesses so far.
    #[cfg(test)]
    pub touched: std::cell::Cell<usize>,
}

#[derive(Debug, Default)]
struct Slot {
    /// Uses of this slot so far; the next sid's upper bits.
    uses: u64,
    session: Option<Box<Session>>,
}

impl Sessions {
    pub fn new(worker: u8, sessions_max: usize) -> Self {
        let sessions_max = sessions_max.min(1 << SLOT_BITS);
        let (slots, free) = (Vec::new(), Vec::new());
        Self {
            worker,
            slots,
            free,
            live: 0,
            authed: 0,
            sessions_max,
            uses_given_back: 0,
            #[cfg(test)]
            touched: Default::default(),
        }
    }

    /// `None`: full.
    pub fn open(&mut self, now: Mono, addr: SocketAddr) -> Option<LinkSid> {
        if self.live >= self.sessions_max {
            return None;
        }

        let index = self.free_slot().unwrap_or_else(|| {
            self.slots.push(Slot { uses: self.uses_given_back, session: None });
            (self.slots.len() - 1) as u32
        });
        let slot = &mut self.slots[index as usize];
        slot.uses += 1;
        let sid = LinkSid::new(self.worker, slot.uses << SLOT_BITS | u64::from(index));
        slot.session = Some(Box::new(Session {
            sid,
            addr,
            account: None,
            authing: None,
            cluster_session: 0,
            has_home: false,
            is_diverted: false,
            has_moved: false,
            wants_hint: false,
            uses_auth_alias: false,
            claimed_hash: 0,
            account_hash: 0,
            role: None,
            app_version: AppVersion::default(),
            handshake_asked: false,
            handshake_done: false,
            unauthed_frames: 0,
            last_received: now,
            idle_due: now,
            frames: Bucket::default(),
            bytes: Bucket::default(),
            broadcast: 0,
            sent: 0,
            reported: None,
            binds: Vec::new(),
            opened: Vec::new(),
            owed: InFlight::default(),
        }));

        self.live += 1;
        Some(sid)
    }

    /// Pops a free slot, discarding entries beyond the end before the table can grow over them.
    fn free_slot(&mut self) -> Option<u32> {
        std::iter::from_fn(|| self.free.pop()).find(|&index| (index as usize) < self.slots.len())
    }

    pub fn get(&self, sid: LinkSid) -> Option<&Session> {
        self.touch();
        self.slots.get(slot(sid))?.session.as_deref().filter(|s| s.sid == sid)
    }

    pub fn get_mut(&mut self, sid: LinkSid) -> Option<&mut Session> {
        self.touch();
        self.slots.get_mut(slot(sid))?.session.as_deref_mut().filter(|s| s.sid == sid)
    }

    /// Counts an access, so that tests can detect needless scans.
    fn touch(&self) {
        #[cfg(test)]
        self.touched.set(self.touched.get() + 1);
    }

    pub fn remove(&mut self, sid: LinkSid) -> Option<Box<Session>> {
        self.get(sid)?;
        let index = slot(sid);
        let session = self.slots.get_mut(index)?.session.take()?;
        self.free.push(index as u32);
        self.live -= 1;
        self.authed -= usize::from(session.account.is_some());
        self.give_back();
        Some(session)
    }

    /// Releases the free slots at the end; their sids are never reused. Amortized O(1), since each slot was
    /// opened once.
    fn give_back(&mut self) {
        while let Some(last) = self.slots.pop_if(|slot| slot.session.is_none()) {
            self.uses_given_back = self.uses_given_back.max(last.uses);
        }

        let used = self.slots.len();
        if give_back_room(&mut self.slots) {
            self.free.retain(|&index| (index as usize) < used);
            self.free.shrink_to_fit();
        }
    }

    /// Logs the session in.
    pub fn set_account(&mut self, sid: LinkSid, account: Account, version: AppVersion) {
        if let Some(session) = self.get_mut(sid) {
            session.account_hash = hash::bytes(account.as_str().as_bytes());
            session.account = Some(account);
            session.app_version = version;
            self.authed += 1;
        }
    }

    /// How many slots there are.
    pub fn slots(&self) -> usize {
        self.slots.len()
    }

    /// The sessions in these slots. Released slots have none.
    pub fn range(&self, slots: std::ops::Range<usize>) -> impl Iterator<Item = &Session> {
        let slots = self.slots.get(slots).unwrap_or_default();
        slots.iter().filter_map(|slot| slot.session.as_deref()).inspect(|_| self.touch())
    }

    /// In slot order.
    pub fn iter(&self) -> impl Iterator<Item = &Session> {
        self.slots.iter().filter_map(|slot| slot.session.as_deref()).inspect(|_| self.touch())
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut Session> {
        self.slots.iter_mut().filter_map(|slot| slot.session.as_deref_mut())
    }

    pub fn len(&self) -> usize {
        self.live
    }

    pub fn authed(&self) -> usize {
        self.authed
    }

    pub fn check(&self) {
        assert_eq!(self.iter().count(), self.live);
        assert_eq!(self.iter().filter(|s| s.account.is_some()).count(), self.authed);
        let free = self.free.iter().filter(|&&index| (index as usize) < self.slots.len()).count();
        assert_eq!(free + self.live, self.slots.len());
        assert!(self.slots.last().is_none_or(|last| last.session.is_some()));

        for (index, slot) in self.slots.iter().enumerate() {
            if let Some(session) = &slot.session {
                assert_eq!(self::slot(session.sid), index);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Holds: Z-10.
    #[test]
    fn a_sid_is_never_given_twice() {
        let mut sessions = Sessions::new(3, 2);
        let addr = "127.0.0.1:1".parse().unwrap();
        let mut seen = std::collections::BTreeSet::new();
        for _ in 0..1_000 {
            let sid = sessions.open(Mono::ZERO, addr).unwrap();
            assert!(seen.insert(sid) && sid.worker() == 3);
            sessions.remove(sid);
            assert!(sessions.get(sid).is_none() && sessions.remove(sid).is_none());
        }
        sessions.open(Mono::ZERO, addr).unwrap();
        sessions.open(Mono::ZERO, addr).unwrap();
        assert_eq!(sessions.open(Mono::ZERO, addr), None);
        sessions.check();
    }

    /// After a mass disconnect the tables shrink, and no sid is reused.
    ///
    /// Holds: Z-10.
    #[test]
    fn mass_disconnect_frees_memory_and_reuses_no_sid() {
        let mut sessions = Sessions::new(3, 100_000);
        let addr = "127.0.0.1:1".parse().unwrap();
        let mut seen = std::collections::BTreeSet::new();
        for round in 0..3 {
            let sids: Vec<_> = (0..20_000).map(|_| sessions.open(Mono::ZERO, addr).unwrap()).collect();
            assert!(sids.iter().all(|&sid| seen.insert(sid)), "round {round}");
            // In either order.
            let mut leaving = sids[10..].to_vec();
            if round == 1 {
                leaving.reverse();
            }
            for sid in leaving {
                sessions.remove(sid);
            }
            sessions.check();
            assert!(sessions.slots.capacity() <= SLOTS_KEPT && sessions.free.capacity() <= SLOTS_KEPT);
            // A broadcast in progress may point beyond the end.
            assert_eq!(sessions.range(15_000..sessions.slots()).count(), 0);
            for sid in &sids[..10] {
                assert_eq!(sessions.get(*sid).map(|session| session.sid), Some(*sid));
                sessions.remove(*sid);
            }
        }
    }
}
