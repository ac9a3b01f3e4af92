//! A mock disk that can block, fail, fill up and lose unflushed writes.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::{Condvar, Mutex};
use store::{Batch, Durability, Each, Memory, Store, StoreError};

/// How the next writes behave.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskMode {
    Healthy,
    /// Blocks until the mode changes.
    Stuck,
    Broken,
    Full,
}

/// The fate of the write during which the machine crashes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CrashPoint {
    Lost,
    /// Persisted but not acknowledged.
    Kept,
    /// Persisted and possibly acknowledged.
    Acknowledged,
}

#[derive(Debug, Default)]
struct CrashPlan {
    /// Durable writes left until the crash.
    left: u64,
    trap: Option<CrashPoint>,
    sprung: bool,
}

#[derive(Debug)]
pub struct Disk {
    traps: Mutex<CrashPlan>,
    pub memory: Memory,
    mode: Mutex<DiskMode>,
    changed: Condvar,
    /// Durability and change count of each write.
    writes: Mutex<Vec<(Durability, usize)>>,
}

impl Disk {
    pub fn new(mode: DiskMode) -> Arc<Self> {
        let (memory, mode) = (Memory::default(), Mutex::new(mode));
        Arc::new(Self {
            traps: Mutex::default(),
            memory,
            mode,
            changed: Condvar::new(),
            writes: Mutex::default(),
        })
    }

    /// Sets the mode and disarms the crash point, as on a restart.
    pub fn set(&self, mode: DiskMode) {
        self.traps.lock().trap = None;
        *self.mode.lock() = mode;
        self.changed.notify_all();
    }

    /// Crashes during the `number`th durable write from now.
    pub fn trap(&self, number: u64, trap: CrashPoint) {
        *self.traps.lock() = CrashPlan { left: number, trap: Some(trap), sprung: false };
    }

    pub fn sprung(&self) -> bool {
        self.traps.lock().sprung
    }

    /// Whether the machine dies in this write.
    fn dies(&self, durability: Durability) -> Option<CrashPoint> {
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

    /// The change count of each durable write so far.
    pub fn durable(&self) -> Vec<usize> {
        let writes = self.writes.lock();
        writes.iter().filter(|(durability, _)| *durability == Durability::Durable).map(|(_, n)| *n).collect()
    }

    /// All current records.
    pub fn records(&self) -> Vec<(Vec<u8>, Vec<u8>)> {
        let mut records = Vec::new();
        store::range_prefix(&self.memory, b"", |key, value| records.push((key.to_vec(), value.to_vec())))
            .unwrap();
        records
    }

    /// A disk with exactly these records.
    pub fn with(records: &[(Vec<u8>, Vec<u8>)]) -> Arc<Self> {
        let disk = Self::new(DiskMode::Healthy);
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
        let mut mode = self.mode.lock();
        self.changed.wait_while(&mut mode, |mode| *mode == DiskMode::Stuck);
        let path = "/disk".into();
        match *mode {
            DiskMode::Broken => Err(StoreError::Io { path, text: "it is broken".into() }),
            DiskMode::Full => Err(StoreError::Full { path }),
            DiskMode::Healthy | DiskMode::Stuck => {
                let dies = self.dies(durability);
                let dead = || StoreError::Io { path: "/disk".into(), text: "the power went".into() };
                if dies == Some(CrashPoint::Lost) {
                    return Err(dead());
                }
                self.writes.lock().push((durability, batch.len()));
                self.memory.write(batch, durability)?;
                if dies == Some(CrashPoint::Kept) { Err(dead()) } else { Ok(()) }
            }
        }
    }

    fn size_bytes(&self) -> Result<u64, StoreError> {
        self.memory.size_bytes()
    }
}
