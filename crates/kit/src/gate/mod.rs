//! Refuses the kit's client requests that are switched off or too frequent. Calls of the game do not pass it.

mod classes;

use std::collections::HashMap;
use std::sync::Arc;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::prelude::*;
use linkstead::requests::{Interceptor, Protocol};

use self::classes::{
    ATTEMPTS, EDITS, EXPORTS, INVITATIONS, LINES, POSTINGS, RANKINGS, RECEIPTS, REPORTS, SEARCHES,
};
use crate::common::Common;
use crate::common::error::KitError;
use crate::common::throttle::Throttle;
use crate::settings::Rates;

/// The rate limits of each of the kit's requests, by name; `None` if it is switched off.
pub(crate) struct Gate(HashMap<&'static str, Option<Vec<Arc<Throttle>>>>);

impl Gate {
    pub fn open(setup: &Setup, requests: &[&'static str], disabled: &[String]) -> Result<Self> {
        let settings = &Common::open(setup)?.settings;
        let rates = &settings.rates;
        let general =
            Arc::new(Throttle::per_minute(rates.requests_per_minute).named("rates.requests_per_minute"));
        let mut rules: HashMap<_, _> =
            requests.iter().map(|name| (*name, Some(vec![general.clone()]))).collect();
        for (limits, replaces) in [(own_rates(rates), true), (daily_rates(rates), false)] {
            for (names, throttle) in limits {
                let throttle = Arc::new(throttle);
                for name in names {
                    // The part is compiled, but the game has not enabled it.
                    let Some(Some(throttles)) = rules.get_mut(name) else { continue };
                    if replaces {
                        throttles.clear();
                    }
                    throttles.push(throttle.clone());
                }
            }
        }

        for name in disabled.iter().chain(&settings.disabled) {
            rules.insert(find(requests, name).map_err(StartError::from)?, None);
        }

        // The view has the same offers as the request.
        #[cfg(feature = "economy")]
        if let Some(None) = rules.get(crate::economy::ShopRequests::OFFERS.name) {
            rules.insert(crate::economy::ShopRequests::LIVE_OFFERS.name, None);
        }
        Ok(Self(rules))
    }
}

/// Requests that share a limit.
type Class = (classes::Requests, Throttle);

/// Returns the limits that replace the general one.
fn own_rates(rates: &Rates) -> Vec<Class> {
    vec![
        (LINES, Throttle::per_minute(rates.lines_per_minute).named("rates.lines_per_minute")),
        (
            INVITATIONS,
            Throttle::per_minute(rates.invitations_per_minute).named("rates.invitations_per_minute"),
        ),
        (SEARCHES, Throttle::per_minute(rates.searches_per_minute).named("rates.searches_per_minute")),
        (RANKINGS, Throttle::per_minute(rates.rankings_per_minute).named("rates.rankings_per_minute")),
        (EDITS, Throttle::per_hour(rates.edits_per_hour).named("rates.edits_per_hour")),
        (REPORTS, Throttle::per_hour(rates.reports_per_hour).named("rates.reports_per_hour")),
        (EXPORTS, Throttle::per_hour(rates.exports_per_hour).named("rates.exports_per_hour")),
        (RECEIPTS, Throttle::per_minute(rates.receipts_per_minute).named("rates.receipts_per_minute")),
        (
            classes::SAVE_WRITES,
            Throttle::per_minute(rates.save_writes_per_minute).named("rates.save_writes_per_minute"),
        ),
        (
            classes::SAVE_READS,
            Throttle::per_minute(rates.save_reads_per_minute).named("rates.save_reads_per_minute"),
        ),
        (ATTEMPTS, Throttle::per_minute(rates.attempts_per_minute).named("rates.attempts_per_minute")),
    ]
}

/// Returns the further limits of the requests whose data stays for weeks, or that use a store's quota. Their defaults
/// follow the other rates, so a game that has raised those is not held back.
fn daily_rates(rates: &Rates) -> Vec<Class> {
    let lines = rates.lines_per_day.unwrap_or(rates.lines_per_minute.saturating_mul(60));
    let ledger = rates.ledger_requests_per_day.unwrap_or(rates.requests_per_minute.saturating_mul(2));
    let receipts = rates.receipts_per_day.unwrap_or(rates.receipts_per_minute.saturating_mul(20));
    vec![
        (RECEIPTS, Throttle::per_day(receipts).named("rates.receipts_per_day")),
        (LINES, Throttle::per_day(lines).named("rates.lines_per_day")),
        (POSTINGS, Throttle::per_day(ledger).named("rates.ledger_requests_per_day")),
    ]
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
