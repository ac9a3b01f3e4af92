//! Two clusters, of which one takes over an address or the database of the other.

use std::path::Path;

use servers::{Kind, Server};

use super::deployment::{Deployment, Node};
use crate::process::free_addr;

fn provider(cluster: &Deployment, dir: &Path) -> Node {
    let data_dir = format!("provider.records.data_dir={}", dir.display());
    let settings =
        ["provider.records.backend=redb", &data_dir, "provider.records.global_cache=service_manager"];
    cluster.provider_with(1, &settings).ready()
}

/// The foreign provider dials first. Its session would lock out every provider with another storage.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn foreign_provider_gets_no_session() {
    let dir = tempfile::tempdir().unwrap();
    let listen = format!("global_cache.listen={}", free_addr());
    let foreign = Deployment::new();
    let foreign_services = [foreign.service_manager(), foreign.linkd()];
    let foreign_cache = foreign.global_cache(&[&listen]);
    let mut intruder = provider(&foreign, &dir.path().join("foreign"));

    // The provider keeps the list that it has.
    foreign_services[0].process.signal("STOP");
    drop(foreign_cache);
    let own = Deployment::new();
    let _services = [own.service_manager(), own.global_cache(&[&listen]), own.linkd()];
    intruder.process.wait_for("does not list this global cache");

    let _provider = provider(&own, &dir.path().join("own"));
    assert!(own.open("ann").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_cluster_on_the_same_database_exits() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let production = Deployment::new();
    let _services = [production.service_manager(), production.global_cache(&[]), production.linkd()];
    let _provider = production.provider(1, &url).ready();

    let staging = Deployment::new();
    let name = "node.cluster=staging";
    let _staging_services = [staging.service_manager_with(&[name]), staging.global_cache(&[name])];
    let url = format!("provider.records.url={url}");
    let settings =
        [name, "provider.records.backend=postgres", &url, "provider.records.global_cache=service_manager"];
    let mut refused = staging.provider_with(1, &settings);
    refused.process.wait_for("another node.cluster");
    assert_eq!(refused.process.end().code(), Some(2));
    assert!(production.open("ann").await);
}
