//! Planted faults in calls between providers, and in the links that they go over.

use super::row::{Fault, between_providers, in_package, of_records};

pub const FAULTS: &[Fault] = &[
    between_providers(
        "calls_are_done_twice",
        "a call that comes again is run again",
        "broken::a_plain_call_whose_answer_is_lost",
    ),
    between_providers("lanes_overlap", "calls of one hash run side by side", "places::one_hash_is_served"),
    between_providers(
        "abandoned_calls_run_on",
        "what nobody waits for any more is not stopped",
        "ends::who_gives_up_has_it_stopped",
    ),
    between_providers(
        "calls_wait_for_themselves",
        "a call of a hash that the caller has to itself is made, and both wait for ever",
        "ends::calls_within_calls",
    ),
    between_providers(
        "calls_take_a_new_deadline",
        "a call within a call may take longer than that one has left",
        "ends::a_call_within_a_call",
    ),
    between_providers(
        "calls_outlive_their_lease",
        "a call goes on when the lease on its group has run out",
        "broken::who_loses_the_lease",
    ),
    between_providers(
        "strangers_calls_run",
        "a provider runs calls of groups and numbers that are not its own",
        "stranger::nobody_has_another",
    ),
    between_providers(
        "groups_are_not_held",
        "the ring alone says who runs a group, also while views of it differ",
        "churn::no_hash_runs_at_two",
    ),
    between_providers(
        "called_transactions_are_forgotten",
        "no result is kept of a transaction that another provider calls",
        "broken::a_transaction_whose_owner_changes",
    ),
    between_providers(
        "commits_speak_too_early",
        "a call leaves for another node before its commit is durable",
        "transactions::a_call_leaves_for_another_node",
    ),
    in_package(
        "hold_outlives_a_reduce",
        "tables",
        "a record that the arbiter asks for is held anew, so that others never get it",
        "hold",
    ),
    of_records(
        "calls_go_anywhere_again",
        "a call that may have been done goes to another provider, where it is done again",
        "records_hold_while_providers_that_call_die",
    ),
    in_package(
        "mesh_false_online",
        "mesh",
        "a node that was never reached is shown online",
        "nodes_are_found_by_the_directory",
    ),
    in_package(
        "mesh_old_epoch_routes",
        "mesh",
        "what an earlier start of a node offered is taken for what it offers now",
        "a_restart_voids_what_was_known",
    ),
    in_package(
        "mesh_close_removes_newer",
        "mesh",
        "the late close of a node's old connection takes the new one with it",
        "a_late_close_removes_only_itself",
    ),
    in_package(
        "mesh_silence_unnoticed",
        "mesh",
        "a node that answers nothing any more stays online",
        "silence_makes_suspect_and_then_offline",
    ),
    in_package(
        "mesh_takes_every_role",
        "mesh",
        "a node of another kind is let into a mesh",
        "tls::who_is_not_what_he_says",
    ),
    in_package("mesh_resumes_too_early", "mesh", "a caller is woken before it waits", "waits::what_fails"),
    in_package(
        "mesh_first_names_are_lost",
        "mesh",
        "what is offered while a mesh starts is never told to others",
        "ends::what_is_offered_as_soon_as",
    ),
];
