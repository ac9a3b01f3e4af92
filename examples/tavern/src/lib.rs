//! An example of request routing: chat rooms with a login module, rooms hosted on the provider that their
//! name hashes to, and requests that target a guest on any provider.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`codes`] | error codes |
//! | [`hall`] | the rooms of one provider: no I/O, tested without a network |
//! | `seats` | the rooms of the whole cluster, where providers share records and sessions |
//! | [`login`] | module `Tavern`: login, announcements, whois, `mail.send` |
//! | `mail` | the mailboxes behind `mail.send` |
//! | [`rooms`] | module `Rooms`: enter, leave, say, who |
//! | [`guests`] | module `Guests`: whisper, kick |
//! | [`mod@bots`] | load-test bots |
//! | [`chat`] | terminal client |
//! | [`web`] | browser client |

pub mod bots;
pub mod chat;
pub mod codes;
pub mod guests;
pub mod hall;
pub mod login;
mod mail;
pub mod messages;
pub mod rooms;
mod seats;
pub mod web;

pub use bots::bots;
pub use guests::Guests;
pub use login::Tavern;
pub use rooms::Rooms;

/// The account that may announce and kick.
pub const KEEPER: &str = "keeper";

/// Builds the tavern's provider. Without shared records it has no sessions, and rooms are in memory.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("tavern")
        .descriptors(messages::DESCRIPTORS)
        .sessions_if_shared(seats::Seats::new)
        .module(Tavern::new)
        .module(Rooms::new)
        .module(|_| Ok(Guests))
        .bots(bots)
}
