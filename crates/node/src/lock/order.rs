//! The locks that each thread holds, and the check of a new one against them.
//!
//! It never allocates, since tests count the allocations of the hot paths. It uses no iterators, since it runs only in
//! unoptimised builds, where they would double the time of the simulators.

use std::any::type_name;
use std::cell::Cell;
use std::fmt;
use std::panic::Location;

use super::Rank;

/// Different ranks that one thread can hold at once.
const RANKS_MAX: usize = 16;

thread_local! {
    static HELD: List = const { List { len: Cell::new(0), entries: [const { Cell::new(Entry::NONE) }; RANKS_MAX] } };
}

/// One entry per rank that the thread holds, in no order.
struct List {
    len: Cell<usize>,
    entries: [Cell<Entry>; RANKS_MAX],
}

/// The held locks of one rank, described by the last one.
#[derive(Clone, Copy)]
struct Entry {
    rank: Rank,
    /// 0, unless the locks of this rank are ordered by their addresses.
    address: usize,
    count: usize,
    contents: &'static str,
    taken_at: &'static Location<'static>,
}

impl Entry {
    const NONE: Self = Self { rank: 0, address: 0, count: 0, contents: "", taken_at: Location::caller() };

    fn precedes(&self, next: &Self) -> bool {
        self.rank < next.rank || self.rank == next.rank && self.address < next.address
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} (rank {}, at {})", self.contents, self.rank, self.taken_at)
    }
}

impl List {
    fn add(&self, mut next: Entry, may_wait: bool) {
        let len = self.len.get();
        let mut slot = len;
        let mut index = 0;
        while index < len {
            let held = self.entries[index].get();
            // A second panic would abort the process and hide the first.
            if may_wait && !held.precedes(&next) && !std::thread::panicking() {
                panic!("lock order violated: taking {next} while holding {held}; see docs/design/locks.md");
            }
            if held.rank == next.rank {
                slot = index;
                next.count += held.count;
            }
            index += 1;
        }

        self.entries[slot].set(next);
        if slot == len {
            self.len.set(len + 1);
        }
    }

    fn remove(&self, rank: Rank) {
        let last = self.len.get() - 1;
        let mut index = last;
        let mut held = self.entries[index].get();
        while held.rank != rank {
            index -= 1;
            held = self.entries[index].get();
        }

        if held.count > 1 {
            return self.entries[index].set(Entry { count: held.count - 1, ..held });
        }
        if index < last {
            self.entries[index].set(self.entries[last].get());
        }
        self.len.set(last);
    }
}

/// Lists a lock as held by this thread until it is dropped.
pub(super) struct Held(Rank);

impl Held {
    /// Checks the order before the thread waits, so that a real deadlock is reported too. A lock that was taken
    /// without waiting is only listed.
    #[track_caller]
    pub fn new<T>(rank: Rank, address: usize, may_wait: bool) -> Self {
        let next =
            Entry { rank, address, count: 1, contents: type_name::<T>(), taken_at: Location::caller() };
        HELD.with(|held| held.add(next, may_wait));
        Self(rank)
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        HELD.with(|held| held.remove(self.0));
    }
}
