//! Core: the protocol by which providers agree to release a deployed folder. Each provider notes its folder in the shared
//! record [`Releases`], and any of them that has a new one may release it. It reads no files and compares no rows.

use std::collections::{BTreeMap, BTreeSet};

use base::{Mono, Span};
use release::{Harm, Parts};

use crate::records::{Catalog, Deployed, Releases};

/// A provider that has stopped counts for this long, since it may return with an older folder.
const RESTART_MAX: Span = Span::secs(60);
/// A further provider replaces the one that has started longest ago.
const PROVIDERS_MAX: usize = 256;
/// A folder counts as an earlier one for this many releases.
const EARLIER_MAX: usize = 200;
/// Keeps a list within the size of a function's result.
pub(crate) const LISTED_MAX: usize = 20;

/// One provider's attempts to release its folder.
pub(crate) struct Deployment {
    node: String,
    /// The hash of the folder.
    folder: String,
    /// The command that publishes the folder.
    command: &'static str,
    /// Since when each provider with another folder has been missing.
    absent: BTreeMap<String, Mono>,
}

pub(crate) enum Event<'a> {
    /// The shared record and the running providers are read. `running` is `None` if they are unknown, and `live` is the
    /// hash of the current version.
    Observed { releases: &'a Releases, running: Option<&'a BTreeSet<String>>, is_alone: bool, live: &'a str },
    /// The step from the live version to the folder is planned.
    Planned { releases: &'a Releases, step: &'a PlannedStep<'a> },
    /// Every provider and the game's checks have accepted the step.
    Agreed,
}

pub(crate) struct PlannedStep<'a> {
    pub plan: &'a release::Plan,
    /// The names that the folder's settings accept.
    pub accepted: &'a [String],
    pub needs_approval: bool,
    /// The hash of the bundle that it leads to.
    pub bundle: &'a str,
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Action {
    /// Plan the step, and answer with [`Event::Planned`].
    Plan,
    /// List the planned bundle in the console, where operators can publish it.
    Offer,
    /// Collect the votes, and answer with [`Event::Agreed`].
    Vote,
    /// Make the planned bundle current, unless the observed records have changed.
    Commit,
    /// This attempt is over.
    Finish(Progress),
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    Released,
    /// The wait ends by itself.
    Delayed(String),
    /// It needs an operator.
    Waits(String),
    Refused(String),
}

/// The start of a provider.
pub(crate) struct Start<'a> {
    pub node: &'a str,
    /// The hash of its folder; empty if it has none that it can read.
    pub folder: &'a str,
    /// The digest of the current code.
    pub live_code: &'a str,
    /// It has waited as a standby, so no operator has chosen this moment.
    pub is_takeover: bool,
}

impl Deployment {
    pub fn new(node: String, folder: String, command: &'static str) -> Self {
        Self { node, folder, command, absent: BTreeMap::new() }
    }

    pub fn step(&mut self, now: Mono, event: Event<'_>, actions: &mut Vec<Action>) {
        match event {
            // An operator has published a folder that no start would release.
            Event::Observed { releases, live, .. }
                if live == self.folder && releases.deployments(live) == 0 =>
            {
                actions.push(Action::Finish(Progress::Released));
            }
            Event::Observed { releases, running, is_alone, .. } => {
                actions.push(
                    self.observe(now, releases, running, is_alone).map_or(Action::Plan, Action::Finish),
                );
            }
            Event::Planned { releases, step } => self.decide(releases, step, actions),
            Event::Agreed => actions.extend([Action::Commit, Action::Finish(Progress::Released)]),
        }
    }

    /// Returns `None` if all providers agree on this folder, and it is not released yet.
    fn observe(
        &mut self,
        now: Mono,
        releases: &Releases,
        running: Option<&BTreeSet<String>>,
        is_alone: bool,
    ) -> Option<Progress> {
        if releases.folder == self.folder {
            self.absent.clear();
            return Some(Progress::Released);
        }
        let Some(running) = running else {
            return Some(Progress::Delayed("the service manager lists no providers".to_owned()));
        };

        let deployments = releases.deployments(&self.folder);
        if deployments == 0 {
            return Some(Progress::Waits(format!(
                "another folder was released since this one was deployed; restart the provider with that one, or release \
                 this one with `{}`",
                self.command
            )));
        }

        self.absent.retain(|node, _| !running.contains(node));
        let has_folder = |node: &&String| {
            releases.providers.iter().any(|entry| entry.node == **node && entry.folder == self.folder)
        };
        let lacking: Vec<_> =
            running.iter().filter(|node| !has_folder(node)).take(LISTED_MAX).cloned().collect();
        if !lacking.is_empty() {
            return Some(Progress::Waits(format!(
                "these providers have another folder: {}",
                lacking.join(", ")
            )));
        }
        if is_alone {
            return None;
        }

        // One stale image must not roll the game back while the other providers are down.
        if deployments == 1 && releases.had_several && releases.earlier.contains(&self.folder) {
            let why = "it was replaced before, so a second provider must have it; `data rollback` needs none";
            return Some(Progress::Waits(why.to_owned()));
        }
        self.await_stopped(now, releases)
    }

    fn await_stopped(&mut self, now: Mono, releases: &Releases) -> Option<Progress> {
        let mut restarting = Vec::new();
        for entry in releases.providers.iter().filter(|entry| entry.folder != self.folder && !entry.is_gone) {
            let since = *self.absent.entry(entry.node.clone()).or_insert(now);
            if now.since(since) < RESTART_MAX && restarting.len() < LISTED_MAX {
                restarting.push(entry.node.as_str());
            }
        }
        if restarting.is_empty() {
            return None;
        }

        let seconds = RESTART_MAX.as_millis() / 1_000;
        let names = restarting.join(", ");
        Some(Progress::Delayed(format!(
            "these providers had another folder, and have {seconds}s to return: {names}"
        )))
    }

    fn decide(&self, releases: &Releases, step: &PlannedStep<'_>, actions: &mut Vec<Action>) {
        let PlannedStep { plan, accepted, needs_approval, bundle } = *step;
        if plan.changes.is_empty() {
            return actions.extend([Action::Commit, Action::Finish(Progress::Released)]);
        }

        let own = releases.providers.iter().find(|entry| entry.node == self.node);
        let code = plan.changes.iter().find(|change| change.part == release::CODE);
        if code.zip(own).is_some_and(|(code, own)| code.from != own.replaces_code) {
            let why = "a publication or a rollback has changed the code since this folder was deployed; release it with \
                       `data publish --code`";
            return actions.push(Action::Finish(Progress::Refused(why.to_owned())));
        }
        if !plan.refusals.is_empty() {
            return actions.push(Action::Finish(Progress::Refused(plan.refusals.join("\n"))));
        }

        // A name that an earlier release has left in the settings is no consent to this one.
        let consents: Vec<_> =
            accepted.iter().filter(|name| !releases.accepted.contains(name)).cloned().collect();
        let remedy =
            |names: &[&str]| match names.iter().any(|name| releases.accepted.iter().any(|used| used == name))
            {
                true => format!(
                    "an earlier release has used that name in provider.accept, so run `{} --accept {}`",
                    self.command,
                    names.join(",")
                ),
                false => format!(
                    "to go on, set provider.accept = {names:?} and restart, or publish it with `--accept`"
                ),
            };
        let wait = match needs_approval {
            true => Some(format!("it needs an approval; publish the bundle {bundle:.12} in the console")),
            false => Harm::unaccepted(&plan.harms, &consents, remedy),
        };
        match wait {
            Some(why) => actions.extend([Action::Offer, Action::Finish(Progress::Waits(why))]),
            None => actions.push(Action::Vote),
        }
    }
}

impl Releases {
    /// Notes the folder with which a provider has started.
    pub(crate) fn join(&mut self, start: &Start<'_>, catalog: &Catalog) {
        let Start { node, folder, live_code, is_takeover } = *start;
        let first = self.providers.iter().find(|entry| entry.folder == folder && entry.is_new);
        let replaces_code = first.map_or(live_code, |first| &first.replaces_code).to_owned();

        let before = self.providers.extract_if(.., |entry| entry.node == node).next();
        let is_unchanged = before.is_some_and(|before| before.folder == folder && !before.is_new);
        let has_run = self.earlier.iter().any(|earlier| earlier == folder)
            || catalog.versions.iter().any(|version| version.hash == folder);
        let is_new = self.folder != folder && !is_unchanged && !(is_takeover && has_run);

        let entry = Deployed {
            node: node.to_owned(),
            folder: folder.to_owned(),
            is_new,
            replaces_code,
            ..Deployed::default()
        };
        self.providers.push(entry);
        self.providers.drain(..self.providers.len().saturating_sub(PROVIDERS_MAX));
    }

    /// Makes a folder the one with which the next release is compared. `version` is current after it.
    pub(crate) fn replace_folder(&mut self, folder: &str, parts: &Parts, version: u64) {
        self.had_several = self.deployments(folder) > 1;
        let replaced = std::mem::replace(&mut self.folder, folder.to_owned());
        self.earlier.retain(|earlier| *earlier != replaced);
        if !replaced.is_empty() {
            self.earlier.push(replaced);
        }
        self.earlier.drain(..self.earlier.len().saturating_sub(EARLIER_MAX));

        self.digests.clone_from(parts);
        self.version = version;
        self.conflicts.clear();
        for entry in &mut self.providers {
            entry.is_new = false;
        }
    }

    /// Keeps the next release from waiting for the providers that have missed this one.
    pub(crate) fn note_running(&mut self, running: &BTreeSet<String>) {
        for entry in &mut self.providers {
            entry.is_gone = !running.contains(&entry.node) && entry.folder != self.folder;
        }
    }

    /// Returns whether a provider has started or released since `observed` was read.
    pub(crate) fn differs_from(&self, observed: &Self) -> bool {
        let folders = |releases: &Self| {
            Vec::from_iter(releases.providers.iter().map(|entry| (entry.node.clone(), entry.folder.clone())))
        };
        self.folder != observed.folder || folders(self) != folders(observed)
    }

    /// Returns the version that the last release has left. A provider of 1859de7 stores it only as a mark in the history.
    pub(crate) fn version_in(&self, catalog: &Catalog) -> u64 {
        let marked = catalog.versions.iter().rfind(|version| version.is_release);
        self.version.max(marked.map_or(0, |version| version.number))
    }

    /// Returns whether a provider has this folder without releasing it, as after a takeover. Its restart changes nothing.
    pub(crate) fn is_passed_over(&self, folder: &str) -> bool {
        let has_it = |entry: &Deployed| entry.folder == folder && !entry.is_new && !entry.is_gone;
        self.folder != folder && self.providers.iter().any(has_it)
    }

    /// Returns the number of providers that have got a folder since the last release.
    fn deployments(&self, folder: &str) -> usize {
        self.providers.iter().filter(|entry| entry.folder == folder && entry.is_new).count()
    }
}
