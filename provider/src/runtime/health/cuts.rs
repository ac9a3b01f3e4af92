//! Core: selects the providers that give way when some providers cannot reach each other or a gateway. All providers read the same reports,
//! so they agree, and at least one of them stays.

use std::collections::{BTreeMap, BTreeSet};

use super::standing::Cut;

/// For each provider that has its records, the providers and gateways that it does not reach.
pub type Reports<'a> = BTreeMap<&'a str, BTreeSet<&'a str>>;

/// Returns why `own` must give way, if it must.
pub fn find(own: &str, mut reports: Reports<'_>, linkds: &BTreeSet<&str>) -> Option<Cut> {
    // First, because a dead provider reports no gateway, and must not count as the best.
    while let Some((worst, others)) = most_cut_off(&reports) {
        if worst == own {
            let cause = format!("the mesh fails between it and {}; check the network", others.join(", "));
            return Some(Cut { cause, is_confirmed: reports.values().any(|report| report.contains(own)) });
        }
        reports.remove(worst);
    }

    let missing = |report: &BTreeSet<&str>| report.iter().filter(|name| linkds.contains(*name)).count();
    let report = reports.get(own)?;
    reports.values().any(|other| missing(other) < missing(report)).then(|| {
        let names: Vec<_> = report.iter().copied().filter(|name| linkds.contains(name)).collect();
        let cause =
            format!("it does not reach {}, unlike another provider; check the network", names.join(", "));
        Cut { cause, is_confirmed: true }
    })
}

/// Returns the provider with the most failed links, and their other ends. Of two, it is the one that is not reached.
fn most_cut_off<'a>(reports: &Reports<'a>) -> Option<(&'a str, Vec<&'a str>)> {
    let mut links = BTreeMap::<&str, (BTreeSet<&str>, usize)>::new();
    for (&reporter, report) in reports {
        for &unreached in report.iter().filter(|name| **name != reporter && reports.contains_key(*name)) {
            links.entry(reporter).or_default().0.insert(unreached);
            let (others, reporters) = links.entry(unreached).or_default();
            others.insert(reporter);
            *reporters += 1;
        }
    }

    let worst = links.into_iter().max_by_key(|(_, (others, reporters))| (others.len(), *reporters));
    worst.map(|(provider, (others, _))| (provider, others.into_iter().collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The providers are `a`, `b` and so on, and the gateways `x` and `y`.
    fn giving_way(unreached: &[&'static str]) -> String {
        let names = ["a", "b", "c", "d"].into_iter().zip(unreached);
        let reports: Reports<'_> =
            names.map(|(name, report)| (name, report.split_whitespace().collect())).collect();
        let gives_way = |name: &&str| find(name, reports.clone(), &BTreeSet::from(["x", "y"])).is_some();
        reports.keys().copied().filter(gives_way).collect()
    }

    #[test]
    fn provider_with_the_most_failed_links_gives_way() {
        assert_eq!(giving_way(&["", "", ""]), "");
        assert_eq!(giving_way(&["b c", "a", "a"]), "a");
        assert_eq!(giving_way(&["b c", "", ""]), "a");
        assert_eq!(giving_way(&["", "a", "a"]), "a");
    }

    #[test]
    fn dead_providers_confirm_no_cut() {
        let is_confirmed = |of_b: &[&'static str]| {
            let reports = [("a", &["b", "c"][..]), ("b", of_b), ("c", &[])];
            let reports = reports.map(|(name, report)| (name, report.iter().copied().collect()));
            find("a", reports.into(), &BTreeSet::new()).unwrap().is_confirmed
        };
        assert!(is_confirmed(&["a"]) && !is_confirmed(&[]));
    }

    #[test]
    fn one_side_of_a_cut_stays() {
        assert_eq!(giving_way(&["b", "a"]), "b");
        assert_eq!(giving_way(&["", "a"]), "a");
        assert_eq!(giving_way(&["c d", "c d", "a b", "a b"]), "cd");
        assert_eq!(giving_way(&["b c", "a c", "a b"]), "bc");
    }

    #[test]
    fn gateway_counts_only_if_a_living_provider_reaches_it() {
        assert_eq!(giving_way(&["x", "", ""]), "a");
        assert_eq!(giving_way(&["x", "x", "x"]), "");
        assert_eq!(giving_way(&["x c", "x c", ""]), "c");
    }
}
