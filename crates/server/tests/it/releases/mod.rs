//! Releases of scripts and of `game.toml`.

mod changes;
mod check;
mod folders;
mod project;
mod start;
