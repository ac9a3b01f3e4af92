//! Allocator options.

use libmimalloc_sys::{mi_option_set, mi_option_t};

/// `mi_option_purge_delay`, which version 0.1 of the crate does not name. `bench connections` shows its effect.
const PURGE_DELAY: mi_option_t = 15;
/// Free memory is returned to the system after a small multiple of this delay. The default delay is
/// seconds long and is checked only on allocator use, so nothing would be returned after the players leave.
const PURGE_DELAY_MS: std::ffi::c_long = 10;

/// Free memory goes back to the system within a tenth of a second.
#[expect(unsafe_code, reason = "the allocator has no safe way to set an option")]
pub fn give_back_soon() {
    // SAFETY: `mi_option_set` takes two numbers, ignores an option out of range, and stores the value in a table of its
    // own; no pointer is involved, and no other thread runs yet.
    unsafe { mi_option_set(PURGE_DELAY, PURGE_DELAY_MS) }
}
