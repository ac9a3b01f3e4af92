//! An example of authoritative matches: a top-down arena for 2 to 10 fighters, with coins and a leaderboard.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`codes`] | error codes |
//! | [`settings`] | the `[game]` section of the configuration |
//! | [`map`] | walls, walks and lines of fire, in integers |
//! | [`rules`] | the match type `Skirmish`: no I/O, tested without a cluster |
//! | [`entities`] | the state as clients receive it |
//! | `tactics` | the choices of computer opponents and bots |
//! | [`rewards`] | purses and the leaderboard |
//! | [`lobby`] | module `Lobby`: the queue, custom matches, purse, top |
//! | [`mod@bots`] | load-test bots, which check their rewards |
//! | [`web`] | browser client |

pub mod bots;
pub mod codes;
pub mod entities;
pub mod lobby;
pub mod map;
pub mod messages;
pub mod rewards;
pub mod rules;
pub mod settings;
mod tactics;
pub mod web;

pub use bots::bots;
pub use lobby::Lobby;
pub use rules::Skirmish;

/// Builds the skirmish's provider. Several providers need a shared database, a global cache and a mesh.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("skirmish")
        .descriptors(messages::DESCRIPTORS)
        .settings::<settings::Settings>("game")
        .matches(|setup| Ok(rewards::hooks(setup)?.queue(lobby::queue(setup)?)))
        .module(Lobby::open)
        .bots(bots)
}
