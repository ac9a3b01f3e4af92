//! The load on the remaining nodes of a pool while a batch restarts.

use std::fmt;

use clap::Args;
use serde::Serialize;

use super::matches::MatchLoad;

/// How many linkds or providers restart at once, and the reserve that they must leave.
#[derive(Debug, Clone, Args)]
pub struct Strategy {
    /// How far the number of ready linkds, or of a group's providers, may drop.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=100_000))]
    pub max_unavailable: u32,
    /// Nodes to add before the first batch. A batch has `--max-unavailable` plus this many nodes.
    #[arg(long, default_value_t = 0, value_parser = clap::value_parser!(u32).range(..=100_000))]
    pub surge: u32,
    /// Unplanned failures that must also fit.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u32).range(..=100_000))]
    pub failures: u32,
    /// The load of a reconnecting player, as a multiple of a settled player's.
    #[arg(long, default_value_t = 3.0, value_parser = factor)]
    pub reconnect_factor: f64,
    /// The nodes' average load, in percent of their capacity. The default is their players over
    /// `linkd.connections_max` or `provider.propose_max_online`.
    #[arg(long, value_name = "PERCENT", value_parser = percent)]
    pub load: Option<f64>,
}

fn factor(text: &str) -> Result<f64, &'static str> {
    let factor = text.trim().parse().ok().filter(|factor| (1.0..=100.0).contains(factor));
    factor.ok_or("expected a number from 1 to 100")
}

fn percent(text: &str) -> Result<f64, &'static str> {
    if text.trim().parse().is_ok_and(|number: f64| number > 0.0 && number < 1.0) {
        return Err("this is a percentage, so write 60 for 60 %, or add % to a load below 1 %");
    }
    let percent = text.trim().trim_end_matches('%').trim_end().parse().ok();
    percent
        .filter(|percent| (0.0..=1_000.0).contains(percent))
        .ok_or("expected a percentage, such as 60 or 60%")
}

impl Strategy {
    pub fn check(&self) -> Result<(), String> {
        match self.batch_size() {
            0 => Err("--max-unavailable 0 restarts nothing; raise it, or add nodes with --surge".to_owned()),
            _ => Ok(()),
        }
    }

    pub fn batch_size(&self) -> u32 {
        self.max_unavailable + self.surge
    }
}

/// The load on each remaining node, in percent of its present load. `None` means that no node remains.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Estimate {
    nodes: u32,
    surge: u32,
    batch: u32,
    failures: u32,
    /// The present load, in percent of the capacity, if it is known.
    load_percent: Option<f64>,
    during_batch_percent: Option<f64>,
    with_failures_percent: Option<f64>,
    with_reconnects_percent: Option<f64>,
    /// The worst case, in percent of the capacity.
    peak_load_percent: Option<f64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    matches: Vec<MatchLoad>,
    fits: bool,
}

impl Estimate {
    /// `measured` is the present load in percent, which `--load` overrides.
    pub fn new(strategy: &Strategy, nodes: u32, measured: Option<f64>) -> Self {
        let Strategy { surge, failures, reconnect_factor, .. } = *strategy;
        let batch = strategy.batch_size().min(nodes);
        // In units of one node's present load. The players of every missing node reconnect.
        let load_without = |missing: u32, factor: f64| {
            let remaining = (nodes + surge).checked_sub(missing).filter(|remaining| *remaining > 0)?;
            let demand = f64::from(nodes) + (factor - 1.0) * f64::from(missing.min(nodes));
            Some(100.0 * demand / f64::from(remaining))
        };
        let (load_percent, worst) =
            (strategy.load.or(measured), load_without(batch + failures, reconnect_factor));
        let peak_load_percent = worst.zip(load_percent).map(|(worst, load)| worst * load / 100.0);
        Self {
            nodes,
            surge,
            batch,
            failures,
            load_percent,
            during_batch_percent: load_without(batch, 1.0),
            with_failures_percent: load_without(batch + failures, 1.0),
            with_reconnects_percent: worst,
            peak_load_percent,
            matches: Vec::new(),
            fits: peak_load_percent.is_some_and(|peak| peak <= 100.0),
        }
    }

    /// Adds the load of the pool's match types.
    pub fn with_matches(self, matches: Vec<MatchLoad>) -> Self {
        Self { fits: self.fits && matches.iter().all(MatchLoad::fits), matches, ..self }
    }

    /// Returns the cause and the remedies if the load does not fit.
    pub fn verdict(&self) -> Result<(), String> {
        let Self { nodes, surge, batch, failures, .. } = self;
        match (self.with_reconnects_percent, self.peak_load_percent) {
            _ if self.fits => Ok(()),
            (None, _) => Err(format!(
                "with {batch} restarting and {failures} failed, none of {} would remain; use \
                 --surge 1 --max-unavailable 0, or lower --failures",
                nodes + surge
            )),
            _ if let Some(load) = self.matches.iter().find(|load| !load.fits()) => Err(format!(
                "{} matches of {} are running, and the remaining providers could host {}; add providers with \
                 --surge, raise provider.matches.capacity, or wait for fewer matches",
                load.matches, load.name, load.remaining_capacity
            )),
            (_, None) => {
                Err("the nodes do not report their capacity; give their load with --load".to_owned())
            }
            (_, Some(peak)) => Err(format!(
                "the remaining nodes would be at {peak:.0} % of their capacity; add nodes with --surge, lower \
                 --max-unavailable, or wait for fewer players"
            )),
        }
    }
}

impl fmt::Display for Estimate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let show = |percent: Option<f64>, of: &str| match percent {
            Some(percent) => format!("{percent:.0} % of {of}"),
            None if of == "capacity" => "unknown".to_owned(),
            None => "no node remains".to_owned(),
        };
        let (present, surge) = ("the present load", self.surge);
        let added = if surge > 0 { format!(", {surge} added") } else { String::new() };
        let rows = [
            (format!("{} nodes now", self.nodes), show(self.load_percent, "capacity")),
            (format!("{} restarting{added}", self.batch), show(self.during_batch_percent, present)),
            (format!("and {} failed", self.failures), show(self.with_failures_percent, present)),
            ("and their players reconnecting".to_owned(), show(self.with_reconnects_percent, present)),
        ];
        let peak = self.peak_load_percent.map(|peak| ("worst case".to_owned(), show(Some(peak), "capacity")));
        let matches = self.matches.iter().map(|MatchLoad { name, matches, remaining_capacity }| {
            (
                format!("matches of {name}"),
                format!("{matches}, with a remaining capacity of {remaining_capacity}"),
            )
        });
        let lines: Vec<_> = rows
            .into_iter()
            .chain(peak)
            .chain(matches)
            .map(|(case, load)| format!("  {case:<32} {load}"))
            .collect();
        f.write_str(&lines.join("\n"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn strategy(max_unavailable: u32, surge: u32) -> Strategy {
        Strategy { max_unavailable, surge, failures: 1, reconnect_factor: 3.0, load: None }
    }

    /// Holds: G-27, G-28.
    #[test]
    fn load_includes_a_failure_and_the_reconnects() {
        let estimate = Estimate::new(&strategy(2, 0), 20, Some(65.0));
        let cases =
            [estimate.during_batch_percent, estimate.with_failures_percent, estimate.with_reconnects_percent];
        assert_eq!(cases.map(|percent| percent.unwrap().round()), [111.0, 118.0, 153.0]);
        assert_eq!(estimate.verdict(), Ok(()));
        let refusal = Estimate::new(&strategy(2, 0), 20, Some(66.0)).verdict().unwrap_err();
        assert!(refusal.contains("101 % of their capacity"), "{refusal}");
    }

    #[test]
    fn plan_that_leaves_no_node_is_refused_at_any_load() {
        for (nodes, max_unavailable) in [(1, 1), (2, 1), (3, 2), (3, 100)] {
            let refusal =
                Estimate::new(&strategy(max_unavailable, 0), nodes, Some(0.0)).verdict().unwrap_err();
            assert!(refusal.contains("none of"), "{refusal}");
        }
    }

    #[test]
    fn matches_must_fit_although_the_players_do() {
        let verdict = |matches| {
            let load = MatchLoad { name: "Duel".to_owned(), matches, remaining_capacity: 30 };
            Estimate::new(&strategy(1, 0), 9, Some(1.0)).with_matches(vec![load]).verdict()
        };
        assert_eq!(verdict(30), Ok(()));
        assert!(verdict(31).unwrap_err().starts_with("31 matches of Duel are running"));
    }

    #[test]
    fn surge_keeps_the_present_load() {
        let estimate = Estimate::new(&strategy(0, 1), 2, Some(10.0));
        assert_eq!((estimate.during_batch_percent, estimate.peak_load_percent), (Some(100.0), Some(60.0)));
    }

    #[test]
    fn unknown_load_is_refused_until_it_is_given() {
        assert!(Estimate::new(&strategy(1, 0), 9, None).verdict().unwrap_err().contains("--load"));
        assert!(Estimate::new(&Strategy { load: Some(5.0), ..strategy(1, 0) }, 9, Some(99.0)).fits);
    }

    #[test]
    fn percentages_are_read_in_their_ordinary_forms() {
        assert_eq!(["60", "60%", " 60.0 %"].map(percent), [Ok(60.0); 3]);
        assert!(["", "0.6", "-1", "NaN", "inf", "1e9"].into_iter().all(|text| percent(text).is_err()));
    }
}
