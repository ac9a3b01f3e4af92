//! Inputs that are not in the table, with the test that covers each or the reason that none does.

/// ID, the file whose test names it (empty: none does), and why it is there.
pub const LIST: &[(&str, &str, &str)] = &[
    (
        "BI-011",
        "linkd/tests/it/bad_input/storms.rs",
        "connection churn: it counts file descriptors of the gateway's own process",
    ),
    ("BI-012", "linkd/src/acceptor.rs", "no file descriptor left: the system's answer is played"),
    (
        "BI-022",
        "crates/cli/tests/it/tickets.rs",
        "one ticket at two gateways at the same moment, again and again",
    ),
    ("BI-032", "", "numbers out of range: messages are the game's, and so are the ranges of their numbers"),
    (
        "BI-035",
        "linkd/tests/it/bad_input/readers.rs",
        "a client that never reads: it needs a game that sends to it",
    ),
    ("BI-036", "", "the same request id again: requests carry none until handlers are marked `once`"),
    ("BI-037", "", "as BI-036"),
    ("BI-038", "", "as BI-036"),
    ("BI-039", "", "sessions can't be resumed yet"),
    ("BI-040", "", "as BI-039"),
    (
        "BI-043",
        "crates/cli/tests/it/identity/matrix.rs",
        "old TLS: at every port, with every kind of certificate",
    ),
    ("BI-044", "crates/net/src/tls/tests.rs", "a TLS hello that trickles: time is paused there"),
    (
        "BI-049",
        "linkd/tests/it/bad_input/frames.rs",
        "data after a close: only a WebSocket can send a close and then more data",
    ),
    ("BI-051", "crates/cli/tests/it/identity/matrix.rs", "certificates: every port, every kind"),
    ("BI-052", "crates/cli/tests/it/identity/matrix.rs", "as BI-051"),
    (
        "BI-063",
        "linkd/tests/it/bad_input/readers.rs",
        "a provider that does not read: it needs a client that floods it",
    ),
    (
        "BI-074",
        "tests/tests/it/calls/raw_client.rs",
        "calls between providers: a node of the test's calls them",
    ),
    ("BI-075", "", "a hash is a u32: there is none that is no number or too large"),
    ("BI-076", "tests/tests/it/calls/storm.rs", "a thousand calls of all groups at once: by a provider"),
    ("BI-077", "tests/tests/it/calls/ends.rs", "a game that calls itself for ever"),
    (
        "BI-082",
        "global-cache/src/lock_manager/tests/leaving.rs",
        "an id in use: the service manager admits one instance per node, and the global cache \
             distinguishes instances",
    ),
    ("BI-116", "crates/cli/tests/it/data.rs", "data directories: tested with a service manager process"),
    ("BI-117", "crates/cli/tests/it/data.rs", "as BI-116"),
    ("BI-118", "crates/cli/tests/it/data.rs", "as BI-116"),
    ("BI-119", "crates/cli/tests/it/clock.rs", "a clock ten years back: processes under faketime"),
];

#[test]
fn listed_cases_are_covered_by_their_files() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    for (id, path, _) in LIST.iter().filter(|(_, path, _)| !path.is_empty()) {
        let text = std::fs::read_to_string(root.join(path)).unwrap_or_else(|error| panic!("{path}: {error}"));
        assert!(text.contains(id), "{path} does not name {id}");
    }
}
