//! `bench txn --backend postgres`: transactions that miss the cache, compared with a plain client that reads
//! the same rows from the same server.

use anyhow::Result;
use servers::{Kind, Server};

use super::cold_load::{RECORDS, Reader};
use super::load::Measured;
use super::process;
use super::report::{self, Row, Target};
use super::rounds::{self, ROUNDS};

/// Workloads and their numbers of readers. With one reader everything is pinned to one core, since cross-core
/// wake-ups would dominate. It comes last because the server stays pinned.
const WORKLOADS: [(&str, &str); 3] = [("cold-64", "64"), ("cold-1024", "1024"), ("cold-1", "1")];

/// Measures and prints; fails when something could not be measured.
pub fn run(seconds: f64, json: bool) -> Result<()> {
    let server = Server::start(Kind::Postgres)?;
    let url = server.create("bench")?;
    // Keep the server's background work out of both measurements.
    server.sql("postgres", "alter system set autovacuum = off")?;
    server.sql("postgres", "select pg_reload_conf()")?;
    load(&url, Reader::Fill, "1", 0.0, false)?;
    // Vacuum and checkpoint, so that the new rows are read as in steady state.
    server.sql("bench", "vacuum analyze linkstead_record")?;
    server.sql("bench", "checkpoint")?;
    for (workload, window) in WORKLOADS {
        let pinned = window == "1";
        if pinned {
            server.pin()?;
        }
        let (mut ours, mut plain) = (Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            ours.push(load(&url, Reader::Ours, window, seconds, pinned)?);
            plain.push(load(&url, Reader::Plain, window, seconds, pinned)?);
        }
        let (ours, plain) = (report::median(&ours), report::median(&plain));
        let limits =
            format!("{window} readers, 4 connections, any of {RECORDS} records, each for the first time");
        for (subject, measured) in [("records", ours), ("tokio-postgres", plain)] {
            report::row(&Row { bench: "txn", subject, workload, measured, pinned, limits: &limits }, json);
        }
        report::ratio("txn", workload, "tokio-postgres", &ours, &plain, json);
        let measured = ours.ops_per_s / plain.ops_per_s;
        let target = Target { figure: "ratio_ops", least: true, measured, target: 0.8 };
        report::target("txn", workload, &target, json);
    }
    Ok(())
}

/// One round: a load process of its own.
fn load(url: &str, reader: Reader, window: &str, seconds: f64, pinned: bool) -> Result<Measured> {
    let measure_ms = rounds::measure_ms(seconds).to_string();
    let args = ["bench-part", "cold-load", reader.as_str(), "--url", url, "--window", window];
    let args = [&args[..], &["--measure-ms", &measure_ms]].concat();
    process::measured(process::ourselves(&args, pinned)?, reader.as_str())
}
