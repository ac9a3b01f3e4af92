//! The flags of a game's `simulate` subcommand.

use std::ops::RangeInclusive;

/// clap does not require a flag that conflicts with a given one, so each flag of one seed lists these.
const OF_MANY_SEEDS: [&str; 5] = ["seeds", "keep_going", "twice", "jobs", "timeout"];

/// Flags of `simulate`.
#[derive(Debug, Clone, clap::Args)]
#[non_exhaustive]
pub struct SimulateArgs {
    /// The seeds to run, such as 0..1000 or 7..=9.
    #[arg(long, value_name = "FROM..TO", default_value = "0..100", value_parser = parse_seeds)]
    pub seeds: RangeInclusive<u64>,
    /// Run only this seed, in this process, and print its faults.
    #[arg(long, conflicts_with_all = OF_MANY_SEEDS)]
    pub seed: Option<u64>,
    /// Inject only these faults of the seed, such as 1,4; or `none`.
    #[arg(long, value_name = "NUMBERS", requires = "seed", conflicts_with_all = OF_MANY_SEEDS, value_parser = parse_faults)]
    pub faults: Option<FaultNumbers>,
    /// Print the logs of all nodes [default filter: info].
    #[arg(long, value_name = "FILTER", requires = "seed", conflicts_with_all = OF_MANY_SEEDS, num_args = 0..=1, default_missing_value = "info", value_parser = parse_log)]
    pub log: Option<String>,
    /// Print the seed's result as one JSON object.
    #[arg(long, requires = "seed", conflicts_with_all = OF_MANY_SEEDS)]
    pub json: bool,
    /// Exit when standard input closes, so that a hung seed does not outlive its search.
    #[arg(long, hide = true, requires = "seed")]
    pub until_input_closes: bool,
    /// Number of bots.
    #[arg(long, default_value_t = 12, value_parser = clap::value_parser!(u32).range(1..=1_000))]
    pub bots: u32,
    /// The type name of the bots' scenario, if the game has several.
    #[arg(long, value_name = "NAME")]
    pub scenario: Option<String>,
    /// The virtual time in which faults happen.
    #[arg(long, default_value_t = 20, value_parser = clap::value_parser!(u64).range(1..=1_800))]
    pub seconds: u64,
    /// Number of providers.
    #[arg(long, default_value_t = 3, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub providers: u16,
    /// Number of gateways.
    #[arg(long, default_value_t = 2, value_parser = clap::value_parser!(u16).range(1..=8))]
    pub linkds: u16,
    /// Then give one provider a fault that stays, and check that the others serve in its place.
    #[arg(long)]
    pub lasting_fault: bool,
    /// List every seed that fails, and shorten no plan.
    #[arg(long)]
    pub keep_going: bool,
    /// Run each seed twice, to check that it replays.
    #[arg(long)]
    pub twice: bool,
    /// Number of seeds that run at once [default: the number of cores].
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=1_024))]
    pub jobs: Option<u16>,
    /// The real seconds after which a seed counts as hung.
    #[arg(long, value_name = "SECONDS", default_value_t = 300, value_parser = clap::value_parser!(u64).range(1..=86_400))]
    pub timeout: u64,
}

/// The value of `--faults`.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FaultNumbers(pub Vec<u32>);

impl SimulateArgs {
    /// Returns the flags that run one seed again, with all its faults or with these.
    pub(super) fn replay(&self, seed: u64, faults: Option<&[u32]>) -> Vec<String> {
        let mut flags = vec![format!("--seed={seed}")];
        flags.extend(faults.map(|numbers| {
            let numbers: Vec<_> = numbers.iter().map(u32::to_string).collect();
            format!("--faults={}", if numbers.is_empty() { "none".to_owned() } else { numbers.join(",") })
        }));

        let Self { bots, seconds, providers, linkds, .. } = self;
        flags.extend([format!("--bots={bots}"), format!("--seconds={seconds}")]);
        flags.extend([format!("--providers={providers}"), format!("--linkds={linkds}")]);
        flags.extend(self.scenario.iter().map(|name| format!("--scenario={name}")));
        flags.extend(self.lasting_fault.then(|| "--lasting-fault".to_owned()));
        flags
    }
}

fn parse_seeds(text: &str) -> Result<RangeInclusive<u64>, String> {
    let usage = || "expected a range such as 0..1000 or 7..=9".to_owned();
    let number = |text: &str| text.trim().replace('_', "").parse::<u64>().map_err(|_| usage());
    let Some((first, end)) = text.split_once("..") else {
        let seed = number(text)?;
        return Err(format!("write --seeds 0..{seed} for that many seeds, or --seed {seed} for that one"));
    };

    let first = number(first)?;
    let last = match end.strip_prefix('=') {
        Some(last) => Some(number(last)?),
        None => number(end)?.checked_sub(1),
    };
    let last = last.filter(|last| first <= *last).ok_or("the range has no seed; its end is not included")?;
    Ok(first..=last)
}

fn parse_log(text: &str) -> Result<String, String> {
    match node::telemetry::level_mistake(text) {
        Some(mistake) => Err(format!("{mistake}; use a level, or directives such as info,linkd=debug")),
        None => Ok(text.to_owned()),
    }
}

fn parse_faults(text: &str) -> Result<FaultNumbers, String> {
    if text.eq_ignore_ascii_case("none") {
        return Ok(FaultNumbers(Vec::new()));
    }

    let numbers: Result<_, _> = text.split(',').map(|number| number.trim().parse()).collect();
    numbers.map(FaultNumbers).map_err(|_| "expected numbers such as 1,4, or `none`".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_are_ranges_as_in_rust() {
        assert_eq!(parse_seeds("0..1_000"), Ok(0..=999));
        assert_eq!(parse_seeds(" 7 ..= 9"), Ok(7..=9));
        assert!(parse_seeds("50").unwrap_err().contains("--seeds 0..50"));
        for bad in ["3..3", "0..0", "9..=7", "..5", "1..", "a..b", "-1..2", ""] {
            assert!(parse_seeds(bad).is_err(), "{bad}");
        }
    }
}
