//! `check-config --production` with the kit's settings.

use std::process::Command;

/// Returns the exit code and the standard error.
fn check(settings: &[&str]) -> (Option<i32>, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cards"));
    command.args([
        "check-config",
        "--production",
        "--allow=node",
        "--allow=sysctl",
        "--set=node.insecure=true",
    ]);
    command.args(settings.iter().map(|setting| format!("--set={setting}")));

    let output = command.output().expect("the program is built");
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn settings_for_development_are_findings() {
    let dir = tempfile::tempdir().unwrap();
    let data_dir = format!("provider.records.data_dir={}", dir.path().display());
    let with = |setting| check(&["provider.records.backend=redb", &data_dir, setting]);

    assert_eq!(with("game.kit.purchases.testers=ann").0, Some(0));
    for setting in [
        "game.data.publish_at_start=true",
        "game.kit.purchases.sandbox=true",
        "game.kit.purchases.sandbox_versions=[\"1.4.2\"]",
    ] {
        let (code, text) = with(setting);
        let (key, _) = setting.split_once('=').unwrap();
        assert!(code == Some(2) && text.contains(&format!("{key}: ")), "{text}");
    }
}
