//! The list of scenarios.

mod accounts;
mod bans;
mod codec;
mod data;
mod frames;
mod limits;
mod login;
mod matches;
mod network;
mod once;
mod packets;
mod prediction;
mod requests;
mod sessions;
mod turns;
mod views;
mod zones;

use futures_util::future::LocalBoxFuture;

use crate::Sdk;

pub struct Scenario {
    pub name: &'static str,
    pub run: for<'a> fn(&'a Sdk) -> LocalBoxFuture<'a, anyhow::Result<()>>,
}

macro_rules! scenarios {
    ($($module:ident: $($name:ident),+;)+) => {
        &[$($(Scenario {
            name: concat!(stringify!($module), "::", stringify!($name)),
            run: |sdk| Box::pin($module::$name(sdk)),
        },)+)+]
    };
}

pub const ALL: &[Scenario] = scenarios! {
    login: open, ticket, jwt, module, wrong_ticket, wrong_password, queue, assigned_account,
        assigned_account_without_sessions, first_retry;
    accounts: new_guest, returning_guest, moving_guest, lost_reply, password, shared_storage, rate_limit,
        unusable_storage;
    bans: while_playing, reworded, at_login, while_offline, without_sessions, kick;
    network: silent_request, timeout_after_a_push, reported_change, forced_reconnect, congested, slow_reply,
        stalled_process;
    requests: concurrent, out_of_order, deadline, typed_errors, busy_retry_time, pushes, close_fails_pending;
    sessions: keep_alive, silent_server, replaced, reconnect, resume, once, drain_hint;
    once: lost_reply, unknown_outcome, own_number;
    views: changes, deltas, refused, resume, reconnect, drained_gateway, provider_loss, restarts;
    matches: state_deltas, rejoin, silent_connection, named_rejection, ticket_after_a_wait;
    turns: several_matches, overlapping_joins, idle_clock, corrected_clock;
    zones: entry, repeated_entry, crossing, refused_crossing, lost_push, lost_connection, ended_before_the_join,
        restart, overlapping_entries, second_login, leave_and_resume, leave_while_crossing, logout_by_the_rules;
    packets: recipients, spectator, order, one_frame, sizes, not_allowed, lost_delivery, foreign_delivery, lost_batch,
        reconnect, new_owner, routine_rejoin, overtaken_state, throttling, statuses, released_client;
    limits: requests_in_flight;
    prediction: replay, interpolation;
    data: pages;
    frames: fragmented, coalesced, largest, oversized, empty, unknown_family, truncated_head, disconnect_in_frame,
        undecodable_bodies;
    codec: random_messages, unknown_fields, merged_messages, malformed_messages, numbers_and_unicode;
};

/// The scenarios that wait for the SDKs' default timeouts, for up to three minutes.
pub const SLOW: &[Scenario] = scenarios! {
    limits: long_outage, slow_login, unanswered_input;
};
