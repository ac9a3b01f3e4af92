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
