//! A TCP proxy that can break connections, drop responses or rewrite requests.

use std::io::{Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU8, AtomicU16, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use anyhow::Result;
use parking_lot::{Condvar, Mutex};

/// How the proxy treats traffic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub enum Way {
    /// Forwards everything.
    Open,
    /// Forwards nothing and breaks open connections.
    Broken,
    /// Forwards requests and drops responses.
    Deaf,
    /// Holds back all bytes and closes until the way changes, like a network that drops packets without a reset.
    Partitioned,
}

/// A running proxy, closed on drop.
#[derive(Debug)]
pub struct Proxy {
    /// Where it listens.
    pub port: u16,
    shared: Arc<Shared>,
}

#[derive(Debug)]
struct Shared {
    to: AtomicU16,
    way: AtomicU8,
    open: Mutex<Vec<TcpStream>>,
    way_changed: Condvar,
    rewrite: OnceLock<Rewrite>,
}

#[derive(Debug)]
struct Rewrite {
    in_responses: bool,
    text: String,
    replacement: String,
    count: AtomicU64,
}

impl Proxy {
    /// Starts a proxy to a local port.
    pub fn start(to: u16) -> Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let port = listener.local_addr()?.port();
        let shared = Arc::new(Shared {
            to: AtomicU16::new(to),
            way: AtomicU8::new(Way::Open as u8),
            open: Mutex::default(),
            way_changed: Condvar::new(),
            rewrite: OnceLock::new(),
        });
        let there = Arc::downgrade(&shared);
        std::thread::spawn(move || {
            for inbound in listener.incoming().map_while(Result::ok) {
                let Some(shared) = there.upgrade() else { return };
                // If the server refuses the connection, so does the proxy.
                let _ = shared.open(inbound);
            }
        });
        Ok(Self { port, shared })
    }

    pub fn set(&self, way: Way) {
        self.shared.way.store(way as u8, Ordering::SeqCst);
        // With the lock, no thread is between its check and its wait.
        drop(self.shared.open.lock());
        self.shared.way_changed.notify_all();
        if way == Way::Broken {
            self.break_all();
        }
    }

    /// New connections go elsewhere.
    pub fn lead_to(&self, to: u16) {
        self.shared.to.store(to, Ordering::SeqCst);
    }

    /// Replaces `text` in each request that arrives in one piece. Spaces pad the replacement to the same length.
    pub fn rewrite(&self, text: &str, replacement: &str) {
        self.set_rewrite(false, text, replacement);
    }

    /// Like [`rewrite`](Self::rewrite), for responses.
    pub fn rewrite_responses(&self, text: &str, replacement: &str) {
        self.set_rewrite(true, text, replacement);
    }

    fn set_rewrite(&self, in_responses: bool, text: &str, replacement: &str) {
        let replacement = format!("{replacement:width$}", width = text.len());
        let rewrite = Rewrite { in_responses, text: text.to_owned(), replacement, count: AtomicU64::new(0) };
        self.shared.rewrite.set(rewrite).expect("a proxy has one rewrite rule");
    }

    /// Returns the number of replacements so far.
    pub fn rewrites(&self) -> u64 {
        self.shared.rewrite.get().map_or(0, |rewrite| rewrite.count.load(Ordering::SeqCst))
    }

    /// Breaks all open connections.
    pub fn break_all(&self) {
        for stream in self.shared.open.lock().drain(..) {
            // It may be closed already.
            let _ = stream.shutdown(Shutdown::Both);
        }
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.set(Way::Broken);
        // Wake the accept thread so that it sees the proxy was dropped.
        let _ = TcpStream::connect(("127.0.0.1", self.port));
    }
}

impl Shared {
    fn is(&self, way: Way) -> bool {
        self.way.load(Ordering::SeqCst) == way as u8
    }

    fn open(self: &Arc<Self>, inbound: TcpStream) -> Result<()> {
        if self.is(Way::Broken) {
            return Ok(());
        }
        let outbound = TcpStream::connect(("127.0.0.1", self.to.load(Ordering::SeqCst)))?;
        for stream in [&inbound, &outbound] {
            stream.set_nodelay(true)?;
            self.open.lock().push(stream.try_clone()?);
        }
        let ends = [(inbound.try_clone()?, outbound.try_clone()?, false), (outbound, inbound, true)];
        for (from, to, answers) in ends {
            let shared = self.clone();
            std::thread::spawn(move || shared.copy(from, to, answers));
        }
        Ok(())
    }

    fn wait_while_partitioned(&self) {
        if self.is(Way::Partitioned) {
            self.way_changed.wait_while(&mut self.open.lock(), |_| self.is(Way::Partitioned));
        }
    }

    fn copy(&self, mut from: TcpStream, mut to: TcpStream, answers: bool) {
        let mut bytes = vec![0; 64 * 1024];
        while let (Ok(read @ 1..), ()) = (from.read(&mut bytes), self.wait_while_partitioned()) {
            // Bytes that are read while the connections are being cut must not get through either.
            if self.is(Way::Broken) || answers && self.is(Way::Deaf) {
                continue;
            }
            if let Some(rewrite) = self.rewrite.get().filter(|rewrite| rewrite.in_responses == answers) {
                rewrite.apply(&mut bytes[..read]);
            }
            if to.write_all(&bytes[..read]).is_err() {
                break;
            }
        }
        // The other end may be closed already.
        let _ = (to.shutdown(Shutdown::Both), from.shutdown(Shutdown::Both));
    }
}

impl Rewrite {
    fn apply(&self, bytes: &mut [u8]) {
        let text = self.text.as_bytes();
        while let Some(at) = bytes.windows(text.len()).position(|window| window == text) {
            bytes[at..][..text.len()].copy_from_slice(self.replacement.as_bytes());
            self.count.fetch_add(1, Ordering::SeqCst);
        }
    }
}
