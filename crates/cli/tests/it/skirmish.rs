//! `up --game skirmish`: its bots play and check their rewards, and its page is served.

use serde_json::Value;

use crate::process::{Process, addr_after, linkstead, output};
use crate::up::get;

const UP: [&str; 5] = ["up", "--game", "skirmish", "--base-port", "0"];

/// A single bot finds no opponent in the queue and plays against computers.
#[test]
fn bots_get_a_match_alone_or_together() {
    for bots in ["1", "12"] {
        let (code, out, err) = output(&[&UP[..], &["--bots", bots, "--seconds", "7", "--json"]].concat());
        assert_eq!(code, 0, "{out}{err}");
        let summary: Value = serde_json::from_str(&out).unwrap();
        assert!(summary["steps"]["Match.join"]["count"].as_u64() >= bots.parse().ok(), "{out}");
    }
}

#[tokio::test]
async fn page_is_the_skirmishs_own() {
    let mut up = Process::spawn(linkstead(&UP));
    let page = addr_after(&up.wait_for("page:"), "http://");
    for file in skirmish::web::FILES {
        let (head, body) = get(&page, &format!("/{}", file.path)).await;
        assert!(head.contains(file.content_type) && body == file.text, "{}: {head}", file.path);
    }
    assert!(get(&page, "/tavern.js").await.0.starts_with("http/1.1 404"));
}
