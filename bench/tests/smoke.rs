//! Runs benchmarks at their smallest size, and checks their rows but not their speed.

use std::process::Command;

use serde_json::Value;

/// Returns the measured rows, without ratios and targets.
fn run(arguments: &str) -> Vec<Value> {
    let output = Command::new(env!("CARGO_BIN_EXE_linkstead-bench")).args(arguments.split(' ')).output();
    let output = output.expect("the benchmark starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let rows = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    rows.map(|row| row.expect("each line is JSON")).filter(|row| row["kind"].is_null()).collect()
}

/// Three processes behind haproxy are killed, frozen, partitioned and restarted one by one.
///
/// Holds: H-06, H-25, H-39, H-51.
#[test]
fn control_faults_fail_no_read_and_repeat_no_invoke() {
    let rows = run("control --seconds 0.1 --rounds 1 --json");
    let workloads: Vec<_> = rows.iter().map(|row| &row["workload"]).collect();
    assert_eq!(workloads, ["invoke", "invoke", "kill", "freeze", "partition", "rolling"]);
    for row in &rows[2..] {
        assert!(row["reads"].as_u64() > Some(0) && row["failed_reads"] == 0, "{row}");
        assert!(
            row["invokes"].as_u64() > Some(1) && row["executed_twice"] == 0 && row["audit_ok"] == true,
            "{row}"
        );
    }
}

#[test]
fn match_reports_ticks_deltas_and_an_audit() {
    let rows =
        run("match --workload capacity --workload deltas --backend redb --matches 1 --seconds 1 --json");
    let subjects: Vec<_> = rows.iter().map(|row| &row["subject"]).collect();
    assert_eq!(subjects, ["every_tick", "results_only", "every_tick"]);
    for row in &rows {
        assert!(row["lost"] == 0 && row["audit"]["acknowledged_inputs"].as_u64() >= Some(50), "{row}");
    }
    assert!(rows[0]["tick_p99_us"].is_u64(), "{}", rows[0]);
    assert!(rows[2]["delta_ratio"].as_f64().is_some_and(|ratio| ratio > 0.0 && ratio < 1.0), "{}", rows[2]);
}

#[test]
fn match_measures_zones() {
    let workloads = "--workload crossing --workload entries --workload sleeping --workload walking";
    let rows = run(&format!("match {workloads} --matches 1 --seconds 0.5 --json"));
    let workloads: Vec<_> = rows.iter().map(|row| &row["workload"]).collect();
    assert_eq!(workloads, ["crossing", "crossing", "entries", "entries", "sleeping", "walking"]);
    assert!(rows[3]["entries"] == 10 && rows[3]["snapshot_bytes"].as_u64() > Some(0), "{}", rows[3]);
    assert!(rows[4]["zones"] == 10 && rows[4]["idle_writes"] == 0, "{}", rows[4]);
    assert!(rows[5]["visible"].as_u64() > Some(0), "{}", rows[5]);
}

#[test]
fn scale_serves_sessions_without_sockets() {
    let rows = run("scale --sessions 500 --seconds 0.05 --json");
    assert_eq!(rows.iter().map(|row| &row["workload"]).collect::<Vec<_>>(), ["50", "500"]);
    assert!(
        rows.iter().all(|row| row["errors"] == 0 && row["login_cpu_us"].as_f64() > Some(0.0)),
        "{rows:?}"
    );
}

/// The workload itself checks the index or the migrated records, and that no acknowledged write is lost.
fn disturb_table_job(workload: &str) -> Value {
    let mut rows = run(&format!("query --workload {workload} --count 3000 --json"));
    assert!(rows.len() == 1 && rows[0]["writes"].as_u64() > Some(0), "{rows:?}");
    rows.remove(0)
}

#[test]
fn index_build_resumes_after_kills() {
    assert_eq!(disturb_table_job("index-kill")["killed_at"].as_array().map(Vec::len), Some(2));
}

#[test]
fn migration_changes_each_record_once_despite_kills() {
    assert_eq!(disturb_table_job("migration-kill")["killed_at"].as_array().map(Vec::len), Some(2));
}

#[test]
fn rolling_upgrade_adds_an_index_under_load() {
    assert_eq!(disturb_table_job("index-rollout")["errors"], 0);
}

/// The workload itself checks that each audit counts every entry, and that the later ones are incremental.
#[test]
fn reaudit_compares_incremental_audits_with_a_full_one() {
    let rows = run("kit --workload reaudit --count 200 --json");
    assert_eq!(rows.iter().map(|row| &row["subject"]).collect::<Vec<_>>(), ["full audit", "linkstead"]);
}

#[test]
fn nakama_workloads_get_right_replies_from_cards() {
    let rows = run("nakama --players 100 --seconds 0.1 --json");
    assert_eq!(rows.len(), 24);

    for (rows, subject) in rows.chunks(12).zip(["serve", "linkstead"]) {
        assert!(rows.iter().all(|row| row["subject"] == subject), "{rows:?}");
        assert!(rows[0]["statements"].is_f64() && rows[0]["memory_mib"].as_f64() > Some(0.0), "{}", rows[0]);
        assert!(rows[1]["alone"]["loads"].as_f64() > Some(0.0), "{}", rows[1]);
        for row in &rows[1..] {
            assert!(row["server_us"].as_f64() > Some(0.0) && row["wake_ups"].as_f64() > Some(0.0), "{row}");
        }
    }
}

/// The workload itself waits until each message has reached the other three players.
#[test]
fn nakama_relay_delivers_every_message() {
    let rows = run("nakama --workload relay --form serve --players 400 --seconds 0.1 --json");
    assert_eq!(rows[1]["workload"], "relay");
    assert!(rows[1]["server_us"].as_f64() > Some(0.0), "{}", rows[1]);
}

#[test]
fn nakama_script_gets_right_replies_from_cards() {
    let rows = run("nakama --workload script --form serve --players 100 --seconds 0.1 --json");
    assert_eq!(rows[1]["workload"], "script");
}

/// The players themselves validate each state. Colyseus is left out, because npm must install it.
#[test]
fn colyseus_room_delivers_every_state() {
    let products =
        "--workload every-tick --workload bounded-loss-slow --workload script-shots --workload floor";
    let rows = run(&format!("colyseus {products} --matches 1 --seconds 2 --json"));
    let subjects: Vec<_> = rows.iter().map(|row| &row["subject"]).collect();
    assert_eq!(subjects, ["every-tick", "bounded-loss-slow", "script-shots", "floor"]);
    assert!(rows.iter().all(|row| row["cpu_us"].as_f64() > Some(0.0)), "{rows:?}");
    assert!(rows[0]["commits_per_s"].as_f64() > Some(0.0), "{}", rows[0]);
}

/// The workloads themselves audit the accounts, and wait for replies from each new version of the code.
#[test]
fn script_publications_fail_no_request() {
    let workloads = "--workload transfer --workload publication --workload memory";
    let rows = run(&format!("script {workloads} --accounts 1000 --publications 2 --seconds 0.1 --json"));
    let workloads: Vec<_> = rows.iter().map(|row| &row["workload"]).collect();
    assert_eq!(workloads, ["transfer", "transfer", "publication", "memory"]);
    assert!(rows.iter().all(|row| row["errors"] == 0), "{rows:?}");
}

/// The workloads themselves fail on a rejected move or payout, and on a wrong reply.
#[test]
fn script_moves_and_payouts_have_their_baselines() {
    let rows = run("script --workload move --workload payout --workload calls --seconds 0.1 --json");
    let subjects: Vec<_> = rows.iter().map(|row| &row["subject"]).collect();
    assert_eq!(
        subjects,
        ["linkstead", "packages", "rust", "linkstead", "text", "bytes", "returns", "throws"]
    );
}

/// The workloads themselves check the counters and audit the ledger.
#[test]
fn quests_and_draws_have_their_baselines() {
    let rows = run("kit --workload quests --workload draws --count 100 --seconds 0.2 --json");
    let subjects: Vec<_> = rows.iter().map(|row| &row["subject"]).collect();
    assert_eq!(subjects, ["the action alone", "linkstead", "linkstead", "transfers", "linkstead"]);
}
