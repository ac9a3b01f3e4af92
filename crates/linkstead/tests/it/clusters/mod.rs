//! Games on an in-process cluster, through `linkstead::testing`.

#![cfg(test)]

mod api;
mod cluster;
mod credentials;
mod dependents;
mod faults;
mod functions;
mod generated;
mod guild;
mod http;
mod indexes;
mod large;
mod later;
mod login_queue;
mod matches;
mod older_storage;
mod outages;
mod oversize;
mod pairs;
mod personal_data;
mod pipelining;
mod real_time;
mod records;
mod restarts;
mod routing;
mod sessions;
mod settings;
mod setup;
mod timers;
mod views;
mod without_storage;
mod zeze;
