//! The module API, from a client.
