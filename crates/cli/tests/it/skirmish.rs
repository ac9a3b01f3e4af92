//! `skirmish dev`: its bots play and check their rewards, and its page is served.

use serde_json::Value;

use crate::dev_cluster::get;
use crate::process::{Process, addr_after, example_dev, output_of};

/// A single bot finds no opponent in the queue and plays against computers.
#[test]
fn bots_get_a_match_alone_or_together() {
    for bots in ["1", "12"] {
        let (code, out, err) =
            output_of(example_dev("skirmish", &["--bots", bots, "--seconds", "7", "--json"]));
        assert_eq!(code, 0, "{out}{err}");
        let summary: Value = serde_json::from_str(&out).unwrap();
        assert!(summary["steps"]["Match.join"]["count"].as_u64() >= bots.parse().ok(), "{out}");
    }
}

#[tokio::test]
async fn page_is_the_skirmishs_own() {
    let mut dev = Process::spawn(example_dev("skirmish", &[]));
    let page = addr_after(&dev.wait_for("game-1"), " http ");
    for file in skirmish::web::FILES {
        let (head, body) = get(&page, &format!("/{}", file.path)).await;
        assert!(head.contains(file.content_type) && body == file.text, "{}: {head}", file.path);
    }
    assert!(get(&page, "/tavern.js").await.0.starts_with("http/1.1 404"));
}
