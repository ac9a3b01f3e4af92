//! The choice of the provider that serves a command.

use clap::Parser;
use game_program::ops::{Credentials, find_providers};

use super::{Cluster, MODULE, Release};
use crate::process::output;

fn cluster_whose_first_provider_lacks_its_records() -> Cluster {
    let cluster = Cluster::of_providers(Release::default());
    cluster.state.lock().node("game-1").lacks_records = true;
    cluster
}

/// Each command makes one attempt. If no provider has its records, it reports a provider's error.
#[test]
fn changes_go_to_a_provider_with_its_records() {
    for command in [["zone", "open", "town"], ["match", "handover", "7"]] {
        let cluster = cluster_whose_first_provider_lacks_its_records();
        let args = [&command[..], &["--json", "--ops", &cluster.ops]].concat();
        let (code, out, err) = output(&args);
        assert!(code == 0 && out.contains(r#""served_by":"game-2""#), "{command:?}: {code}: {out}{err}");

        cluster.state.lock().node("game-2").lacks_records = true;
        let (code, _, err) = output(&args);
        assert!(code == 1 && err.contains("has failed"), "{command:?}: {code}: {err}");
    }
}

#[test]
fn commands_reach_providers_of_the_last_release() {
    let cluster = Cluster::of_last_release(Release::default());
    for command in [["zone", "open", "town"], ["match", "handover", "7"]] {
        let (code, out, err) = output(&[&command[..], &["--json", "--ops", &cluster.ops]].concat());
        assert!(code == 0 && out.contains(r#""served_by":"game-1""#), "{command:?}: {code}: {out}{err}");
    }

    let (code, _, err) = output(&["function", "list", "--ops", &cluster.ops]);
    assert!(code == 3 && err.contains("upgrade it"), "{code}: {err}");
}

/// A game's commands `data` and `match export` use this order.
#[test]
fn provider_with_its_records_is_found_first() {
    #[derive(Parser)]
    struct Options {
        #[command(flatten)]
        credentials: Credentials,
    }

    let cluster = cluster_whose_first_provider_lacks_its_records();
    let Options { credentials } = Options::parse_from(["game"]);
    let found = cluster.runtime.block_on(async {
        let nodes = credentials.connect(&cluster.ops).await.unwrap().topology().await.unwrap();
        find_providers(&credentials, &nodes, MODULE).await
    });
    assert_eq!(found, ["game-2", "game-1"].map(|name| cluster.state.lock().node(name).ops.clone()));
}
