//! A game's `simulate` subcommand, whose seeds run in processes of their own.

use std::path::PathBuf;
use std::process::Command;

use servers::ours::{program, test_game};

const SMALL: [&str; 4] = ["--bots", "4", "--seconds", "5"];

/// Returns the exit code, and standard output followed by standard error.
fn run(command: &mut Command) -> (i32, String) {
    let output = command.output().expect("the game starts");
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().expect("the game exits by itself"), String::from_utf8_lossy(&text).into_owned())
}

fn simulate(game: PathBuf, flags: &[&str]) -> Command {
    let mut command = Command::new(game);
    command.arg("simulate").args(flags);
    command
}

fn rewards(flags: &[&str]) -> Command {
    simulate(test_game("game_rewards").expect("the test game is built"), flags)
}

#[test]
fn double_payment_is_found_and_replayed() {
    let (code, found) = run(&mut rewards(&["--seconds", "10", "--set", "node.cluster=a b"]));
    assert_eq!(code, 1, "{found}");
    let failure =
        found.lines().find(|line| line.contains("failed the check \"no reward is paid twice\"")).unwrap();
    assert!(failure.ends_with(" twice (after 30 s)"), "{failure}");
    let faults = found.lines().filter(|line| line.contains(" s to ")).count();
    assert!((1..=3).contains(&faults), "{found}");

    let replay = found.lines().find(|line| line.ends_with(" --log")).unwrap();
    let (code, replayed) = run(Command::new("sh").args(["-c", replay]));
    assert_eq!(code, 1, "{replayed}");
    assert!(replayed.contains(failure) && replayed.contains("game-1"), "{replayed}");
    assert_eq!(replayed.matches(" begins: ").count(), faults);
}

#[test]
fn examples_replay_in_separate_processes() {
    for game in ["bazaar", "cards", "skirmish"] {
        let (code, text) = run(simulate(program(game).unwrap(), &["--seeds", "3..4", "--twice"]).args(SMALL));
        assert!(code == 0 && text.starts_with("1 of 1 seeds passed"), "{game}: {text}");
    }
}

#[test]
fn bots_that_only_use_zones_get_no_warning() {
    let (code, text) = run(simulate(test_game("game_zones").unwrap(), &["--seeds", "0..1"]).args(SMALL));
    assert!(code == 0 && text.contains("requests: 0,") && !text.contains("tested little"), "{text}");
}

#[test]
fn seed_that_does_not_replay_is_reported() {
    let (code, text) =
        run(rewards(&["--seeds", "0..1", "--twice"]).args(SMALL).env("REWARDS_BOT", "unseeded"));
    assert!(code == 1 && text.contains("it does not replay"), "{text}");
}

#[test]
fn blocked_seed_is_killed() {
    let (code, text) = run(rewards(&["--seeds", "0..1", "--timeout", "1"]).env("REWARDS_BOT", "blocked"));
    assert!(code == 1 && text.contains("seed 0 failed the check \"the process ends\""), "{text}");
    assert!(!text.contains("faults: none"), "{text}");
}

#[test]
fn seed_whose_process_dies_is_reported() {
    let (code, text) = run(rewards(&["--seeds", "0..1"]).env("REWARDS_BOT", "dying"));
    assert!(code == 1 && text.contains("seed 0 failed the check \"the process has a result\""), "{text}");
}

#[test]
fn summary_lists_the_code_that_ran_and_that_did_not() {
    let farm =
        |flags: &[&str]| run(simulate(test_game("game_farm").unwrap(), flags).args(["--seconds", "2"]));
    let (code, text) = farm(&["--seeds", "0..2", "--bots", "2"]);
    let (ran, idle) = text.split_once("that never ran").unwrap();
    assert!(code == 0 && ran.contains("Shop.buy ") && ran.contains("delivery "), "{text}");
    assert!(idle.contains("Field.on_event") && idle.contains("Field.input"), "{text}");

    let (code, text) = farm(&["--seed", "0", "--faults", "none", "--bots", "3"]);
    assert!(code == 0 && text.contains("Field.input ") && text.contains("Field.pay "), "{text}");
}

/// The clock is read in whole seconds, so a tick agrees with its replica.
#[test]
fn rules_that_read_the_wall_clock_are_named() {
    let flags = ["--seed", "0", "--faults", "none", "--bots", "3", "--seconds", "1"];
    let (code, text) = run(simulate(test_game("game_farm").unwrap(), &flags).env("FARM_BUG", "wall_clock"));
    assert!(code == 1 && text.contains(" of Field, with input ") && text.contains("of seat 0"), "{text}");
}

#[test]
fn output_of_the_game_does_not_hide_the_result() {
    let (code, text) =
        run(rewards(&["--seeds", "0..1", "--bots", "1", "--seconds", "1"]).env("REWARDS_BOT", "printing"));
    assert!(code == 0 && text.starts_with("1 of 1 seeds passed"), "{text}");
}

#[test]
fn blocked_seed_ends_with_its_search() {
    let (code, text) = run(rewards(&["--seed", "0", "--until-input-closes"]).env("REWARDS_BOT", "blocked"));
    assert_eq!((code, &*text), (1, ""));
}

#[test]
fn unusable_flags_exit_with_2() {
    for (flags, cause) in [
        (["--seeds", "0..3", "--scenario", "nope"], "this game has no scenario"),
        (["--seeds", "0..3", "--set", "provider.nope=1"], "provider.nope"),
        (["--seeds", "0..3", "--faults", "none"], "cannot be used with"),
        (["--seed", "1", "--faults", "99"], "this run has no fault 99"),
        (["--seed", "1", "--log", "tables=loud"], "for '--log [<FILTER>]'"),
    ] {
        let (code, text) = run(&mut rewards(&flags));
        assert!(code == 2 && text.contains(cause), "{text}");
    }
}
