//! A disk that does what a test says: waits to be let, fails, is full, loses what was not flushed.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use store::{Batch, Durability, Each, Memory, Store, StoreError};

/// What the next writes meet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mood {
    Well,
    /// Waits for another mood.
    Stuck,
    Broken,
    Full,
}

/// What becomes of the write in which a machine dies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trap {
    Lost,
    /// It is on the disk, and nobody has heard.
    Kept,
    /// Somebody may have heard.
    Told,
}

#[derive(Debug, Default)]
struct Traps {
    /// Durable writes until the trap is sprung.
    left: u64,
    trap: Option<Trap>,
    sprung: bool,
}

#[derive(Debug)]
pub struct Disk {
    traps: Mutex<Traps>,
    pub memory: Memory,
    mood: Mutex<Mood>,
    changed: Condvar,
    /// How durable each write was, and its changes.
    writes: Mutex<Vec<(Durability, usize)>>,
}

impl Disk {
    pub fn new(mood: Mood) -> Arc<Self> {
        let (memory, mood) = (Memory::default(), Mutex::new(mood));
        Arc::new(Self {
            traps: Mutex::default(),
            memory,
            mood,
            changed: Condvar::new(),
            writes: Mutex::default(),
        })
    }

    /// Of the machine that is started again, too.
    pub fn set(&self, mood: Mood) {
        self.traps.lock().trap = None;
        *self.mood.lock() = mood;
        self.changed.notify_all();
    }

    /// The durable write of this number, from now on, is the last one.
    pub fn trap(&self, number: u64, trap: Trap) {
        *self.traps.lock() = Traps { left: number, trap: Some(trap), sprung: false };
    }

    pub fn sprung(&self) -> bool {
        self.traps.lock().sprung
    }

    /// Whether the machine dies in this write.
    fn dies(&self, durability: Durability) -> Option<Trap> {
        let mut traps = self.traps.lock();
        traps.trap?;
        if durability == Durability::Durable {
            traps.left = traps.left.saturating_sub(1);
        }
        if traps.left > 0 {
            return None;
        }
        traps.sprung = true;
        traps.trap
    }

    /// Durable writes so far, by their numbers of changes.
    pub fn durable(&self) -> Vec<usize> {
        let writes = self.writes.lock();
        writes.iter().filter(|(durability, _)| *durability == Durability::Durable).map(|(_, n)| *n).collect()
    }

    /// All records, as they stand.
    pub fn records(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut records = Vec::new();
        store::range_prefix(&self.memory, b"", |key, value| records.push((key.to_vec(), value.to_vec())))
            .unwrap();
        records
    }

    /// A disk with exactly these records.
    pub fn with(records: &[(Vec<u8>, Vec<u8>)]) -> Arc<Self> {
        let disk = Self::new(Mood::Well);
        let mut batch = Batch::default();
        for (key, value) in records {
            batch.put(key.clone(), value.clone());
        }
        disk.memory.write(&batch, Durability::Durable).unwrap();
        disk
    }
}

impl Store for Disk {
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
        self.memory.get(key)
    }

    fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, each: &mut Each<'_>) -> Result<(), StoreError> {
        self.memory.range(from, to, each)
    }

    fn write(&self, batch: &Batch, durability: Durability) -> Result<(), StoreError> {
        let mut mood = self.mood.lock();
        self.changed.wait_while(&mut mood, |mood| *mood == Mood::Stuck);
        let path = "/disk".into();
        match *mood {
            Mood::Broken => Err(StoreError::Io { path, text: "it is broken".into() }),
            Mood::Full => Err(StoreError::Full { path }),
            Mood::Well | Mood::Stuck => {
                let dies = self.dies(durability);
                let dead = || StoreError::Io { path: "/disk".into(), text: "the power went".into() };
                if dies == Some(Trap::Lost) {
                    return Err(dead());
                }
                self.writes.lock().push((durability, batch.len()));
                self.memory.write(batch, durability)?;
                if dies == Some(Trap::Kept) { Err(dead()) } else { Ok(()) }
            }
        }
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        self.memory.size_bytes()
    }
}
