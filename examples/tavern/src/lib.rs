//! An example of request routing: chat rooms with a login module, rooms hosted on the provider that their
//! name hashes to, and requests that target a guest on any provider.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`codes`] | error codes |
//! | [`hall`] | the rooms of one provider: no I/O, tested without a network |
//! | [`login`] | module `Tavern`: login, announcements |
//! | [`rooms`] | module `Rooms`: enter, leave, say, who |
//! | [`guests`] | module `Guests`: whisper, kick |
//! | [`mod@bots`] | load-test bots |
//! | [`chat`] | terminal client |
//! | [`web`] | browser client |

pub mod bots;
pub mod chat;
pub mod codes;
mod compat;
pub mod guests;
pub mod hall;
pub mod login;
pub mod messages;
pub mod rooms;
pub mod web;

pub use bots::bots;
pub use guests::Guests;
pub use login::Tavern;
pub use rooms::Rooms;

/// The account that may announce and kick.
pub const KEEPER: &str = "keeper";

/// Builds the tavern's provider.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("tavern")
        .descriptors(messages::DESCRIPTORS)
        .module(|_| Ok(Tavern::default()))
        .module(|_| Ok(Rooms::default()))
        .module(|_| Ok(Guests))
        .bots(bots)
}

#[deprecated(note = "renamed to `bots`")]
#[doc(hidden)]
pub use self::bots as regular;
#[deprecated(note = "renamed to `login`")]
#[doc(hidden)]
pub use self::login as door;
