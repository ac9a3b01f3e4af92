//! Types and state that every other folder uses: errors, configuration, descriptors and metrics.

pub(crate) mod ban;
pub(crate) mod common;
pub(crate) mod config;
pub(crate) mod control_config;
mod conversions;
pub(crate) mod descriptor;
pub(crate) mod error;
pub(crate) mod exit_watcher_config;
pub(crate) mod fast_map;
pub(crate) mod game_codes;
pub(crate) mod http_config;
pub(crate) mod latency;
pub(crate) mod lock_order;
pub(crate) mod metrics;
pub mod overload;
pub(crate) mod records_config;
pub(crate) mod request_field;
pub(crate) mod section;
pub(crate) mod sessions_config;
pub(crate) mod start_error;
pub(crate) mod stored_result;
pub(crate) mod subscription;
pub(crate) mod unix_time;
pub(crate) mod wake_queue;

pub(crate) use client_types::method;
pub(crate) use game_program::settings;
