//! The result of one seed.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::simulation::coverage::Coverage;

/// The check of a game's rules. A seed that fails it need not replay itself, so it is neither repeated nor shortened.
pub const RULES_REPLAY: &str = "every match replays";

/// The result of one seed. Two runs of a seed must have equal reports.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Report {
    pub seed: u64,
    /// The faults that were injected.
    pub faults: Vec<InjectedFault>,
    /// The fault that stayed, if that phase has begun.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lasting_fault: Option<String>,
    pub failure: Option<Violation>,
    /// The requests that were answered.
    pub requests: u64,
    /// Whether a match or a zone has run. Their inputs do not count as requests.
    #[serde(default)]
    pub has_matches: bool,
    /// The virtual time of the whole run.
    pub milliseconds: u64,
    /// The hash of all packets, in hexadecimal.
    pub digest: String,
    #[serde(default)]
    pub coverage: Coverage,
    /// The modules of the framework and of plugins, such as the kit.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub built_in_modules: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct InjectedFault {
    pub number: u32,
    pub text: String,
}

/// A check that has failed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Violation {
    /// The same for every failure of this check.
    pub check: String,
    pub cause: String,
}

impl Violation {
    pub fn new(check: impl Into<String>, cause: impl fmt::Display) -> Self {
        Self { check: check.into(), cause: cause.to_string() }
    }
}

impl Report {
    pub fn new(seed: u64, plan: &[crate::simulation::plan::Planned]) -> Self {
        let faults =
            plan.iter().map(|planned| InjectedFault { number: planned.number, text: planned.to_string() });
        Self { seed, faults: faults.collect(), ..Self::default() }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, requests, milliseconds, digest, .. } = self;
        match &self.failure {
            Some(Violation { check, cause }) => {
                write!(f, "seed {seed} failed the check \"{check}\": {cause}")?
            }
            None => {
                write!(f, "seed {seed} passed: {requests} requests in {milliseconds} ms, digest {digest}")?
            }
        }

        // A run that has not ended has reported no plan.
        if digest.is_empty() {
            return Ok(());
        }

        f.write_str(if self.faults.is_empty() { "\nfaults: none" } else { "\nfaults:" })?;
        self.faults.iter().try_for_each(|fault| write!(f, "\n  {}", fault.text))?;
        self.lasting_fault.iter().try_for_each(|fault| write!(f, "\nlasting fault: {fault}"))?;
        if self.failure.is_none() {
            f.write_str(&self.coverage.describe(&self.built_in_modules))
        } else {
            Ok(())
        }
    }
}
