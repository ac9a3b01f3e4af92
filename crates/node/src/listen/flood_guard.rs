//! Detects HTTP/2 control-frame floods. Each PING and SETTINGS needs a reply, so a peer that sends nothing
//! else causes unbounded work without hitting any request limit. The guard only reads the byte stream.

use std::time::Duration;

use tokio::time::Instant;

const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
const HEAD: usize = 9;
/// The length of one counting window.
const WINDOW: Duration = Duration::from_secs(10);
/// Limit of frames without content per window; a Linkstead client sends a handful.
const IDLE_MAX: u32 = 1_000;
/// Limit of WINDOW_UPDATE frames per window. A client that receives a long list sends one every 32 KiB.
const UPDATES_MAX: u32 = 20_000;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const WINDOW_UPDATE: u8 = 8;
const CONTINUATION: u8 = 9;

#[derive(Debug)]
pub(super) struct FloodGuard {
    reading: Reading,
    began: Instant,
    idle: u32,
    updates: u32,
}

#[derive(Debug)]
enum Reading {
    /// Bytes of the preface read so far.
    Preface(usize),
    /// The part of the next frame's head read so far.
    Head { have: usize, head: [u8; HEAD] },
    /// Remaining bytes of a frame's body.
    Body(usize),
    /// The connection is not HTTP/2.
    Other,
}

impl FloodGuard {
    pub fn new(now: Instant) -> Self {
        Self { reading: Reading::Preface(0), began: now, idle: 0, updates: 0 }
    }

    /// Whether the connection may go on after these bytes.
    pub fn allows(&mut self, now: Instant, mut bytes: &[u8]) -> bool {
        if now.duration_since(self.began) >= WINDOW {
            (self.began, self.idle, self.updates) = (now, 0, 0);
        }
        while let Some((&first, rest)) = bytes.split_first() {
            bytes = match &mut self.reading {
                Reading::Other => return true,
                Reading::Preface(have) => {
                    let next = *have + 1;
                    self.reading = match (PREFACE[*have] == first, next == PREFACE.len()) {
                        (false, _) => Reading::Other,
                        (true, false) => Reading::Preface(next),
                        (true, true) => Reading::Head { have: 0, head: [0; HEAD] },
                    };
                    rest
                }
                Reading::Head { have, head } => {
                    head[*have] = first;
                    *have += 1;
                    if *have == HEAD {
                        let (head, len) = (*head, u32::from_be_bytes([0, head[0], head[1], head[2]]));
                        self.count(head[3], len);
                        self.reading = Reading::Body(len as usize);
                    }
                    rest
                }
                Reading::Body(left) => {
                    let taken = bytes.len().min(*left);
                    *left -= taken;
                    if *left == 0 {
                        self.reading = Reading::Head { have: 0, head: [0; HEAD] };
                    }
                    &bytes[taken..]
                }
            };
        }
        self.idle <= IDLE_MAX && self.updates <= UPDATES_MAX
    }

    fn count(&mut self, kind: u8, len: u32) {
        match kind {
            // The content of these frames is limited where it is parsed.
            DATA | HEADERS | CONTINUATION if len > 0 => {}
            WINDOW_UPDATE => self.updates += 1,
            _ => self.idle += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SETTINGS: u8 = 4;
    const PING: u8 = 6;

    fn frame(kind: u8, len: u8) -> Vec<u8> {
        [&[0, 0, len, kind, 0, 0, 0, 0, 0][..], &vec![6; len.into()]].concat()
    }

    /// How many frames of a kind pass, however the bytes come.
    fn passed(kind: u8, len: u8, piece: usize) -> usize {
        let now = Instant::now();
        let mut flood_guard = FloodGuard::new(now);
        assert!(flood_guard.allows(now, PREFACE));
        let frame = frame(kind, len);
        let passes = |_: &usize| frame.chunks(piece).all(|bytes| flood_guard.allows(now, bytes));
        (0..30_000).take_while(passes).count()
    }

    /// Holds: BI-095.
    #[test]
    fn control_frame_flood_is_cut_off() {
        for piece in [1, 2, 9, 10, 64] {
            assert_eq!(passed(PING, 8, piece), 1_000);
            assert_eq!(passed(SETTINGS, 0, piece), 1_000);
            assert_eq!(passed(DATA, 0, piece), 1_000);
            assert_eq!(passed(77, 3, piece), 1_000);
            assert_eq!(passed(WINDOW_UPDATE, 4, piece), 20_000);
            assert_eq!(passed(DATA, 200, piece), 30_000);
        }
    }

    #[test]
    fn window_resets_and_other_protocols_pass() {
        let begun = Instant::now();
        let mut flood_guard = FloodGuard::new(begun);
        let thousand = frame(PING, 8).repeat(1_000);
        assert!(flood_guard.allows(begun, &[PREFACE, &thousand].concat()));
        assert!(flood_guard.allows(begun + WINDOW, &thousand));
        assert!(!flood_guard.allows(begun + WINDOW, &frame(PING, 8)));
        let mut other = FloodGuard::new(begun);
        assert!(other.allows(begun, b"PRINT /livez HTTP/1.1\r\n\r\n"));
        assert!(other.allows(begun, &thousand.repeat(3)));
    }
}
