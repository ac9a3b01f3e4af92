//! Standard output and standard error of a node. A line is queued, and a thread for each stream writes it, so
//! a closed pipe, a stalled reader or a full disk never blocks or panics the caller. Such lines are dropped
//! and counted in `linkstead_log_lines_dropped_total`.
//!
//! This is not for the results of operator commands, which must wait for a slow reader.

use std::collections::VecDeque;
use std::io;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};

/// Capacity of each stream's queue. A line that does not fit is dropped.
const QUEUE_BYTES_MAX: usize = 4 * 1024 * 1024;
/// How long [`flush`] waits for each stream.
const FLUSH_MAX: Duration = Duration::from_secs(1);
/// Delay before another write to a non-blocking stream that is full.
const RETRY: Duration = Duration::from_millis(10);

static STDOUT: OnceLock<Arc<Queue>> = OnceLock::new();
static STDERR: OnceLock<Arc<Queue>> = OnceLock::new();

/// Queues a line for standard output. Earlier log lines are written first, unless the log is stalled.
pub fn print_line(text: &str) {
    let queue = STDOUT.get_or_init(|| {
        Queue::start("stdout", QUEUE_BYTES_MAX, |bytes| {
            stderr().flush(FLUSH_MAX / 2);
            platform::own::write_output(bytes)
        })
    });
    queue.push(format!("{text}\n").into_bytes());
}

/// Queues a line for standard error, regardless of the log level.
pub fn error_line(text: &str) {
    log(format!("{text}\n").into_bytes());
}

/// Waits up to a second for each stream's queued lines, and returns whether none is left. Call it before the
/// process exits.
pub fn flush() -> bool {
    let [stderr, stdout] = [&STDERR, &STDOUT].map(|queue| queue.get().is_none_or(|it| it.flush(FLUSH_MAX)));
    stderr && stdout
}

/// Queues a formatted log event.
pub(crate) fn log(line: Vec<u8>) {
    stderr().push(line);
}

/// Returns how many lines were dropped because a queue was full, and because a write failed.
pub(crate) fn dropped() -> (u64, u64) {
    let queues = [&STDERR, &STDOUT].into_iter().filter_map(OnceLock::get);
    queues.fold((0, 0), |(full, failed), queue| {
        (full + queue.full.load(Ordering::Relaxed), failed + queue.failed.load(Ordering::Relaxed))
    })
}

fn stderr() -> &'static Queue {
    STDERR.get_or_init(|| Queue::start("stderr", QUEUE_BYTES_MAX, platform::own::write_error))
}

/// The pending lines of one stream.
#[derive(Debug, Default)]
struct Queue {
    bytes_max: usize,
    pending: Mutex<Pending>,
    pushed: Condvar,
    finished: Condvar,
    full: AtomicU64,
    failed: AtomicU64,
}

#[derive(Debug, Default)]
struct Pending {
    lines: VecDeque<Vec<u8>>,
    bytes: usize,
    /// Lines ever queued, and those of them that were written or failed.
    queued: u64,
    finished: u64,
}

impl Queue {
    fn start(
        name: &str,
        bytes_max: usize,
        write: impl FnMut(&[u8]) -> io::Result<usize> + Send + 'static,
    ) -> Arc<Self> {
        let queue = Arc::new(Self { bytes_max, ..Self::default() });
        let shared = queue.clone();
        // Without the thread the queue fills, and further lines are counted as dropped.
        let _ = std::thread::Builder::new().name(name.to_owned()).spawn(move || shared.drain(write));
        queue
    }

    fn push(&self, line: Vec<u8>) {
        let mut pending = self.pending.lock();
        if pending.bytes + line.len() > self.bytes_max {
            self.full.fetch_add(1, Ordering::Relaxed);
            return;
        }
        pending.bytes += line.len();
        pending.queued += 1;
        pending.lines.push_back(line);
        self.pushed.notify_one();
    }

    /// Waits for the lines that are queued now, and returns whether they were finished in time.
    fn flush(&self, within: Duration) -> bool {
        let deadline = Instant::now() + within;
        let mut pending = self.pending.lock();
        let queued = pending.queued;
        !self.finished.wait_while_until(&mut pending, |it| it.finished < queued, deadline).timed_out()
    }

    /// Writes one line per call, so that the lines of processes that share a pipe do not interleave.
    fn drain(&self, mut write: impl FnMut(&[u8]) -> io::Result<usize>) {
        let mut torn = false;
        loop {
            let mut line = self.pop();
            // A full disk may have taken half a line. The next line must not continue it.
            if torn {
                line.insert(0, b'\n');
            }
            let written = write_all(&mut write, &line);
            if let Some(last) = line[..written].last() {
                torn = *last != b'\n';
            }
            if written < line.len() {
                self.failed.fetch_add(1, Ordering::Relaxed);
            }
            self.pending.lock().finished += 1;
            self.finished.notify_all();
        }
    }

    fn pop(&self) -> Vec<u8> {
        let mut pending = self.pending.lock();
        loop {
            if let Some(line) = pending.lines.pop_front() {
                pending.bytes -= line.len();
                return line;
            }
            self.pushed.wait(&mut pending);
        }
    }
}

/// Returns how many bytes were written before the first error.
fn write_all(write: &mut impl FnMut(&[u8]) -> io::Result<usize>, line: &[u8]) -> usize {
    let mut written = 0;
    while written < line.len() {
        match write(&line[written..]) {
            Ok(count) if count > 0 => written += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => std::thread::park_timeout(RETRY),
            Ok(_) | Err(_) => break,
        }
    }
    written
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::sync_channel;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(60);

    #[test]
    fn stalled_reader_loses_only_the_overflow() {
        let (sender, reader) = sync_channel(0);
        let queue = Queue::start("test", 8, move |bytes| {
            sender.send(bytes.to_vec()).unwrap();
            Ok(bytes.len())
        });
        (0..10).for_each(|number| queue.push(format!("{number}\n").into_bytes()));
        assert!(!queue.flush(Duration::from_millis(20)));
        // Four lines fit, and the writer may have taken one more.
        let full = queue.full.load(Ordering::Relaxed);
        assert!((5..=6).contains(&full), "{full}");
        let read: Vec<u8> = reader.iter().take(10 - full as usize).flatten().collect();
        assert!(read.starts_with(b"0\n1\n2\n3\n"), "{read:?}");
        assert!(queue.flush(PATIENCE));
    }

    #[test]
    fn log_resumes_on_a_new_line_after_a_full_disk() {
        use io::ErrorKind::{Interrupted, StorageFull, WouldBlock};
        let mut results =
            [Ok(2), Err(StorageFull), Err(StorageFull), Err(Interrupted), Err(WouldBlock)].into_iter();
        let disk = Arc::new(Mutex::new(Vec::new()));
        let file = disk.clone();
        let queue = Queue::start("test", 100, move |bytes| {
            let count = results.next().unwrap_or(Ok(bytes.len()))?;
            file.lock().extend_from_slice(&bytes[..count]);
            Ok(count)
        });
        ["first\n", "second\n", "third\n"].iter().for_each(|line| queue.push(line.as_bytes().to_vec()));
        assert!(queue.flush(PATIENCE));
        assert_eq!((disk.lock().as_slice(), queue.failed.load(Ordering::Relaxed)), (&b"fi\nthird\n"[..], 2));
    }
}
