//! Refuses the kit's client requests that are switched off or too frequent. Calls of the game do not pass it.

use std::collections::HashMap;
use std::sync::Arc;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::prelude::*;
use linkstead::requests::{Interceptor, Protocol};

use crate::common::Common;
use crate::common::error::KitError;
use crate::common::part::Rate;
use crate::common::throttle::Throttle;
use crate::settings::Rates;

/// The rate limits of each of the kit's requests, by name; `None` if it is switched off.
pub(crate) struct Gate(HashMap<&'static str, Option<Vec<Arc<Throttle>>>>);

/// Declares a view that is switched off with the request whose data it shows.
pub(crate) struct ViewOf {
    pub request: &'static str,
    pub view: &'static str,
}

impl Gate {
    pub fn open(setup: &Setup) -> Result<Self> {
        let common = Common::open(setup)?;
        let Common { settings, registry, .. } = &*common;
        let general = Throttle::per_minute(settings.rates.requests_per_minute);
        let general = Arc::new(general.named("rates.requests_per_minute"));

        let mut classes = HashMap::new();
        let mut rules = HashMap::new();
        for &name in &registry.requests {
            let class = registry.rates.iter().find(|(request, _)| *request == name).map(|(_, class)| *class);
            let throttles =
                classes.entry(class).or_insert_with(|| throttles(class, &settings.rates, &general));
            rules.insert(name, Some(throttles.clone()));
        }

        for name in registry.disabled.iter().chain(&settings.disabled) {
            rules.insert(find(&registry.requests, name).map_err(StartError::from)?, None);
        }
        for ViewOf { request, view } in registry.declared() {
            if matches!(rules.get(request), Some(None)) {
                rules.insert(view, None);
            }
        }
        Ok(Self(rules))
    }
}

/// Returns the limits that the requests of a class share.
fn throttles(class: Option<Rate>, rates: &Rates, general: &Arc<Throttle>) -> Vec<Arc<Throttle>> {
    macro_rules! limit {
        ($per:ident, $key:ident $(, $default:expr)?) => {
            Arc::new(Throttle::$per(rates.$key$(.unwrap_or($default))?).named(concat!("rates.", stringify!($key))))
        };
    }

    // The daily limits are for requests whose data stays for weeks, or that use a store's quota. Their defaults follow
    // the other rates, so a game that has raised those is not held back.
    match class {
        None => vec![general.clone()],
        Some(Rate::Attempts) => vec![limit!(per_minute, attempts_per_minute)],
        Some(Rate::Edits) => vec![limit!(per_hour, edits_per_hour)],
        Some(Rate::Exports) => vec![limit!(per_hour, exports_per_hour)],
        Some(Rate::Invitations) => vec![limit!(per_minute, invitations_per_minute)],
        Some(Rate::Lines) => vec![
            limit!(per_minute, lines_per_minute),
            limit!(per_day, lines_per_day, rates.lines_per_minute.saturating_mul(60)),
        ],
        Some(Rate::Matchmaking) => vec![limit!(per_minute, matchmaking_per_minute)],
        Some(Rate::Postings) => vec![
            general.clone(),
            limit!(per_day, ledger_requests_per_day, rates.requests_per_minute.saturating_mul(2)),
        ],
        Some(Rate::Rankings) => vec![limit!(per_minute, rankings_per_minute)],
        Some(Rate::Receipts) => vec![
            limit!(per_minute, receipts_per_minute),
            limit!(per_day, receipts_per_day, rates.receipts_per_minute.saturating_mul(20)),
        ],
        Some(Rate::Reports) => vec![limit!(per_hour, reports_per_hour)],
        Some(Rate::SaveReads) => vec![limit!(per_minute, save_reads_per_minute)],
        Some(Rate::SaveWrites) => vec![limit!(per_minute, save_writes_per_minute)],
        Some(Rate::Searches) => vec![limit!(per_minute, searches_per_minute)],
    }
}

/// Finds a request that is to be switched off.
pub(crate) fn find(requests: &[&'static str], name: &str) -> Result<&'static str, BadSetting> {
    let why = || format!("no enabled part has a request {name:?}; use one of {}", requests.join(", "));
    let found = requests.iter().copied().find(|request| *request == name);
    found.ok_or_else(|| BadSetting { key: "game.kit.disabled".to_owned(), why: why() })
}

impl Interceptor for Gate {
    async fn before(&self, cx: &Cx, protocol: &Protocol) -> Result<()> {
        match self.0.get(protocol.name) {
            Some(Some(throttles)) => throttles.iter().try_for_each(|throttle| throttle.take(cx.account())),
            Some(None) => Err(KitError::Disabled.into()),
            None => Ok(()),
        }
    }
}
