//! The skirmish as processes. Its hosts are killed, frozen, drained and replaced during a match, and a checker then
//! compares the players' logs with the stored result and the purses.

mod checker;
mod commands;
mod crashes;
mod gardens;
mod handovers;
mod launcher;
mod players;
mod recordings;
mod site;
mod zones;
