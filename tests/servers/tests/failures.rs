//! What a failed test leaves behind, and how a test reacts to its server's exit. Each case runs in a child
//! process, because some end their process.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::path::{Path, PathBuf};
use std::process::Command;

use servers::process::{own_test, signal};
use servers::{Kind, Poll, Process, Redis, Server, logs, program};
use tempfile::TempDir;

/// Names the case. Without it, `child` does nothing.
const CASE: &str = "LINKSTEAD_SERVERS_TEST_CASE";
/// Precedes the directory of a server, which stays when its exit ends the test.
const LEFTOVER: &str = "leftover ";
const POLL: Poll = Poll::every_ms(20);

#[test]
fn child() {
    let Ok(case) = std::env::var(CASE) else { return };
    match case.as_str() {
        "hang" => {
            let mut process = Process::spawn(shell("echo problem >&2; echo ready"));
            process.wait_for("ready");
            println!("hanging");
            hang();
        }
        "own_log" => {
            let dir = TempDir::new().unwrap();
            let log = dir.path().join("log");
            Process::spawn_logging_to(shell("echo problem >&2; echo ready"), &log).end();
            assert_eq!(std::fs::read_to_string(log).unwrap(), "problem\n");
        }
        "postgres_exits" => {
            let server = Server::start(Kind::Postgres).unwrap();
            print_directory(&server);
            let other = Process::spawn(shell("exec sleep 100"));
            println!("other {}", other.id());
            crash(&server);
            hang();
        }
        "redis_exits" => {
            let redis = Redis::start(&[]).unwrap();
            println!("{LEFTOVER}{}", redis.cli("config get dir").unwrap().lines().nth(1).unwrap());
            let _ = redis.cli("shutdown nosave");
            hang();
        }
        "planned_stops" => {
            let mut server = Server::start(Kind::Postgres).unwrap();
            server.shut_down().unwrap();
            server.run().unwrap();
            server.kill();
            server.run().unwrap();
        }
        "mariadb_recovers" => crash_after_a_kill(Kind::Mariadb, 1),
        "postgres_keeps_exiting" => crash_after_a_kill(Kind::Postgres, 10),
        _ => panic!("unknown case {case}"),
    }
}

fn shell(script: &str) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", script]);
    command
}

fn hang() -> ! {
    loop {
        std::thread::park();
    }
}

fn print_directory(server: &Server) {
    let data = match server.kind {
        Kind::Postgres => server.sql("postgres", "show data_directory"),
        _ => server.sql("mysql", "select @@datadir"),
    };
    println!("{LEFTOVER}{}", Path::new(data.unwrap().trim()).parent().unwrap().display());
}

/// Ends the server without the knowledge of its handle.
fn crash(server: &Server) {
    signal(&server.pid().unwrap().to_string(), "KILL").unwrap();
}

fn crash_after_a_kill(kind: Kind, crashes: u32) {
    let mut server = Server::start(kind).unwrap();
    print_directory(&server);
    server.create("game").unwrap();
    server.kill();
    server.run().unwrap();
    for _ in 0..crashes {
        let before = server.pid();
        crash(&server);
        POLL.blocking_until("the server is restarted", || server.pid() != before);
        POLL.blocking_until("the server responds", || server.sql("game", "select 1"));
    }
}

/// A run of `child` with a log directory of its own.
struct Run {
    process: Process,
    root: TempDir,
}

impl Run {
    fn start(case: &str) -> Self {
        let root = TempDir::new().unwrap();
        let mut command = own_test("child");
        command.env(CASE, case).env(logs::DIRECTORY, root.path());
        command.env("NEXTEST_BINARY_ID", "binary").env("NEXTEST_TEST_NAME", "case");
        Self { process: Process::spawn_with_log(command), root }
    }

    fn directory(&self) -> PathBuf {
        self.root.path().join("binary/case")
    }

    /// Returns the contents of the files whose names start with `prefix`.
    fn logs(&self, prefix: &str) -> Vec<String> {
        let entries = self.directory().read_dir().unwrap().map(Result::unwrap);
        let matching = entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(prefix));
        matching.map(|entry| std::fs::read_to_string(entry.path()).unwrap()).collect()
    }

    #[track_caller]
    fn expect_code(&mut self, code: i32) {
        assert_eq!(self.process.end().code(), Some(code), "{:#?}", self.process.seen);
        for (_, directory) in self.process.seen.iter().filter_map(|line| line.split_once(LEFTOVER)) {
            let _ = std::fs::remove_dir_all(directory);
        }
    }
}

#[test]
fn killed_test_leaves_both_streams_of_its_child() {
    let mut run = Run::start("hang");
    run.process.wait_for("hanging");
    run.process.kill();
    let logs = run.logs("sh.");
    assert!(logs[0].starts_with("$ ") && logs[0].ends_with("\nproblem\nready\n"), "{logs:?}");
}

#[test]
fn log_that_a_test_reads_outlives_its_directory() {
    let mut run = Run::start("own_log");
    run.expect_code(0);
    assert!(run.logs("sh.").contains(&"problem\n".to_owned()));
}

#[test]
fn server_exit_fails_the_test_and_ends_its_children() {
    let mut run = Run::start("postgres_exits");
    let other = run.process.wait_for("other ");
    run.process.wait_for("test case failed: postgres exited unexpectedly (signal: 9");
    run.expect_code(101);
    assert!(run.logs("postgres.")[0].contains("ready to accept connections"));
    let stat = format!("/proc/{}/stat", other.rsplit(' ').next().unwrap());
    let has_ended = || std::fs::read_to_string(&stat).ok().is_none_or(|stat| stat.contains(") Z "));
    POLL.blocking_until("the other child ends", has_ended);
}

#[test]
fn redis_exit_fails_the_test() {
    let mut run = Run::start("redis_exits");
    run.process.wait_for("redis-server exited unexpectedly");
    run.expect_code(101);
}

#[test]
fn planned_stops_are_not_reported() {
    let mut run = Run::start("planned_stops");
    run.expect_code(0);
    assert_eq!(run.logs("postgres.").len(), 3);
    assert!(run.logs("restarts").is_empty());
}

#[test]
fn exit_after_a_kill_is_logged_and_restarted() {
    let mut run = Run::start("mariadb_recovers");
    run.expect_code(0);
    assert!(run.logs("restarts")[0].contains("exited unexpectedly (signal: 9"));
}

#[test]
fn server_that_keeps_exiting_fails_the_test() {
    let mut run = Run::start("postgres_keeps_exiting");
    run.process.wait_for("test case failed: postgres exited unexpectedly");
    run.expect_code(101);
}

#[test]
fn mariadb_has_its_own_temporary_directory() {
    let server = Server::start(Kind::Mariadb).unwrap();
    let paths = server.sql("mysql", "select @@tmpdir, @@datadir").unwrap();
    let (temporary, data) = paths.trim().split_once('\t').unwrap();
    assert_eq!(Path::new(data).parent(), Some(Path::new(temporary)));
}

/// Runs the report of `./test.sh` on one passed test and this many failed ones, each with a long log.
fn report(root: &Path, failures: usize) -> String {
    let filler = "filler\n".repeat(100);
    let failure = format!(
        "<failure type='test failure'/><system-err>thread panicked at a.rs:1:\nno trade\n{filler}</system-err>"
    );
    let mut cases = String::new();
    for index in 0..=failures {
        let body = if index == 0 { "" } else { &failure };
        cases += &format!("<testcase classname='binary' name='t{index}' time='{index}'>{body}</testcase>");
        let directory = root.join(format!("binary/t{index}"));
        std::fs::create_dir_all(&directory).unwrap();
        std::fs::write(directory.join("db.1.log"), format!("Assertion failure\n{filler}last line\n"))
            .unwrap();
    }
    std::fs::write(root.join("junit.xml"), format!("<testsuites>{cases}</testsuites>")).unwrap();
    let mut script = Command::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/report_stage.py"));
    let verdict = if failures == 0 { "ok" } else { "FAILED" };
    let output = tempfile::NamedTempFile::new().unwrap();
    program::run(script.args(["tests", verdict]).arg(output.path()).arg(root)).unwrap()
}

#[test]
fn report_shows_the_panic_and_the_logs() {
    let root = TempDir::new().unwrap();
    let report = report(root.path(), 1);
    for text in ["binary t1", "no trade", "Assertion failure", "last line", root.path().to_str().unwrap()] {
        assert!(report.contains(text), "no {text:?} in {report}");
    }
    assert!(root.path().join("binary/t1/db.1.log").exists() && !root.path().join("binary/t0").exists());
}

#[test]
fn report_of_many_failures_is_bounded() {
    let root = TempDir::new().unwrap();
    let report = report(root.path(), 500);
    assert!(report.contains("Failed tests: 500") && report.lines().count() < 250, "{report}");
}

#[test]
fn report_sums_the_times_of_a_suite() {
    let root = TempDir::new().unwrap();
    let report = report(root.path(), 3);
    assert!(report.contains("6.0 s     4 tests  binary"), "{report}");
}

#[test]
fn passed_stage_leaves_no_logs() {
    let root = TempDir::new().unwrap();
    assert!(report(root.path(), 0).contains("the slowest of 1 tests"));
    assert!(!root.path().exists());
}
