//! Only `net` opens sockets, so that limits, TLS and the simulated network are implemented in one place.

use crate::complaint::{Complaint, lines};
use crate::rust::Rust;
use crate::tree::{check_each, sample};

/// `tests/` plays hostile clients, and the conformance suite a faulty server; the benches dial baselines.
/// A socket to a child process or an exit watcher is no network connection, and neither are turmoil's sockets.
const EXEMPT: &[&str] = &[
    "crates/net/",
    "tests/",
    "clients/conformance/",
    "bench/",
    "crates/platform/src/process.rs",
    "crates/program/src/exit_watcher.rs",
    "crates/dev/src/simulation/machine.rs",
];

const SOCKETS: &[&str] =
    &["TcpListener", "TcpStream", "UdpSocket", "TcpSocket", "UnixListener", "UnixStream"];
const OPENERS: &[&str] = &["bind", "connect", "connect_timeout", "from_std", "new_v4", "new_v6", "pair"];

/// Shortcuts of tonic that bind or dial by themselves.
const SHORTCUTS: &[&str] = &[". connect ( )", ". connect_lazy ( )", ". serve (", ". serve_with_shutdown ("];

fn rule(file: &Rust) -> Vec<Complaint> {
    if EXEMPT.iter().any(|path| file.path.starts_with(path)) {
        return Vec::new();
    }
    let mut out = Vec::new();
    let mut complain = |line: usize, said: String| {
        let todo = "take the stream or listener from `net`";
        out.push(Complaint::new(&file.path, line, format!("{said} opens a socket outside `net`"), todo));
    };
    for socket in SOCKETS {
        for opener in OPENERS {
            for line in file.find_in_production(&format!("{socket} :: {opener}")) {
                complain(line, format!("`{socket}::{opener}`"));
            }
        }
    }
    for line in file.find_in_production("socket2") {
        complain(line, "`socket2`".to_owned());
    }
    if !file.find("tonic").is_empty() {
        for shortcut in SHORTCUTS {
            for line in file.find_in_production(shortcut) {
                complain(line, format!("tonic's `{}`", shortcut.replace(' ', "")));
            }
        }
    }
    out
}

pub fn the_tree_opens_sockets_only_in_net(sources: &[Rust]) {
    check_each(sources, rule);
}

#[test]
fn fires_on_bind_connect_and_tonics_shortcuts() {
    let text = "//! x\nuse tokio::net::TcpListener;\nfn a() { TcpListener::bind(x); }\n\
                fn b() { std::net::TcpStream::connect(x); }\nfn c(stream: tokio::net::TcpStream) {}\n\
                fn d() { tonic::Endpoint::new(x).connect(); }\n\
                #[cfg(test)]\nmod tests { fn e() { TcpStream::connect(x); } }\n";
    let mut fired = lines(&rule(&sample("linkd/src/server.rs", text)));
    fired.sort_unstable();
    assert_eq!(fired, [3, 4, 6]);
    assert!(rule(&sample("crates/net/src/tcp.rs", text)).is_empty());
    assert!(rule(&sample("bench/src/echo.rs", text)).is_empty());
}

/// Finds listeners that are bound only to get a free port. Tests and benchmarks are not exempt, since they
/// are the usual offenders.
fn port_let_go(file: &Rust) -> Vec<Complaint> {
    let asked = file.find(". local_addr (");
    let bound = ["TcpListener :: bind", "Tcp :: listen"].into_iter().flat_map(|opener| file.find(opener));
    let (what, todo) =
        ("the port is released, so another process may take it", "take it from `net::port::reserve`");
    bound
        .filter(|line| asked.contains(line))
        .map(|line| Complaint::new(&file.path, line, what, todo))
        .collect()
}

pub fn the_tree_keeps_the_ports_that_it_needs_later(sources: &[Rust]) {
    check_each(sources, port_let_go);
}

#[test]
fn fires_on_a_listener_that_is_only_asked_for_its_port() {
    let text = "//! x\nfn a() { TcpListener::bind(x)?.local_addr(); }\n\
                fn b() { let kept = Tcp::listen(x)?;\nkept.local_addr(); }\n";
    assert_eq!(lines(&port_let_go(&sample("linkd/tests/it/world.rs", text))), [2]);
}
