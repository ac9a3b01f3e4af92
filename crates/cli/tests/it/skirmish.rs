//! `skirmish dev`: its bots play and check their rewards, and its page is served.

use serde_json::Value;

use crate::dev_cluster::get;
use crate::process::{Process, addr_after, example, example_dev, free_addr, output, output_of};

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

#[test]
fn serve_passes_inputs_without_the_connection() {
    let dir = tempfile::tempdir().unwrap();
    let folder = dir.path().to_str().unwrap();
    assert_eq!(output(&["ticket", "keygen", "--kid", "1", "--dir", folder]).0, 0);

    let ops = free_addr();
    let mut serve =
        example("skirmish", &["serve", &format!("--set=node.ops={ops}"), "--set=linkd.auth=ticket"]);
    for key in ["linkd.listen", "linkd.ws_listen", "control.http.listen", "provider.http.listen"] {
        serve.arg(format!("--set={key}=127.0.0.1:0"));
    }
    serve
        .args(["--set=linkd.ticket.keys=['ticket-1.pub']", "--set=provider.overload.threshold=20s"])
        .current_dir(&dir);
    let mut serve = Process::spawn_with_log(serve);
    let clients = addr_after(&serve.wait_for("clients on "), "clients on ");
    serve.wait_for("skirmish-1 ready");

    let key = format!("--ticket-key={folder}/ticket-1.key");
    let (code, out, err) =
        output_of(example("skirmish", &["bots", &key, "--addrs", &clients, "--bots=12", "--seconds=3"]));
    assert_eq!(code, 0, "{out}{err}");
    let status: Value = serde_json::from_str(&output(&["status", "--json", "--ops", &ops]).1).unwrap();
    assert!(status["serve-linkd"]["totals"]["shortcuts"].as_u64() > Some(0), "{status}");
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
