//! The section `[game.kit.push]`.

use linkstead::settings::Time;

use super::DAY;

section! {
    /// The limits of push notifications.
    PushSettings "push." {
        /// Devices per player. A further one replaces the one with the oldest registration.
        devices_max: usize = 5, 1..=16;
        /// Scheduled and unsent notifications per player. Beyond that, the one that is due last is dropped.
        pending_max: usize = 32, 1..=64;
        /// How long after its time a notification may still be sent.
        life: Time = Time::secs(DAY), Time::secs(60)..=Time::secs(28 * DAY);
        /// Whether a letter's subject is sent to its offline recipients.
        mail: bool = true;
    }
}
