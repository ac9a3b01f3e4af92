//! Automated repository rules, one topic per file. A rule maps a path and its text to complaints. Each file
//! ends with a check of the repository and a test that shows the rule firing. Tidy does not build or run the
//! other crates, so it works while they are broken.

mod codes;
mod complaint;
mod error_texts;
mod features;
mod folder_order;
mod generated;
mod imports;
mod kit_binding;
mod lanes;
mod libraries;
mod links;
mod locks;
mod log_targets;
mod markdown;
mod match_binding;
mod metrics;
mod pages;
mod platforms;
mod promises;
mod purity;
mod required_crates;
mod resolver;
mod rust;
mod selects;
mod size;
mod sockets;
mod table_ids;
mod test_binaries;
mod text;
mod tree;
mod troubleshooting;
mod versions;
mod words;

use std::panic::{AssertUnwindSafe, catch_unwind};

/// The checks of Rust files share one test, because parsing the repository takes longer than all of them.
#[test]
fn rust_files_follow_the_rules() {
    let checks = [
        codes::every_code_is_named_in_a_test,
        error_texts::no_decision_depends_on_an_error_text,
        folder_order::layered_crates_import_only_downwards,
        folder_order::provider_folders_have_no_import_cycle,
        generated::code_tables_match_the_registry,
        generated::config_page_matches_the_doc_comments,
        kit_binding::scripts_have_the_operations_of_the_kit,
        match_binding::scripts_have_the_operations_of_matches_and_data,
        lanes::every_test_and_block_is_in_a_lane,
        locks::providers_use_only_ranked_locks,
        log_targets::log_lines_keep_their_targets,
        metrics::the_page_and_the_code_know_the_same_metrics,
        platforms::system_calls_stay_in_their_modules,
        purity::the_tree_keeps_cores_pure,
        purity::the_tree_marks_its_cores,
        required_crates::production_code_uses_the_required_crates,
        resolver::only_the_resolver_tests_for_keys,
        selects::every_select_is_biased,
        size::the_tree_keeps_files_short,
        size::the_tree_keeps_functions_short,
        size::every_file_has_a_module_comment,
        sockets::the_tree_opens_sockets_only_in_net,
        sockets::the_tree_keeps_the_ports_that_it_needs_later,
        text::the_tree_says_no_forbidden_word,
        text::the_tree_tests_without_sleeping,
    ];
    let files = tree::parsed();
    // A failed check prints its complaints, and the others still run.
    let results = checks.map(|check| catch_unwind(AssertUnwindSafe(|| check(&files))));
    assert!(results.iter().all(Result::is_ok), "see the complaints above");
}
