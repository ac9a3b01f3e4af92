//! Two clusters, of which one takes over an address or the database of the other.

use std::path::Path;

use servers::{Kind, Server};

use super::deployment::{Deployment, Node};
use crate::dev_cluster::dev::{DEV, game};
use crate::process::{Process, free_addr, output};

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

/// The owner's service manager and global cache restart meanwhile, and lose their state.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn namesake_cluster_gets_a_database_only_by_adoption() {
    let server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("bazaar").unwrap();
    let production = Deployment::new();
    let first_services = [production.service_manager(), production.global_cache(&[])];
    let _linkd = production.linkd();
    let mut provider = production.provider(1, &url).ready();
    assert!(production.open("ann").await);

    drop(first_services);
    let _services = [production.service_manager(), production.global_cache(&[])];
    let staging = Deployment::new();
    let _staging_services = [staging.service_manager(), staging.global_cache(&[]), staging.linkd()];
    let assert_refused = |cause| {
        let mut refused = staging.provider(1, &url);
        refused.process.wait_for(cause);
        assert_eq!(refused.process.end().code(), Some(2));
    };
    assert_refused("is running on this database");
    assert_eq!(output(&["store", "adopt", &url]).0, 2);
    production.provider(2, &url).ready().stop();

    provider.stop();
    assert_refused("linkstead store adopt");
    assert_eq!(output(&["store", "adopt", &url]).0, 0);
    let _adopter = staging.provider(1, &url).ready();
    assert!(!staging.open("ann").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dev_refuses_the_storage_of_a_cluster() {
    let server = Server::start(Kind::Postgres).unwrap();
    let url = server.create("bazaar").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let production = Deployment::new();
    let _services = [production.service_manager(), production.global_cache(&[]), production.linkd()];
    production.provider(1, &url).ready().stop();

    let other = Deployment::new();
    let _other_services = [other.service_manager(), other.global_cache(&[]), other.linkd()];
    let files = dir.path().join("data");
    provider(&other, &files).stop();

    let dev =
        |flags: &[&str]| Process::spawn_with_log(game("bazaar", dir.path(), &[&DEV[..], flags].concat()));
    let in_database =
        ["--set=provider.records.backend=postgres", &format!("--set=provider.records.url={url}")];
    for (flags, place) in [(&in_database[..], url.as_str()), (&["--data-dir=data"], files.to_str().unwrap())]
    {
        let mut refused = dev(flags);
        refused.wait_for("production has used");
        assert_eq!(refused.end().code(), Some(2));

        assert_eq!(output(&["store", "adopt", "--dev", place]).0, 0);
        dev(flags).wait_for("the cluster is up");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn dev_exits_when_a_cluster_takes_its_database() {
    let server = Server::start(Kind::Mariadb).unwrap();
    let url = server.create("bazaar").unwrap();
    let dir = tempfile::tempdir().unwrap();
    let flags = ["--set=provider.records.backend=mysql", &format!("--set=provider.records.url={url}")];
    let mut dev = Process::spawn_with_log(game("bazaar", dir.path(), &[&DEV[..], &flags[..]].concat()));
    dev.wait_for("the cluster is up");

    let production = Deployment::new();
    let _services = [production.service_manager(), production.global_cache(&[]), production.linkd()];
    let _provider = production.provider(1, &url).ready();

    dev.wait_for("production has used");
    assert_eq!(dev.end().code(), Some(2));
    assert!(production.open("ann").await);
}
