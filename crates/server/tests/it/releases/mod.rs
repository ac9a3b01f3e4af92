//! Releases of scripts and of `game.toml`.

mod changes;
mod check;
mod consent;
mod folders;
mod model;
mod project;
mod seeded_history;
mod start;
mod stored_enums;
