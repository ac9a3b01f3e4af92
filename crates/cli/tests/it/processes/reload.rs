//! A provider reloads its overload thresholds on SIGHUP.

use std::process::Command;

use servers::cluster::Role;

use super::deployment::Deployment;
use super::world::game;

#[tokio::test]
async fn sighup_reloads_thresholds_and_a_bad_file_keeps_them() {
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("game.toml");
    let write = |settings: &str| std::fs::write(&file, format!("[provider.overload]\n{settings}")).unwrap();
    write("");
    let deployment = Deployment::new();
    let _nodes = (deployment.service_manager(), deployment.linkd());
    let mut command = Command::new(game("bazaar"));
    command.arg("--config").arg(&file).arg("--set=provider.records.backend=memory");
    let mut provider = deployment.spawn(deployment.layout().node(Role::Provider, "game-1"), command).ready();
    let mut reload = |settings: &str| {
        write(settings);
        provider.process.signal("HUP");
        provider.process.wait_for("provider.overload")
    };
    let good = "threshold = \"700ms\"\noverload = \"900ms\"\nrequest_age_max = \"3s\"";
    let reloaded = reload(good);
    for part in ["reloaded", "threshold=700ms", "overload=900ms", "request_age_max=3s", "changed=true"] {
        assert!(reloaded.contains(part), "{reloaded}");
    }
    let reversed = "threshold = \"9s\"\noverload = \"1s\"";
    for (bad, cause) in [(reversed, "must not be longer"), ("treshold = 1", "treshold"), ("[", "game.toml")] {
        let failed = reload(bad);
        assert!(failed.contains(cause) && failed.contains("keeping the old values"), "{failed}");
    }
    assert!(reload(good).contains("changed=false"));
    assert!(deployment.open("ann").await);
}
