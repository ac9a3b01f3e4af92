//! Runs a benchmark at its smallest size, and checks its rows but not its speed.

use std::process::Command;

use serde_json::Value;

#[test]
fn match_reports_ticks_deltas_and_an_audit() {
    let arguments =
        "match --workload capacity --workload deltas --backend redb --matches 1 --seconds 1 --json";
    let output =
        Command::new(env!("CARGO_BIN_EXE_linkstead-bench")).args(arguments.split(' ')).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let rows = serde_json::Deserializer::from_slice(&output.stdout).into_iter::<Value>();
    let rows: Vec<_> = rows.map(Result::unwrap).filter(|row| row["kind"].is_null()).collect();
    let subjects: Vec<_> = rows.iter().map(|row| &row["subject"]).collect();
    assert_eq!(subjects, ["every_tick", "results_only", "every_tick"]);
    for row in &rows {
        assert!(row["lost"] == 0 && row["audit"]["acknowledged_inputs"].as_u64() >= Some(50), "{row}");
    }
    assert!(rows[0]["tick_p99_us"].is_u64(), "{}", rows[0]);
    assert!(rows[2]["delta_ratio"].as_f64().is_some_and(|ratio| ratio > 0.0 && ratio < 1.0), "{}", rows[2]);
}
