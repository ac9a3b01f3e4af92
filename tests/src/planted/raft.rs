//! Planted faults in what a replicated group writes down, believes and answers.

use super::row::{Fault, in_package};

const fn raft(name: &'static str, breaks: &'static str, filter: &'static str) -> Fault {
    in_package(name, "consensus", breaks, filter)
}

pub const FAULTS: &[Fault] = &[
    in_package(
        "store_believes_sled",
        "store",
        "what sled calls flushed is taken to be on the disk",
        "what_sled_acknowledged_survives_a_power_cut",
    ),
    raft(
        "raft_acknowledges_before_flush",
        "an entry is called durable before it is on the disk",
        "what_is_said_to_be_written_survives",
    ),
    raft(
        "raft_votes_before_flush",
        "a member says how it votes before that is on the disk",
        "what_waits_is_written_at_once",
    ),
    raft(
        "raft_writes_after_an_error",
        "a log goes on behind a write that has failed",
        "after_an_error_nothing_is_acknowledged",
    ),
    raft(
        "raft_forgets_what_was_purged",
        "a log does not know after a restart what it has given up",
        "what_was_purged_is_known",
    ),
    raft(
        "raft_opens_with_holes",
        "a log in which an entry is missing is used",
        "a_flipped_byte_or_a_missing_record",
    ),
    raft("raft_leaves_drafts", "a snapshot that was refused leaves its file behind", "a_bad_snapshot_is_not"),
    raft("raft_believes_any_snapshot", "the checksums of a snapshot are not looked at", "cut_anywhere"),
    raft("raft_takes_anybody", "messages of nodes that are no members are taken", "strangers_former_members"),
    raft("raft_believes_any_term", "a term that no group ever counts is believed", "absurd_terms"),
    raft(
        "raft_keeps_dead_lines",
        "a connection that answers nothing any more is kept",
        "a_connection_that_answers_nothing",
    ),
    raft(
        "raft_stands_unasked",
        "a member raises its term though nobody would vote for it",
        "cut_off_deposes_nobody",
    ),
    raft("raft_never_resigns", "a leader that can do nothing stays", "whose_disk_is_full_lets_another"),
    raft(
        "raft_trusts_empty_disks",
        "a member that has forgotten everything votes",
        "elects_nobody_who_knows_less",
    ),
    raft("raft_names_the_dead", "the last member left says that a dead one leads", "who_hears_no_leader"),
    raft("raft_fills_the_disk", "entries are taken until the disk is full", "little_room"),
    in_package(
        "lead_saves_when_it_is_over",
        "consensus",
        "who was deposed without a word still writes facts down",
        "what_an_earlier_lead_says_changes_nothing",
    ),
    in_package(
        "deposed_arbiter_renews",
        "global-cache",
        "an arbiter that others have succeeded prolongs leases",
        "a_lease_is_prolonged_by_whoever_leads",
    ),
    in_package(
        "arbiter_forgets_who_was_heard",
        "global-cache",
        "a session that was heard of again is evicted early by the next arbiter",
        "who_is_heard_of_again",
    ),
    in_package(
        "arbiter_fences_by_its_lead",
        "tests",
        "after a change of the lead the storage refuses providers that were there before",
        "records_hold_when_the_lead_of_several",
    ),
    in_package(
        "arbiter_adopts_again",
        "global-cache",
        "records that come twice from another group undo what happened since",
        "what_is_held_moves_with_its_slot",
    ),
    in_package(
        "arbiter_names_outdated_versions",
        "global-cache",
        "a record that its holder has removed can't be loaded again",
        "who_could_change_a_record",
    ),
    raft(
        "raft_resumes_its_term",
        "a leader that has lost what it sent ahead gives the same id to another entry",
        "a_leader_that_lost_what_it_sent_ahead",
    ),
    raft(
        "raft_leader_removes_itself",
        "a leader writes itself out of its group, which its death can leave without any leader",
        "a_leader_does_not_write_itself_out",
    ),
    raft(
        "raft_purges_before_the_snapshot",
        "a member that dies while it takes a snapshot has neither that nor its log",
        "no_log_is_given_up",
    ),
    in_package(
        "operators_wait_in_silence",
        "node",
        "a change of members that takes more than ten seconds is broken off",
        "an_operator_is_answered_however_long",
    ),
    in_package(
        "cache_takes_void_grants",
        "tables",
        "a grant counts that comes after its record was said to be nobody's here",
        "a_grant_that_was_overtaken",
    ),
    in_package(
        "routing_trusts_late_reduces",
        "tables",
        "a record is asked for for ever at the group that had it before",
        "a_late_reduce_misleads",
    ),
    in_package(
        "arbiter_follows_nobody",
        "global-cache",
        "what the dead held in a further group of arbiters stays theirs",
        "sessions_end_everywhere",
    ),
];
