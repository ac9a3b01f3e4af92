//! `linkstead bench` runs an installed `linkstead-bench`.

use std::os::unix::fs::symlink;
use std::process::Command;

/// A shell stands in for the benchmark program, to show the arguments and choose the exit code.
#[test]
fn bench_passes_on_arguments_and_exit_code() {
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let installed = dir.path().join("linkstead");
    std::fs::hard_link(env!("CARGO_BIN_EXE_linkstead"), &installed).unwrap();
    symlink("/bin/sh", dir.path().join("linkstead-bench")).unwrap();
    let arguments = ["bench", "-c", "echo \"$@\"; exit 7", "sh", "forward", "--help", "--seconds", "0.2"];
    let output = Command::new(installed).args(arguments).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&output.stdout), "forward --help --seconds 0.2\n");
    assert_eq!(output.status.code(), Some(7));
}
