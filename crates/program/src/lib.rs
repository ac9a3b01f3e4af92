//! The parts of a game's program that need no provider. The crate `linkstead` joins them to its builder, and the
//! `linkstead` command shares some of them. Not for games.
//!
//! | module | purpose |
//! |---|---|
//! | [`sources`] | the flags that select the configuration |
//! | `resolve` | the one reader of the configuration |
//! | `process` | the log, the signals and the ops port of every role |
//! | [`settings`] | the values of the game's own settings |
//! | [`game_file`] | the mistakes in the file that a game is built from |
//! | [`production`] | the flags of `check-config` for a live game |
//! | [`bots`] | the game's scenarios, and the `bots` subcommand |
//! | [`last_dev`] | the address that `dev` leaves for other commands |
//! | [`ops`] | how a subcommand reaches a running provider |
//! | `help` | the groups of commands in `--help` |
//! | [`output`] | a subcommand's output and exit code |
//! | [`http`] | the port of the game's own HTTP routes |
//! | [`exit_watcher`] | the proof that a provider's process has exited |
//! | [`traces`] | the export of traces |

pub mod bots;
#[cfg_attr(not(unix), path = "no_exit_watcher.rs")]
pub mod exit_watcher;
pub mod game_file;
#[doc(hidden)]
pub mod help;
pub mod http;
pub mod last_dev;
pub mod ops;
pub mod output;
#[doc(hidden)]
pub mod process;
pub mod production;
#[doc(hidden)]
pub mod resolve;
pub mod settings;
pub mod sources;
pub mod traces;
