//! The exported functions and types. Their documentation becomes that of the C header.
//!
//! The header's rules are the contract of every function: a pointer is null or valid for its type during the call.
//! Pointers are therefore declared as optional references, which leaves few `unsafe` blocks.

pub mod client;
pub mod error;
pub mod event;
pub mod matches;
pub mod options;
pub mod packets;
pub mod prediction;
pub(crate) mod signals;

use std::ffi::{CStr, CString, c_char};
use std::mem::MaybeUninit;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The version of the binary interface. It changes only if a compiled program would break.
pub const LINKSTEAD_ABI_VERSION: u32 = 1;

/// The result of a function. After any value but OK, the call has had no effect and has written no output.
#[repr(i32)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Status {
    Ok = 0,
    NullPointer = 1,
    /// A text is not UTF-8, or a size or a flag is impossible.
    InvalidArgument = 2,
    /// The game has closed the client, or has polled its end.
    Closed = 3,
    /// The function must not be called while the client is being polled.
    InCallback = 4,
    /// The id is not that of an open operation of the required kind.
    UnknownId = 5,
    /// The client has 1,024 open operations, or its send buffer is full.
    Busy = 6,
    /// The client has not logged in yet, or is reconnecting.
    NotConnected = 7,
    /// The message exceeds the limit of a frame, or the packet has over 16 KiB.
    TooLarge = 8,
    /// The operating system refused a thread or a file descriptor.
    NoResources = 9,
    /// The library has a bug, and the effect of the call is unknown. Free the object.
    Internal = 10,
    /// The match has no packets.
    NoPackets = 11,
    /// A spectator cannot send packets.
    Spectator = 12,
    /// The packet's list of seats is empty.
    NoRecipients = 13,
}

/// Borrowed bytes. `data` may be null if `size` is 0.
#[repr(C)]
pub struct Bytes {
    data: *const u8,
    size: usize,
}

/// A borrowed UTF-8 text that ends with a zero byte.
#[repr(transparent)]
pub struct Text(*const c_char);

/// Returns the LINKSTEAD_ABI_VERSION of the library, for a program that loads it at run time.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_abi_version() -> u32 {
    LINKSTEAD_ABI_VERSION
}

/// Describes a linkstead_status. The text is static.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_status_text(status: i32) -> Text {
    let texts = [
        (Status::Ok, c"ok"),
        (Status::NullPointer, c"a required pointer is null"),
        (Status::InvalidArgument, c"a text is not UTF-8, or a size or a flag is impossible"),
        (Status::Closed, c"the client is closed"),
        (Status::InCallback, c"the client is being polled; call this after the poll has returned"),
        (Status::UnknownId, c"the operation has ended, or is of another kind"),
        (Status::Busy, c"too many operations or bytes are pending; poll and retry"),
        (Status::NotConnected, c"the client is not connected; retry after it has logged in"),
        (Status::TooLarge, c"the message exceeds the limit of a frame or a packet; send less"),
        (Status::NoResources, c"failed to create a thread or a file descriptor"),
        (Status::Internal, c"the Linkstead library panicked; report this bug"),
        (Status::NoPackets, c"this match has no packets; allow them in its match type"),
        (Status::Spectator, c"this client is a spectator; join with a player's ticket"),
        (Status::NoRecipients, c"the packet's list of seats is empty; name a seat, or send to all"),
    ];
    Text::of(
        texts.iter().find(|(known, _)| *known as i32 == status).map_or(c"unknown status", |(_, text)| text),
    )
}

impl Bytes {
    /// The result must not be used after `bytes` is dropped.
    fn of(bytes: &[u8]) -> Self {
        Self { data: bytes.as_ptr(), size: bytes.len() }
    }

    fn copy(&self) -> Result<bytes::Bytes, Status> {
        match (self.data.is_null(), self.size) {
            (_, 0) => Ok(bytes::Bytes::new()),
            (true, _) => Err(Status::NullPointer),
            (false, size) if i32::try_from(size).is_err() => Err(Status::InvalidArgument),
            // SAFETY: The pointer is not null, and the caller guarantees `size` readable bytes during the call.
            (false, size) => Ok(unsafe { std::slice::from_raw_parts(self.data, size) }.to_vec().into()),
        }
    }
}

impl Text {
    /// The result must not be used after `text` is dropped.
    fn of(text: &CStr) -> Self {
        Self(text.as_ptr())
    }

    pub(crate) fn read(&self) -> Result<&str, Status> {
        if self.0.is_null() {
            return Err(Status::NullPointer);
        }
        // SAFETY: The pointer is not null, and the caller guarantees a terminated text during the call.
        unsafe { CStr::from_ptr(self.0) }.to_str().map_err(|_| Status::InvalidArgument)
    }

    pub(crate) fn is_null(&self) -> bool {
        self.0.is_null()
    }

    pub(crate) fn or_empty(&self) -> Result<&str, Status> {
        if self.0.is_null() { Ok("") } else { self.read() }
    }
}

/// A zero byte would cut a server's text short, so it is replaced.
fn terminated(text: &str) -> CString {
    CString::new(text.replace('\0', "\u{fffd}")).unwrap_or_default()
}

/// Runs the body of an exported function. A panic would otherwise abort the game.
fn guard(body: impl FnOnce() -> Result<(), Status>) -> Status {
    catch_unwind(AssertUnwindSafe(body)).unwrap_or(Err(Status::Internal)).err().unwrap_or(Status::Ok)
}

/// Like [`guard`], for a function with an output, whose pointer is checked before the body has any effect.
fn produce<T>(out: Option<&mut MaybeUninit<T>>, body: impl FnOnce() -> Result<T, Status>) -> Status {
    guard(|| {
        required(out)?.write(body()?);
        Ok(())
    })
}

fn required<T>(pointer: Option<T>) -> Result<T, Status> {
    pointer.ok_or(Status::NullPointer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn panic_becomes_a_status() {
        assert_eq!(guard(|| panic!("a bug")), Status::Internal);
    }

    #[test]
    fn zero_byte_does_not_truncate_a_text() {
        assert_eq!(terminated("a\0b").to_str(), Ok("a\u{fffd}b"));
    }
}
