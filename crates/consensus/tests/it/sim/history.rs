//! The safety checks at the end of a simulated run, and tests that feed them bad histories.

use crate::ledger::Ledger;

/// A safety property that a run has violated.
#[derive(Debug, PartialEq, Eq)]
pub enum Violation {
    /// Two members applied different commands, or the same commands in a different order.
    Diverged(Ledger, Ledger),
    /// These commands were acknowledged but are missing from the state machine.
    Lost(Vec<String>),
    /// This command was applied more than once.
    AppliedTwice(String),
    /// Members failed to start, with these errors.
    FailedToStart(Vec<String>),
}

/// Validates the final state of each member against the acknowledged commands, which come with the time of
/// their acknowledgement.
///
/// # Errors
///
/// Returns the first violation found.
pub fn check(
    states: &[Ledger],
    acknowledged: &[(u64, String)],
    start_errors: &[String],
) -> Result<(), Violation> {
    let first = &states[0];
    if let Some(other) = states.iter().find(|state| *state != first) {
        return Err(Violation::Diverged(first.clone(), other.clone()));
    }
    let commands = acknowledged.iter().map(|(_, command)| command);
    let lost: Vec<String> = commands.filter(|command| !first.sums.contains_key(*command)).cloned().collect();
    if !lost.is_empty() {
        return Err(Violation::Lost(lost));
    }
    if let Some((command, _)) = first.sums.iter().find(|(_, sum)| **sum != 1) {
        return Err(Violation::AppliedTwice(command.clone()));
    }
    if !start_errors.is_empty() {
        return Err(Violation::FailedToStart(start_errors.to_vec()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use base::Mono;
    use consensus::Machine;

    use super::super::runs::twice;
    use super::*;
    use crate::ledger::add;

    fn applied(commands: &[&str]) -> Ledger {
        let mut ledger = Ledger::default();
        for command in commands {
            ledger.apply(Mono::ZERO, add(command));
        }
        ledger
    }

    #[test]
    fn diverged_members_are_rejected() {
        let with_third = |log| check(&[applied(&["a", "b"]), applied(&["a", "b"]), applied(log)], &[], &[]);
        assert_eq!(with_third(&["a", "b"]), Ok(()));
        for log in [&["b", "a"][..], &["a"], &["a", "c"]] {
            assert_eq!(with_third(log), Err(Violation::Diverged(applied(&["a", "b"]), applied(log))));
        }
    }

    /// A command that was never acknowledged may be applied or lost.
    #[test]
    fn lost_acknowledged_command_is_rejected() {
        let with_log = |log| check(&[applied(log)], &[(0, "a".into())], &[]);
        assert_eq!(with_log(&["a", "b"]), Ok(()));
        assert_eq!(with_log(&["a"]), Ok(()));
        assert_eq!(with_log(&["b"]), Err(Violation::Lost(vec!["a".into()])));
    }

    #[test]
    fn command_applied_twice_is_rejected() {
        assert_eq!(check(&[applied(&["a", "b"])], &[], &[]), Ok(()));
        assert_eq!(check(&[applied(&["a", "a"])], &[], &[]), Err(Violation::AppliedTwice("a".into())));
    }

    #[test]
    fn member_that_failed_to_start_is_rejected() {
        let errors = vec!["n0: the log is corrupt".to_owned()];
        assert_eq!(check(&[applied(&[])], &[], &[]), Ok(()));
        assert_eq!(check(&[applied(&[])], &[], &errors), Err(Violation::FailedToStart(errors)));
    }

    /// Seed 0 repeats its trace and passes. Seed 1 produces a different trace on each run.
    #[test]
    #[should_panic(expected = "seed 1 does not repeat")]
    fn nondeterministic_run_is_rejected() {
        let runs = Cell::new(0);
        twice(0..2, |seed| (seed * runs.replace(runs.get() + 1)).to_string());
    }
}
