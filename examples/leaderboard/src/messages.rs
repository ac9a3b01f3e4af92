//! Client protocol messages, generated from `proto/leaderboard.proto`.

include!(concat!(env!("OUT_DIR"), "/leaderboard.rs"));

/// Protobuf descriptors, from which the `types` subcommand generates clients in other languages.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/leaderboard.bin"));
