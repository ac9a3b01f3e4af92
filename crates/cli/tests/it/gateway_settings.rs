//! The `[linkd]` keys and files, as `check-config` and `print-config` see them.

use crate::process::output;

fn run(command: &[&str], settings: &[&str]) -> (i32, String, String) {
    let settings = ["node.insecure=true"].iter().chain(settings).flat_map(|setting| ["--set", *setting]);
    output(&command.iter().copied().chain(settings).collect::<Vec<_>>())
}

#[test]
fn check_config_reads_the_key_files() {
    let jwt = |setting| vec!["linkd.auth=jwt", "linkd.jwt.audience=isles", setting];
    let cases = [
        (vec!["linkd.auth=ticket"], "linkd.ticket.keys: "),
        (vec!["linkd.auth=ticket", "linkd.ticket.keys=[\"absent\"]"], "linkd.ticket.keys: absent"),
        (jwt("linkd.jwt.keys=[{file=\"absent\"}]"), "linkd.jwt.keys: absent"),
        (jwt("linkd.jwt.jwks_file=absent"), "linkd.jwt.jwks_file: absent"),
        (jwt("linkd.jwt.jwks_url=absent"), "linkd.jwt.jwks_url: "),
        (vec!["linkd.websocket.trusted_proxies=[\"nginx\"]"], "is not a network"),
    ];
    for (settings, expected) in cases {
        for command in [&["check-config"][..], &["linkd"]] {
            let (code, _, err) = run(command, &settings);
            assert!(code == 2 && err.contains(expected), "{command:?} {settings:?}: {code} {err}");
        }
    }
    assert_eq!(run(&["check-config"], &jwt("linkd.jwt.jwks_url=http://127.0.0.1:1/keys")).0, 0);
}

#[test]
fn gateway_must_name_its_kind_of_login() {
    let (code, _, err) = run(&["check-config", "--role=linkd"], &[]);
    assert!(code == 2 && err.contains("linkd.auth: it is not set"), "{code} {err}");

    assert_eq!(run(&["check-config", "--role=linkd"], &["linkd.auth=open"]).0, 0);
    // Other roles share the file.
    assert_eq!(run(&["check-config", "--role=global-cache"], &[]).0, 0);
}

#[test]
fn check_config_warns_of_an_unmatchable_origin() {
    let (code, _, err) = run(&["check-config"], &["linkd.websocket.origins=[\"https://a.example/\"]"]);
    assert!(code == 0 && err.contains("warning: ") && err.contains("trailing slash"), "{code} {err}");
}

#[test]
fn print_config_includes_the_extra_keys() {
    let (code, out, _) = run(&["print-config"], &["linkd.websocket.trusted_proxies=[\"10.0.0.0/8\"]"]);
    let table = out.split("\n\n").find(|table| table.starts_with("[linkd.websocket]")).unwrap();
    assert!(
        code == 0 && table.contains("trusted_proxies = [\"10.0.0.0/8\"]") && table.contains("origins"),
        "{out}"
    );
}

#[test]
fn commands_read_a_group_readable_key_with_a_mark() {
    let dir = tempfile::tempdir().unwrap();
    let (at, ticket_key) = (dir.path().to_str().unwrap(), dir.path().join("ticket-1.key"));
    assert_eq!(output(&["cert", "init", "--dir", at]).0, 0);
    assert_eq!(output(&["ticket", "keygen", "--kid", "1", "--dir", at]).0, 0);
    for path in ["ca.pem", "ca.key", "ticket-1.key"].map(|name| dir.path().join(name)) {
        let text = std::fs::read_to_string(&path).unwrap().replace('\n', "\r\n");
        std::fs::write(&path, format!("\u{feff}{text}")).unwrap();
        std::fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o440)).unwrap();
    }
    let ticket = ["ticket", "issue", "--key", ticket_key.to_str().unwrap(), "--account", "ann"];
    for command in [&["cert", "issue", "--dir", at, "--role", "linkd", "--node", "linkd-1"][..], &ticket] {
        let (code, _, err) = output(command);
        assert_eq!(code, 0, "{err}");
    }
}
