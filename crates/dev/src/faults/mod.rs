//! The connections of a test cluster that a test can pause or cut.

pub mod database;
pub mod network;
pub mod storage_link;
