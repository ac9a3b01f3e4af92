//! `linkstead rollout` with leadership transfers that fail, crashes of the new release, and older providers.

use net::hello::Role;

use super::{Cluster, PAGE, Release};
use crate::process::{Process, linkstead};

const OLD: Release = Release { build: "1", continues: &["0"] };
const NEW: Release = Release { build: "2", continues: &["1"] };
const FINISHED: &str = "the rollout has restarted";

impl Cluster {
    fn start_rollout(&self, args: &[&str]) -> Process {
        let mut command = linkstead(&["rollout", "run", "--ops", &self.ops, "--failures=0", "--load=1"]);
        command.args(["--role=provider", "--probe=true", "--restart=echo order $ROLLOUT_NODE"]);
        command.arg("--match-deadline=1s").args(args).current_dir(self.dir.path());
        Process::spawn_with_log(command)
    }

    fn restart(&self, name: &str, release: Release) {
        let name = *self.state.lock().nodes.get_key_value(name).unwrap().0;
        self.launch(name, release);
    }

    /// Restarts the nodes as a rollout orders. Returns their names and its last line.
    fn follow(&self, mut rollout: Process, release: Release) -> (Vec<String>, String) {
        let mut restarted = Vec::new();
        loop {
            let line = rollout.wait_for("");
            if let Some(name) = line.strip_prefix("order ") {
                self.restart(name, release);
                restarted.push(name.to_owned());
            } else if line.starts_with("the rollout ") {
                assert_eq!(rollout.end().success(), line.starts_with(FINISHED), "{line}");
                return (restarted, line);
            }
        }
    }

    fn roll_out(&self, release: Release) -> (Vec<String>, String) {
        self.follow(self.start_rollout(&["--observe=0s"]), release)
    }
}

/// Rolls out a group that gc-1 leads. Returns the targets of the transfers, the restarted members and the last line.
fn roll_out_group(elections: &[&'static str]) -> (Vec<String>, Vec<String>, String) {
    let cluster = Cluster::start(Role::Arbiter, &["gc-1", "gc-2", "gc-3"]);
    cluster.state.lock().elections.extend(elections);

    let mut command = linkstead(&["rollout", "run", "--ops", &cluster.ops, "--role=global-cache"]);
    command.args(["--observe=0s", "--probe=true", "--restart=echo order $ROLLOUT_NODE"]);
    command.current_dir(cluster.dir.path());
    let (restarted, end) = cluster.follow(Process::spawn_with_log(command), NEW);

    let transfers = cluster.state.lock().transfers.clone();
    (transfers, restarted, end)
}

#[test]
fn any_other_leader_completes_the_transfer() {
    let (transfers, restarted, end) = roll_out_group(&["gc-3"]);
    assert_eq!(restarted, ["gc-2", "gc-3", "gc-1"], "{end}");
    assert_eq!(transfers, ["gc-2"]);
}

#[test]
fn failed_transfer_is_repeated_with_the_next_member() {
    let (transfers, restarted, end) = roll_out_group(&["gc-1", "gc-3"]);
    assert_eq!(restarted, ["gc-2", "gc-3", "gc-1"], "{end}");
    assert_eq!(transfers, ["gc-2", "gc-3"]);
}

#[test]
fn leader_that_stays_pauses_the_rollout() {
    let (transfers, restarted, end) = roll_out_group(&[]);
    assert!(end.contains("failed to transfer the leadership from gc-1 in 3 attempts"), "{end}");
    assert_eq!(restarted, ["gc-2", "gc-3"]);
    assert_eq!(transfers, ["gc-2", "gc-3", "gc-2"]);
}

/// Returns a cluster whose rollout has paused, because game-1 crashed after it got a zone of the new build.
fn paused_by_a_crash(is_loaded: bool) -> Cluster {
    let cluster = Cluster::of_providers(OLD);
    let mut rollout = cluster.start_rollout(&["--observe=1h"]);
    rollout.wait_for("order game-1");
    cluster.restart("game-1", NEW);
    rollout.wait_for("observing game-1");

    match is_loaded {
        true => cluster.state.lock().loaded.push(NEW.build),
        false => cluster.state.lock().sleeping.push(NEW.build),
    }
    cluster.restart("game-1", NEW);
    rollout.wait_for("paused: game-1 restarted during the observation window");
    rollout.end();
    cluster
}

#[test]
fn zones_of_the_new_build_do_not_block_a_resume() {
    for is_loaded in [false, true] {
        let (restarted, end) = paused_by_a_crash(is_loaded).roll_out(NEW);
        assert!(end.starts_with(FINISHED), "{is_loaded}: {end}");
        assert_eq!(restarted, ["game-1", "game-2"]);
    }
}

/// Each resume pauses until a release takes the zone again.
#[test]
fn return_to_the_old_build_pauses_for_new_zones() {
    for (is_loaded, state) in [(false, "unloaded"), (true, "released")] {
        let cluster = paused_by_a_crash(is_loaded);
        for _ in 0..2 {
            let (restarted, end) = cluster.roll_out(OLD);
            assert!(
                end.contains(&format!(r#"no host for {state} matches of Meadow with build "2""#)),
                "{end}"
            );
            assert_eq!(restarted, ["game-1"]);
        }

        let (_, end) = cluster.roll_out(Release { build: "3", continues: &["1", "2"] });
        assert!(end.starts_with(FINISHED), "{end}");
    }
}

#[test]
fn resume_still_protects_a_build_that_the_release_drops() {
    let cluster = paused_by_a_crash(false);
    cluster.state.lock().sleeping.push("0");

    let (restarted, end) = cluster.roll_out(NEW);
    assert!(
        end.contains(r#"game-2 is the last host for unloaded matches of Meadow with build "0""#),
        "{end}"
    );
    assert_eq!(restarted, ["game-1"]);
}

#[test]
fn matches_of_the_last_release_are_checked() {
    let cluster = Cluster::of_last_release(OLD);
    cluster.state.lock().sleeping = vec!["0"];
    let (_, end) = cluster.roll_out(NEW);
    assert!(
        end.contains(r#"game-2 is the last host for unloaded matches of Meadow with build "0""#),
        "{end}"
    );

    cluster.state.lock().sleeping.clear();
    let (_, end) = cluster.roll_out(NEW);
    assert!(end.starts_with(FINISHED), "{end}");
}

/// The only match of build 0 follows a full page of others.
#[test]
fn all_unloaded_matches_are_checked() {
    let cluster = Cluster::of_providers(OLD);
    cluster.state.lock().sleeping = [vec!["1"; PAGE], vec!["0"]].concat();
    let (_, end) = cluster.roll_out(NEW);
    assert!(
        end.contains(r#"game-2 is the last host for unloaded matches of Meadow with build "0""#),
        "{end}"
    );
    assert!(!cluster.state.lock().node("game-2").is_drained);

    cluster.state.lock().sleeping.truncate(PAGE - 1);
    let (_, end) = cluster.roll_out(NEW);
    assert!(end.starts_with(FINISHED), "{end}");
}

#[test]
fn another_host_lists_the_matches_of_one_without_records() {
    let cluster = Cluster::of_providers(OLD);
    cluster.state.lock().node("game-2").lacks_records = true;

    let (_, end) = cluster.roll_out(NEW);
    assert!(end.starts_with(FINISHED), "{end}");
}
