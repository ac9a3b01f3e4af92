//! Refuses the kit's client requests that are switched off or too frequent. Calls of the game do not pass it.

use std::collections::HashMap;
use std::sync::Arc;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::prelude::*;
use linkstead::requests::{Interceptor, Protocol};

use crate::common::Common;
use crate::common::error::KitError;
use crate::common::throttle::Throttle;

/// The rate limit of each of the kit's requests, by name; `None` if it is switched off.
pub(crate) struct Gate(HashMap<&'static str, Option<Arc<Throttle>>>);

impl Gate {
    pub fn open(setup: &Setup, requests: &[&'static str], disabled: &[String]) -> Result<Self> {
        let settings = &Common::open(setup)?.settings;
        let rates = &settings.rates;
        let invitations =
            ["Friends.request", "Guilds.join", "Guilds.invite", "Parties.invite", "Trades.begin"];
        let edits = ["Profiles.rename", "Guilds.found", "Guilds.edit", "Guilds.set_ranks"];
        let attempts = [
            "Accounts.link",
            "Passwords.change",
            "Passwords.verify_email",
            "Accounts.prove",
            "Accounts.revoke_authorization",
            "Passwords.change_email",
            "Passwords.confirm_email",
        ];
        let rankings =
            ["Leaderboards.top", "Leaderboards.around", "Leaderboards.friends", "Leaderboards.guild"];
        let classes: [(&[&str], Throttle); 10] = [
            (requests, Throttle::per_minute(rates.requests_per_minute).named("rates.requests_per_minute")),
            (&["Chat.send"], Throttle::per_minute(rates.lines_per_minute).named("rates.lines_per_minute")),
            (
                &invitations,
                Throttle::per_minute(rates.invitations_per_minute).named("rates.invitations_per_minute"),
            ),
            (
                &["Profiles.search", "Guilds.search"],
                Throttle::per_minute(rates.searches_per_minute).named("rates.searches_per_minute"),
            ),
            (&rankings, Throttle::per_minute(rates.rankings_per_minute).named("rates.rankings_per_minute")),
            (&edits, Throttle::per_hour(rates.edits_per_hour).named("rates.edits_per_hour")),
            (&["Chat.report"], Throttle::per_hour(rates.reports_per_hour).named("rates.reports_per_hour")),
            (
                &["Privacy.export_data"],
                Throttle::per_hour(rates.exports_per_hour).named("rates.exports_per_hour"),
            ),
            (
                &["Purchases.redeem"],
                Throttle::per_minute(rates.receipts_per_minute).named("rates.receipts_per_minute"),
            ),
            (&attempts, Throttle::per_minute(rates.attempts_per_minute).named("rates.attempts_per_minute")),
        ];
        let mut rules = HashMap::new();
        for (names, throttle) in classes {
            let throttle = Some(Arc::new(throttle));
            // A game may have its own module with the name of a part that it has not enabled.
            let names = names.iter().filter(|name| requests.contains(name));
            rules.extend(names.map(|name| (*name, throttle.clone())));
        }
        for name in disabled.iter().chain(&settings.disabled) {
            rules.insert(find(requests, name).map_err(StartError::from)?, None);
        }
        Ok(Self(rules))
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
            Some(Some(throttle)) => throttle.take(cx.account()),
            Some(None) => Err(KitError::Disabled.into()),
            None => Ok(()),
        }
    }
}
