//! Commands that end by themselves.

use crate::process::output;

/// Holds: BI-114.
#[test]
fn help_and_version_work_and_mistakes_are_exit_code_2() {
    assert_eq!(output(&["--help"]).0, 0);
    let (code, out, _) = output(&["version", "--json"]);
    assert_eq!(code, 0);
    assert!(serde_json::from_str::<serde_json::Value>(&out).unwrap()["version"].is_string());
    for wrong in [&["up", "--bots"][..], &["up", "--linkds", "0"]] {
        let (code, _, err) = output(wrong);
        assert_eq!(code, 2, "{wrong:?}: {err}");
        assert!(!err.contains("panicked"), "{err}");
    }
}

#[test]
fn every_form_of_version_shows_the_commit() {
    for arguments in [&["--version"][..], &["version"], &["version", "--json"]] {
        let (_, out, _) = output(arguments);
        assert!(out.contains(env!("CARGO_PKG_VERSION")) && out.contains(node::telemetry::COMMIT), "{out}");
    }
}

#[test]
fn the_printed_configuration_is_one_that_can_be_read_again() {
    let (code, out, _) = output(&["print-config", "--set", "linkd.region=eu"]);
    assert_eq!(code, 0);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), &out).unwrap();
    let (code, again, err) = output(&["print-config", "--config", file.path().to_str().unwrap()]);
    assert_eq!((code, again), (0, out), "{err}");
}

#[test]
fn dated_defaults_yield_to_explicit_settings() {
    let (_, out, _) = output(&["print-config", "--set=node.defaults=2027-01", "--set=node.log.format=text"]);
    for part in [
        "# dated defaults 2027-01: node.log.format = \"json\" (overridden)\n",
        "# dated defaults 2027-01: linkd.login_queue.resumes_per_second = 1000\n",
        "\nresumes_per_second = 1000\n",
        "\ndefaults = \"2027-01\"\n",
    ] {
        assert!(out.contains(part), "{part} is not in {out}");
    }

    let (code, _, err) = output(&["print-config", "--set=node.defaults=2026-01"]);
    assert!(code == 2 && err.contains("node.defaults") && err.contains("2027-01"), "{err}");
}

#[test]
fn a_cluster_that_is_not_there_is_exit_code_3() {
    for command in [
        &["status"][..],
        &["topology"],
        &["kick", "ann"],
        &["drain", "game-1"],
        &["lookup", "ann"],
        &["match", "list"],
        &["stop", "linkd-1"],
        &["stop", "--all"],
    ] {
        let (code, _, err) = output(&[command, &["--ops", "127.0.0.1:1"]].concat());
        assert_eq!(code, 3, "{err}");
        assert!(err.contains("127.0.0.1:1"), "{err}");
    }
}

#[test]
fn linkd_config_aliases_equal_the_original_keys() {
    let print = |set: &str| {
        let (code, out, err) = output(&["print-config", "--set", set]);
        assert_eq!(code, 0, "{set}: {err}");
        out
    };
    for (alias, original) in [
        ("linkd.pending_handshakes_max=7", "linkd.strangers_max=7"),
        ("linkd.pending_handshakes_per_address_max=7", "linkd.strangers_per_address_max=7"),
        ("linkd.tls.reload_interval=7s", "linkd.tls.look=7s"),
        ("linkd.ticket.replay=service_manager", "linkd.ticket.replay=directory"),
    ] {
        assert_eq!(print(alias), print(original), "{alias}");
    }
}
