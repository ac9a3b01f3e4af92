//! The Rust client's conformance, its quick start, and the suite's ability to fail.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

mod cursor;
mod features;
mod guest;
mod quic;
mod quick_start;

use std::process::Command;

use client::arena::{MatchClient, PacketEvent};
use conformance::game::{self, Probe, WITH_PACKETS};
use conformance::messages::{Amount, Note};
use conformance::tally::Voice;
use linkstead::arena::Match;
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
        ("packets::lost_delivery", "s/^gap -/gap 1/", "expected `gap -`"),
        ("packets::order", "/^packet 1 7 /p", "expected `packet 1 8"),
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

#[tokio::test]
async fn cursor_example_reaches_another_player() -> testing::Result {
    assert_in_guide(include_str!("cursor.rs"));
    let cluster = Cluster::start(game::provider).await?;
    let ann = cluster.player("ann").await?;
    let peer = cluster.player("peer-1").await?;
    ann.request(Probe::START, Note::new("match", WITH_PACKETS)).await?;
    let sender = MatchClient::join_current(&ann, Voice::MODULE).await.unwrap();
    let receiver = MatchClient::join_current(&peer, Voice::MODULE).await.unwrap();
    receiver.next_state().await.unwrap();

    let (shared, event) = tokio::join!(cursor::share_cursor(&sender, vec![3, 4]), async {
        let event = receiver.next_packet().await;
        drop(receiver.input::<Amount>(&Amount { value: 0 }));
        event
    });
    shared.unwrap();
    assert!(matches!(event, Some(PacketEvent::Packet(packet)) if packet.data == [3, 4][..]));
    cluster.stop().await
}

fn assert_in_guide(file: &str) {
    let (_, code) = file.split_once("\n\n").unwrap();
    let page = include_str!("../../../../docs/guides/rust-client.md");
    assert!(page.contains(code), "docs/guides/rust-client.md lacks this code:\n{code}");
}
