//! Snapshot storage backends: a directory, or memory for simulations, where a crash loses unpublished files.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::fs::{self, File};
use std::io::{self, Cursor, Read, Seek, SeekFrom, Write};
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::Mutex;

/// A readable, writable and seekable file.
pub trait Medium: Read + Write + Seek + Send + Sync {}

impl<T: Read + Write + Seek + Send + Sync> Medium for T {}

/// A flat set of files. Every call may block on the disk.
pub trait Files: Debug + Send + Sync {
    /// All file names, sorted.
    fn list(&self) -> io::Result<Vec<String>>;
    /// Creates or replaces a file. It need not survive a crash.
    fn create(&self, name: &str) -> io::Result<Box<dyn Medium>>;
    fn open(&self, name: &str) -> io::Result<Box<dyn Medium>>;
    /// Renames a file atomically and durably.
    fn publish(&self, from: &str, to: &str) -> io::Result<()>;
    /// Removes a file if it exists.
    fn remove(&self, name: &str) -> io::Result<()>;
    /// The path shown in messages.
    fn path(&self, name: &str) -> PathBuf;
}

/// Files in a directory on disk.
#[derive(Debug, Clone)]
pub struct Folder(PathBuf);

impl Folder {
    /// Creates the directory if needed.
    ///
    /// # Errors
    ///
    /// I/O errors.
    pub fn new(path: impl Into<PathBuf>) -> io::Result<Self> {
        let path = path.into();
        platform::files::private_dirs().recursive(true).create(&path)?;
        Ok(Self(path))
    }
}

impl Files for Folder {
    fn list(&self) -> io::Result<Vec<String>> {
        let name = |entry: io::Result<fs::DirEntry>| Ok(entry?.file_name().to_string_lossy().into_owned());
        let mut names = fs::read_dir(&self.0)?.map(name).collect::<io::Result<Vec<_>>>()?;
        names.sort();
        Ok(names)
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn Medium>> {
        let file = platform::files::private_options()
            .create(true)
            .truncate(true)
            .read(true)
            .write(true)
            .open(self.path(name))?;
        Ok(Box::new(file))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Medium>> {
        Ok(Box::new(File::open(self.path(name))?))
    }

    fn publish(&self, from: &str, to: &str) -> io::Result<()> {
        platform::files::sync(&self.path(from))?;
        platform::files::rename(&self.path(from), &self.path(to))?;
        // A rename is durable once the directory is synced.
        platform::files::sync(&self.0)
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        match fs::remove_file(self.path(name)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            removed => removed,
        }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.join(name)
    }
}

type Content = Arc<Mutex<Cursor<Vec<u8>>>>;

/// In-memory files, with simulated power loss for tests.
#[derive(Debug, Clone, Default)]
pub struct MemoryFiles(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    now: BTreeMap<String, Content>,
    published: BTreeMap<String, Vec<u8>>,
}

impl MemoryFiles {
    /// Simulates a power loss: unpublished files are lost.
    pub fn crash(&self) {
        let Contents { now, published } = &mut *self.0.lock();
        let content = |bytes: &Vec<u8>| Arc::new(Mutex::new(Cursor::new(bytes.clone())));
        *now = published.iter().map(|(name, bytes)| (name.clone(), content(bytes))).collect();
    }
}

fn missing(name: &str) -> io::Error {
    io::Error::new(io::ErrorKind::NotFound, format!("no such file: {name}"))
}

impl Files for MemoryFiles {
    fn list(&self) -> io::Result<Vec<String>> {
        Ok(self.0.lock().now.keys().cloned().collect())
    }

    fn create(&self, name: &str) -> io::Result<Box<dyn Medium>> {
        let content = Content::default();
        self.0.lock().now.insert(name.to_owned(), content.clone());
        Ok(Box::new(MemoryHandle { content, at: 0 }))
    }

    fn open(&self, name: &str) -> io::Result<Box<dyn Medium>> {
        let content = self.0.lock().now.get(name).cloned().ok_or_else(|| missing(name))?;
        Ok(Box::new(MemoryHandle { content, at: 0 }))
    }

    fn publish(&self, from: &str, to: &str) -> io::Result<()> {
        let Contents { now, published } = &mut *self.0.lock();
        let content = now.remove(from).ok_or_else(|| missing(from))?;
        published.insert(to.to_owned(), content.lock().get_ref().clone());
        now.insert(to.to_owned(), content);
        Ok(())
    }

    fn remove(&self, name: &str) -> io::Result<()> {
        let Contents { now, published } = &mut *self.0.lock();
        now.remove(name);
        published.remove(name);
        Ok(())
    }

    fn path(&self, name: &str) -> PathBuf {
        name.into()
    }
}

/// A handle to an in-memory file.
struct MemoryHandle {
    content: Content,
    at: u64,
}

impl MemoryHandle {
    fn with<T>(&mut self, work: impl FnOnce(&mut Cursor<Vec<u8>>) -> io::Result<T>) -> io::Result<T> {
        let mut content = self.content.lock();
        content.set_position(self.at);
        let done = work(&mut content);
        self.at = content.position();
        done
    }
}

impl Read for MemoryHandle {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.with(|content| content.read(buffer))
    }
}

impl Write for MemoryHandle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.with(|content| content.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for MemoryHandle {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.with(|content| content.seek(to))
    }
}
