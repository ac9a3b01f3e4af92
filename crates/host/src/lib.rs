//! Launches a game for production: its command line, `run` and `serve`. `linkstead-dev` has `dev` and `simulate`.
//!
//! | module | purpose |
//! |---|---|
//! | `command_line` | selects the subcommand |
//! | `process` | `run`: the provider's start and readiness |
//! | `serve` | the same process with a gateway and the console in it |
//! | `check_release` | the check of a release against the running game |
//! | `exit_report` | ends the leases of a provider whose process has exited |
//! | `before_main` | sends that report without the game's `main` |
//! | `reload` | reloads the overload thresholds |

#[cfg(unix)]
mod before_main;
mod check_release;
mod command_line;
mod exit_report;
#[cfg(test)]
#[cfg(feature = "dev")]
mod modes;
mod process;
mod reload;
#[cfg(feature = "serve")]
mod serve;

pub use command_line::{commands, run, run_parsed, sources};
