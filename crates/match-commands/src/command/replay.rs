//! Replays recordings under this program's rules, and prints their differences or their frames.

use std::time::Duration;

use arena::host::LoadedData;
use arena::{Recording, Verification, Viewer};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::json;
use wire::arena::delta;

use super::{DataFiles, print, printable, warn};
use crate::{Catalog, DeclaredMatch};

/// The most changed events that are printed for one match.
const EVENTS_SHOWN_MAX: usize = 5;
const KEEP_LOG: &str = "set provider.matches.keep_log = true to record whole matches";
const ROOM_MAY_DIFFER: &str = "a room may differ under the same code: `Math` varies between versions of Node, and \
                               a physics world may not be restored exactly";

/// The match types of this program, and its data files.
pub(super) struct Rules {
    catalog: Catalog,
    data: Option<LoadedData>,
    data_hash: Option<String>,
}

impl Rules {
    pub fn new(catalog: Catalog, files: Option<DataFiles>) -> Self {
        let (data, data_hash) = files.map(|files| (files.loaded, files.hash)).unzip();
        Self { catalog, data, data_hash }
    }

    fn has_data_of(&self, recording: &Recording) -> bool {
        self.data_hash.as_deref() == Some(recording.data_hash())
    }

    /// Describes other data tables than the recording's, which may be the cause of a difference.
    fn other_data(&self, recording: &Recording) -> Option<String> {
        let recorded = printable(recording.data_hash());
        let own = self.data_hash.as_ref().filter(|own| !recorded.is_empty() && **own != recorded)?;
        Some(format!("it ran with the data tables {recorded:.12}, and game.data.path has {own:.12}"))
    }

    fn type_of(&self, recording: &Recording) -> Result<DeclaredMatch, String> {
        let module = recording.module();
        let declared = self.catalog.find(module).copied();
        declared.ok_or_else(|| format!("this program has no match type with module id {module}"))
    }

    pub fn print_frames(&self, recording: &Recording, viewer: Viewer) -> Result<(), String> {
        let game = self.type_of(recording)?.game;
        let id = recording.match_id();
        let [name, build] = [json!(game.name), json!(recording.build())];
        let mut printed = print(&format!(r#"{{"match":"{id}","type":{name},"build":{build}}}"#));

        let mut previous: Vec<(u32, Vec<u8>)> = Vec::new();
        let mut print_frame = |tick: u64, elapsed: Duration, entities: &[(u32, &[u8])]| {
            let mut changes = Vec::new();
            let baseline = previous.iter().map(|(id, bytes)| (*id, &bytes[..]));
            delta::encode(baseline, entities.iter().copied(), &mut changes);
            previous = entities.iter().map(|(id, bytes)| (*id, bytes.to_vec())).collect();
            let changes = BASE64_STANDARD.encode(changes);
            let elapsed_ms = elapsed.as_millis();
            if printed.is_ok() {
                printed =
                    print(&format!(r#"{{"tick":{tick},"elapsed_ms":{elapsed_ms},"changes":"{changes}"}}"#));
            }
        };

        let report = recording.replay(
            &game,
            self.data.clone(),
            self.has_data_of(recording),
            Some((viewer, &mut print_frame)),
        );
        if let Some(failure) = &report.failure {
            return Err(format!("failed to replay match {id}: {}", printable(failure)));
        }

        if report.from_tick > 0 && !game.is_zone() {
            let remedy = if recording.is_truncated() { KEEP_LOG } else { "the match migrated there" };
            warn(&format!("warning: the log begins after tick {}; {remedy}", report.from_tick));
        }
        if !report.is_identical() {
            let data = self.other_data(recording).map(|it| format!("; {it}")).unwrap_or_default();
            warn(&format!("warning: this program replays the match differently: {report}{data}"));
        }

        printed
    }

    fn print_changes(&self, declared: &DeclaredMatch, report: &Verification) -> Result<(), String> {
        let print_change = |label: &str, path: &str, messages: [Option<&Vec<u8>>; 2]| {
            let [old, new] = messages.map(|it| {
                it.map_or("none".to_owned(), |bytes| self.catalog.shapes.to_json(path, bytes).to_string())
            });
            print(&format!("  {label} recorded: {old}")).and(print(&format!("  {label} replayed: {new}")))
        };

        let [old, new] = [&report.recorded_events, &report.replayed_events];
        let mut changed = (0..old.len().max(new.len())).filter(|at| old.get(*at) != new.get(*at));
        for at in changed.by_ref().take(EVENTS_SHOWN_MAX) {
            print_change(&format!("event {}", at + 1), declared.event, [old.get(at), new.get(at)])?;
        }
        if let more @ 1.. = changed.count() {
            print(&format!("  and {more} more changed events"))?;
        }

        let summaries = [report.recorded_summary.as_ref(), report.replayed_summary.as_ref()];
        if summaries[0] != summaries[1] {
            print_change("result", declared.summary(), summaries)?;
        }
        Ok(())
    }
}

/// One run of `match verify`.
pub(super) struct Verifier {
    rules: Rules,
    compares_only_outcomes: bool,
    counts: Counts,
}

#[derive(Default)]
struct Counts {
    identical: u64,
    same_outcome: u64,
    changed: u64,
    unreadable: u64,
    empty: u64,
    /// These are also in one of the other counts.
    truncated: u64,
    /// A match with only the same outcome has its rules in Rust.
    needs_new_build: bool,
}

impl Verifier {
    pub fn new(rules: Rules, compares_only_outcomes: bool) -> Self {
        Self { rules, compares_only_outcomes, counts: Counts::default() }
    }

    /// Replays a match and prints its report. Fails only if it cannot print.
    pub fn check(&mut self, label: &str, recording: Result<Recording, String>) -> Result<(), String> {
        let Self { rules, counts, .. } = self;
        let (declared, recording) = match recording.and_then(|it| Ok((rules.type_of(&it)?, it))) {
            Ok(found) => found,
            Err(why) => {
                counts.unreadable += 1;
                return print(&format!("{label}: {why}"));
            }
        };

        // All scripts have the same build.
        let label = match declared.game.is_raw {
            true => format!("{label} ({})", declared.game.name),
            false => format!("{label} ({}, build {})", declared.game.name, recording.build()),
        };
        let report =
            recording.replay(&declared.game, rules.data.clone(), rules.has_data_of(&recording), None);
        counts.truncated += u64::from(report.from_tick > 0 && recording.is_truncated());

        if report.from_tick == report.to_tick && report.failure.is_none() && !declared.game.is_zone() {
            counts.empty += 1;
            return print(&format!("{label}: its log has no tick after {}", report.from_tick));
        }

        match () {
            () if report.is_identical() => counts.identical += 1,
            () if report.has_same_outcome() => {
                counts.same_outcome += 1;
                counts.needs_new_build |= !declared.game.is_raw;
            }
            () => counts.changed += 1,
        }

        print(&format!("{label}: {report}"))?;
        if let Some(data) = rules.other_data(&recording).filter(|_| !report.is_identical()) {
            print(&format!("  {data}"))?;
        } else if !report.is_identical() && declared.game.is_raw && !declared.game.is_event_driven() {
            print(&format!("  {ROOM_MAY_DIFFER}"))?;
        }
        if report.failure.is_none() { rules.print_changes(&declared, &report) } else { Ok(()) }
    }

    /// Prints the summary, and returns the verdict.
    pub fn finish(self) -> Result<(), String> {
        let Counts { identical, same_outcome, changed, unreadable, empty, truncated, needs_new_build } =
            self.counts;
        if truncated > 0 {
            warn(&format!("warning: {truncated} of the logs begin at a snapshot; {KEEP_LOG}"));
        }
        print(&format!(
            "{identical} identical, {same_outcome} with only the same outcome, {changed} changed, {unreadable} \
             unreadable, {empty} without ticks"
        ))?;

        let failed = |why: &str| Err(format!("the verification failed: {why}"));
        if changed > 0 {
            return failed("this program or its data change the outcome of a match");
        }
        if unreadable > 0 {
            return failed("a match is unreadable");
        }
        if same_outcome > 0 && !self.compares_only_outcomes {
            let in_rust = if needs_new_build { " and change Match::BUILD" } else { "" };
            return failed(&format!(
                "states or replies differ; if that is intended, add --outcomes{in_rust}"
            ));
        }
        if identical + same_outcome == 0 {
            return failed("there is no logged tick to replay");
        }
        Ok(())
    }
}
