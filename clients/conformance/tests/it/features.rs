//! The table of SDKs in the clients guide.

use conformance::Transport;
use conformance::features::{GUIDE, rows};

/// The files that run the suite, each with `--row`.
const RUNNERS: [(&str, &str); 5] = [
    ("C and C++", "../c/test.sh"),
    ("C#", "../csharp/test.sh"),
    ("TypeScript", "../js/browser/package.test.js"),
    ("Lua", "../lua/test.sh"),
    ("Rust", "tests/it/main.rs"),
];

fn guide() -> String {
    std::fs::read_to_string(GUIDE).unwrap()
}

#[test]
fn every_row_is_checked_by_a_run() {
    let listed: Vec<_> = rows(&guide()).unwrap().into_iter().map(|row| row.sdk).collect();
    assert_eq!(listed, RUNNERS.map(|(sdk, _)| sdk));
    for (sdk, path) in RUNNERS {
        let words = std::fs::read_to_string(path).unwrap().replace(['"', ','], "");
        assert!(words.contains(&format!("--row {sdk} ")), "{path} does not check the row of {sdk}");
    }
}

#[test]
fn a_row_must_agree_with_the_results() {
    let check = |guide: &str, transport, passed| rows(guide)?[0].check(transport, &[("data::pages", passed)]);
    let complaint = |outcome: anyhow::Result<()>| outcome.unwrap_err().to_string();
    let claiming = guide();
    let denying = claiming.replace("| yes ", "| no ");
    check(&claiming, Transport::Tls, true).unwrap();
    check(&denying, Transport::Tls, false).unwrap();
    assert!(complaint(check(&claiming, Transport::Tls, false)).contains("claims data bundles"));
    assert!(complaint(check(&denying, Transport::Tls, true)).contains("has data bundles"));
    assert!(complaint(check(&claiming, Transport::Ws, true)).contains("does not list WebSocket"));
    let extended = claiming.replacen("| prediction |", "| voice chat |", 1);
    assert!(complaint(check(&extended, Transport::Tls, true)).contains("`voice chat`"));
}
