//! The section `[game.kit.accounts]`.

use linkstead::settings::Time;

use super::{DAY, TIMES};

section! {
    /// The limits of logins.
    AccountSettings "accounts." {
        /// Whether new guest accounts are created.
        guests: bool = true;
        /// Whether a guest whose account is gone, as after a restore or an erasure, gets a new one.
        renew_lost_guests: bool = true;
        /// Refresh tokens per account. A further one replaces an expired one, or the oldest of the most similar ones.
        devices_max: usize = 10, 1..=100;
        /// Past logins that an account keeps.
        logins_kept: usize = 10, 0..=100;
        /// How long an unused refresh token stays valid.
        refresh_life: Time = Time::secs(90 * DAY), TIMES;
        /// How long a proof permits changes of identities and devices.
        proof_life: Time = Time::secs(600), Time::secs(10)..=Time::secs(DAY);
        /// The fewest characters in a new password.
        password_min: usize = 8, 1..=64;
        /// The most characters in a new password.
        password_max: usize = 256, 64..=1_024;
        /// Passwords that are hashed at once, each with up to 38 MiB of memory.
        hash_threads: usize = 1, 1..=64;
        /// Passwords that wait for those threads.
        hash_queue_max: usize = 32, 1..=1_024;
        /// How long a verification or reset code is valid.
        code_life: Time = Time::secs(900), TIMES;
        /// Wrong guesses after which a code is void.
        code_attempts_max: u32 = 5, 1..=100;
    }
}
