//! The exit code and the last message of a provider whose stop cannot save everything.

use bazaar::Bank;
use bazaar::messages::{Enter, Open};
use client::Client;
use servers::proxy::{Proxy, Way};
use servers::{Kind, Poll, Server};

use super::deployment::{Deployment, Node};
use crate::process::output;

/// Starts a provider whose database the test can cut off, and logs a player in.
async fn start(server: &Server, cluster: &Deployment) -> (Proxy, Node, Client) {
    server.create("bazaar").unwrap();
    let proxy = Proxy::start(server.port).unwrap();
    let provider = cluster.provider(1, &server.url_at(proxy.port, "bazaar")).ready();
    let client = cluster.login("ann").await;
    client.request(Bank::ENTER, Enter {}).await.unwrap();
    // This commit is durable, and so are all before it.
    client.request(Bank::OPEN, Open {}).await.unwrap();
    (proxy, provider, client)
}

/// Returns the exit code and the whole output.
fn stop(mut provider: Node) -> (Option<i32>, String) {
    provider.process.signal("TERM");
    (provider.process.end().code(), provider.process.seen.join("\n"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unwritten_commits_exit_with_74() {
    let server = Server::start(Kind::Postgres).unwrap();
    let cluster = Deployment::new();
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let (proxy, provider, client) = start(&server, &cluster).await;

    proxy.set(Way::Broken);
    client.request(Bank::ENTER, Enter {}).await.unwrap();

    let (code, log) = stop(provider);
    assert_eq!(code, Some(74), "{log}");
    // The provider's own work after its start may add further commits.
    let count = log.split("commits that the storage has not confirmed (commits: ").nth(1);
    assert!(count.is_some_and(|count| !count.starts_with('0')), "{log}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn remaining_commit_log_exits_with_75() {
    let server = Server::start(Kind::Postgres).unwrap();
    let game_environment = &[("LINKSTEAD_PROVIDER__RECORDS__WRITE_BACK", r#"["visits"]"#)];
    let cluster = Deployment { game_environment, ..Deployment::new() };
    let _services = [cluster.service_manager(), cluster.global_cache(&[]), cluster.linkd()];
    let (proxy, provider, _client) = start(&server, &cluster).await;

    // Only a cut before the next write-back leaves the entry in the log.
    let cut_with_a_log = async || {
        proxy.set(Way::Open);
        let set = ["record", "set", "visits", "ann", r#"{"count":77}"#, "--reason", "test"];
        let is_durable = output(&[&set[..], &["--ops", &provider.ops]].concat()).0 == 0;
        proxy.set(Way::Broken);
        is_durable && provider.status().await["records"]["commit_log"]["changes"] != 0
    };
    Poll::every_ms(50).until("the write is only in the log", cut_with_a_log).await;

    let (code, log) = stop(provider);
    assert_eq!(code, Some(75), "{log}");
    assert!(log.contains("nothing is lost") && !log.contains("are lost"), "{log}");

    let next = cluster.provider(1, &server.url("bazaar")).ready();
    let (_, record, error) = output(&["record", "get", "visits", "ann", "--ops", &next.ops]);
    assert!(record.contains("77"), "{record}{error}");
}

/// Without the stop's own work, the commit would stay in the log.
#[test]
fn stop_during_the_start_writes_its_commits() {
    let server = Server::start(Kind::Postgres).unwrap();
    let game_environment = &[("ENDLESS_START", "1")];
    let cluster = Deployment { game: "game_turns", game_environment, ..Deployment::new() };
    let _services = [cluster.service_manager(), cluster.global_cache(&[])];
    let mut provider = cluster.provider(1, &server.create("game").unwrap());
    provider.process.wait_for("the start has committed");

    let (code, log) = stop(provider);
    assert_eq!(code, Some(0), "{log}");
    let entries =
        format!("select count(*) from linkstead_record where tbl = {}", tables::commit_log::TABLE.0);
    assert_eq!(server.sql("game", &entries).unwrap().trim(), "0");
}
