//! Only a few modules use the calls of one operating system, so that the others compile and work on all of them.
//! The scripts of the README's test command and of a release use only what macOS has too.

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::Rust;
use crate::tree::{check_each, sample};

/// The modules that hold the differences, and the tools that run only on Linux.
const EXEMPT: &[&str] = &[
    "crates/platform/",
    "crates/net/src/io.rs",
    "crates/program/src/exit_watcher.rs",
    "crates/kit/src/accounts/passwords/hasher.rs",
    "clients/c/src/abi/signals.rs",
    "clients/rust/src/accounts/storage.rs",
    "clients/conformance/",
    "bench/",
    "tests/",
];

const CALLS: &[&str] = &[
    "os :: unix",
    "os :: fd",
    "os :: linux",
    "os :: windows",
    "signal :: unix",
    "signal :: windows",
    "UnixStream",
    "UnixListener",
    "UnixDatagram",
    "rustix",
    "libc",
    "sd_notify",
    ". process_group (",
    ". arg0 (",
    // These compile, and on Windows fail for a directory, and return a path that other programs reject.
    ") ? . sync_all (",
    "canonicalize",
];

fn rule(file: &Rust) -> Vec<Complaint> {
    if EXEMPT.iter().any(|path| file.path.starts_with(path)) {
        return Vec::new();
    }

    let complain = |call: &str, line| {
        let wrong = format!("`{}` does not work on every system", call.replace(' ', ""));
        Complaint::new(&file.path, line, wrong, "use crates/platform, or add a function there")
    };
    let found = |call| file.find_in_production(call).into_iter().map(move |line| complain(call, line));
    CALLS.iter().copied().flat_map(found).collect()
}

pub fn system_calls_stay_in_their_modules(sources: &[Rust]) {
    check_each(sources, rule);
}

#[test]
fn fires_on_unix_calls_outside_their_modules() {
    let text = "//! x\nuse std::os::unix::fs::FileExt;\nfn a() { File::open(dir)?.sync_all() }\n\
                fn b() { file.sync_all() }\n#[cfg(test)]\nmod tests { use rustix::fs; }\n";
    assert_eq!(lines(&rule(&sample("crates/store/src/a.rs", text))), [2, 3]);
    assert!(rule(&sample("crates/platform/src/files.rs", text)).is_empty());
}

/// The shell scripts that the quick lane runs, and the one that makes the archive for macOS.
const MACOS_SCRIPTS: &[&str] = &["test.sh", "tests/scripts/stages.sh", "tests/lint/run.sh", "release.sh"];

/// The features of bash 4 and of GNU tools that are the usual mistakes.
const GNU_ONLY: &[&str] = &[
    "declare -A",
    "local -A",
    "local -n",
    "mapfile",
    "readarray",
    ",,}",
    "^^}",
    "&>>",
    "|&",
    "realpath -",
    "readlink -f",
    "$(nproc)",
    "xargs --",
    "sed -i",
    "'0,/",
    "-printf",
    "cp --",
    "install -D",
    "grep -P",
    "stat -c",
    "timeout ",
];

fn script_rule(path: &str, text: &str) -> Vec<Complaint> {
    let code = text.lines().zip(1..).filter(|(line, _)| !line.trim_start().starts_with('#'));
    let found =
        code.filter_map(|(line, number)| Some((GNU_ONLY.iter().find(|it| line.contains(**it))?, number)));

    let todo = "use bash 3.2 and the options of POSIX";
    found.map(|(used, number)| Complaint::new(path, number, format!("macOS lacks `{used}`"), todo)).collect()
}

#[test]
fn scripts_for_macos_need_no_gnu_tools() {
    let read =
        |path: &str| std::fs::read_to_string(tidy::repo::root().join(path)).expect("the script exists");
    demand_none(MACOS_SCRIPTS.iter().flat_map(|path| script_rule(path, &read(path))).collect());
}

#[test]
fn fires_on_gnu_options_outside_comments() {
    assert_eq!(lines(&script_rule("a.sh", "# sed -i\nrealpath -m target\nsed -n p\n")), [2]);
}
