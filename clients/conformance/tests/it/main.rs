//! The Rust client's conformance, its quick start, and the suite's ability to fail.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod features;
mod guest;
mod quic;
mod quick_start;

use std::process::Command;

use linkstead::testing::{self, Cluster};

const DRIVER: &str = env!("CARGO_BIN_EXE_conformance-driver");

/// Returns whether the suite passed, and its output.
fn suite(args: &[&str]) -> (bool, String) {
    let output = Command::new(env!("CARGO_BIN_EXE_conformance")).args(args).output().unwrap();
    (output.status.success(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

#[test]
fn rust_client_conforms_over_tcp() {
    let (passed, output) = suite(&["--row", "Rust", "--", DRIVER]);
    assert!(passed, "{output}");
}

#[test]
fn rust_client_conforms_over_quic() {
    let (passed, output) = suite(&["--transport", "quic", "--row", "Rust", "--", DRIVER]);
    assert!(passed, "{output}");
}

/// Only the framing depends on the transport.
#[test]
fn rust_client_reads_frames_over_tls() {
    let (passed, output) = suite(&["--transport", "tls", "--only", "frames::", "--", DRIVER]);
    assert!(passed, "{output}");
}

/// `sed` edits the events of a correct driver into those of a faulty SDK.
#[test]
fn faulty_sdks_fail_the_suite() {
    for (scenario, edit, complaint) in [
        ("requests::deadline", "/^error/p", "completed twice"),
        ("requests::busy_retry_time", "s/4321/200/", "expected the error"),
        ("sessions::resume", "/^push/p", "expected `push"),
        ("frames::oversized", "s/protocol/lost/", "expected `closed protocol"),
        ("requests::pushes", "/^connected/q", "the driver"),
        ("matches::state_deltas", "/^state/s/ 3:[^ ]*//", "never had the state"),
        ("prediction::replay", "/^reply/s/ 7$/ 20/", "expected the predicted `7`"),
        ("data::pages", "s/:-1,0 /:-1 /", "expected the rows"),
        ("views::resume", "/^value/p", "expected `value"),
        ("codec::numbers", "s/9007199254740993/9007199254740992/", "expected the fields"),
        ("codec::random", "/^reply/s/$/0801/", "seed 0"),
    ] {
        // Process substitution makes the driver the suite's own child, which it kills after a failure.
        let script = r#"exec "$0" > >(exec sed -u "$1")"#;
        let (passed, output) = suite(&["--only", scenario, "--", "bash", "-c", script, DRIVER, edit]);
        assert!(!passed && output.contains(complaint), "{scenario} with {edit}: {output}");
    }
}

#[tokio::test]
async fn quick_start_receives_its_own_line() -> testing::Result {
    assert_in_guide(include_str!("quick_start.rs"));
    let cluster = Cluster::start(tavern::provider).await?;
    let received = quick_start::chat(&cluster.options("ann").addrs.join(",")).await.unwrap();
    assert_eq!(received, "ann: hello");
    cluster.stop().await
}

#[tokio::test]
async fn quick_start_returns_to_its_guest() -> testing::Result {
    assert_in_guide(include_str!("guest.rs"));
    let cluster = Cluster::builder(cards::provider).set("linkd.auth", "module").start().await?;
    let directory = tempfile::tempdir()?;
    let file = directory.path().join("login.txt").display().to_string();
    let first = guest::log_in(&cluster.addrs(), &file).await?;
    let second = guest::log_in(&cluster.addrs(), &file).await?;
    assert_eq!(first.account(), second.account());
    assert!(first.is_new_account() && !second.is_new_account());
    Ok(())
}

fn assert_in_guide(file: &str) {
    let (_, code) = file.split_once("\n\n").unwrap();
    let page = include_str!("../../../../docs/guides/rust-client.md");
    assert!(page.contains(code), "docs/guides/rust-client.md lacks this code:\n{code}");
}
