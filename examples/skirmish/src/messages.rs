//! Client protocol messages, generated from `proto/skirmish.proto`.

include!(concat!(env!("OUT_DIR"), "/skirmish.rs"));

/// Protobuf descriptors, from which the `types` subcommand generates clients in other languages.
pub const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/skirmish.bin"));
