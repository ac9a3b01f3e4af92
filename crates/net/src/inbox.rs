//! The receiving half of a connection. Frames are decoded in place in the read buffer. Only the tail of an
//! incomplete frame is kept per connection, so an idle one holds no buffer.

use std::cell::RefCell;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BytesMut};
use tokio::io::{AsyncRead, ReadBuf};

/// Size of one read: about 300 small frames. Larger reads save few system calls and make each hop wait for a
/// whole batch of the previous one; smaller reads split one session's frames.
pub const SCRATCH_BYTES: usize = 32 * 1024;

/// The buffer that reads are decoded from.
pub trait Scratch {
    fn with<R>(&mut self, f: impl FnOnce(&mut [u8]) -> R) -> R;
}

/// A per-connection buffer, for tasks that may move between threads.
impl Scratch for Vec<u8> {
    fn with<R>(&mut self, f: impl FnOnce(&mut [u8]) -> R) -> R {
        f(self)
    }
}

/// One buffer for all connections of a current-thread runtime. They read and decode without awaiting in
/// between.
#[derive(Debug, Clone)]
pub struct SharedScratch(Rc<RefCell<Box<[u8]>>>);

impl Default for SharedScratch {
    fn default() -> Self {
        Self(Rc::new(RefCell::new(vec![0; SCRATCH_BYTES].into_boxed_slice())))
    }
}

impl Scratch for SharedScratch {
    fn with<R>(&mut self, f: impl FnOnce(&mut [u8]) -> R) -> R {
        f(&mut self.0.borrow_mut())
    }
}

/// A connection's received but undecoded bytes.
#[derive(Debug, Default)]
pub struct Inbox {
    rest: BytesMut,
}

impl Inbox {
    /// Whether part of a frame is waiting for its rest.
    pub fn is_partial(&self) -> bool {
        !self.rest.is_empty()
    }

    /// Waits for bytes and passes all undecoded ones to `decode`, which returns how many it consumed.
    /// `Ok(None)` is the end of the stream. Cancel-safe.
    pub async fn receive<R, T, E>(
        &mut self,
        io: &mut R,
        scratch: &mut impl Scratch,
        mut decode: impl FnMut(&[u8]) -> (usize, Result<T, E>),
    ) -> io::Result<Option<Result<T, E>>>
    where
        R: AsyncRead + Unpin,
    {
        std::future::poll_fn(|cx| scratch.with(|room| self.poll(cx, io, room, &mut decode))).await
    }

    /// As [`receive`](Self::receive), for a hand-written poll loop.
    pub fn poll<R, T, E>(
        &mut self,
        cx: &mut Context<'_>,
        io: &mut R,
        room: &mut [u8],
        decode: &mut impl FnMut(&[u8]) -> (usize, Result<T, E>),
    ) -> Poll<io::Result<Option<Result<T, E>>>>
    where
        R: AsyncRead + Unpin,
    {
        // The remainder of the previous read goes in front, so its frame is also decoded in place. Only a
        // large remainder grows in a separate buffer.
        let (rest, small) = (self.rest.len(), room.len() / 8);
        let ahead = if rest <= small { rest } else { 0 };
        room[..ahead].copy_from_slice(&self.rest[..ahead]);
        let mut read = ReadBuf::new(&mut room[ahead..]);
        ready!(Pin::new(io).poll_read(cx, &mut read))?;
        let fresh = read.filled().len();
        if fresh == 0 {
            return Poll::Ready(Ok(None));
        }

        let fresh = &room[..ahead + fresh];
        let result = if ahead == rest {
            let (used, result) = decode(fresh);
            self.keep(&fresh[used.min(fresh.len())..]);
            result
        } else {
            self.rest.extend_from_slice(fresh);
            let (used, result) = decode(&self.rest);
            self.rest.advance(used.min(self.rest.len()));
            if self.rest.len() <= small {
                self.rest = BytesMut::from(&self.rest[..]);
            }
            result
        };
        Poll::Ready(Ok(Some(result)))
    }

    /// A drained connection holds no buffer.
    fn keep(&mut self, rest: &[u8]) {
        if rest.is_empty() {
            self.rest = BytesMut::new();
        } else {
            self.rest.clear();
            self.rest.extend_from_slice(rest);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::AsyncWriteExt;

    /// Cuts words that end with a point.
    fn split_words(bytes: &[u8], words: &mut Vec<String>) -> (usize, Result<(), ()>) {
        let mut used = 0;
        while let Some(end) = bytes[used..].iter().position(|&b| b == b'.') {
            words.push(String::from_utf8_lossy(&bytes[used..used + end]).into_owned());
            used += end + 1;
        }
        (used, Ok(()))
    }

    /// Words shorter and longer than the in-place remainder, and than a whole read.
    #[tokio::test]
    async fn frames_do_not_depend_on_read_boundaries() {
        let lengths = [0, 1, 3, 7, 8, 9, 20, 63, 64, 65, 200, 2, 0, 130, 5];
        let expected: Vec<String> = lengths.iter().map(|&n| "x".repeat(n)).collect();
        for split in (1..=80).chain([1_000]) {
            let (mut a, mut b) = tokio::io::duplex(split);
            let text = expected.iter().map(|word| format!("{word}.")).collect::<String>();
            let sender = tokio::spawn(async move { a.write_all(text.as_bytes()).await.unwrap() });
            let (mut inbox, mut scratch, mut words) = (Inbox::default(), vec![0; 64], Vec::new());
            while inbox
                .receive(&mut b, &mut scratch, |bytes| split_words(bytes, &mut words))
                .await
                .unwrap()
                .is_some()
            {}
            sender.await.unwrap();
            assert_eq!(words, expected, "in pieces of {split}");
            assert!(!inbox.is_partial());
            assert_eq!(inbox.rest.capacity(), 0, "a drained connection holds a buffer");
        }
    }

    #[tokio::test]
    async fn a_read_cancelled_between_two_pieces_loses_nothing() {
        let (mut a, mut b) = tokio::io::duplex(64);
        let (mut inbox, mut scratch, mut words) = (Inbox::default(), vec![0; 64], Vec::new());
        a.write_all(b"on").await.unwrap();
        inbox
            .receive(&mut b, &mut scratch, |bytes| split_words(bytes, &mut words))
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        {
            let waiting = inbox.receive(&mut b, &mut scratch, |bytes| split_words(bytes, &mut words));
            tokio::pin!(waiting);
            assert!(std::future::poll_fn(|cx| Poll::Ready(waiting.as_mut().poll(cx).is_pending())).await);
        }
        scratch.fill(b'?');
        a.write_all(b"e.").await.unwrap();
        inbox
            .receive(&mut b, &mut scratch, |bytes| split_words(bytes, &mut words))
            .await
            .unwrap()
            .unwrap()
            .unwrap();
        assert_eq!(words, ["one"]);
    }
}
