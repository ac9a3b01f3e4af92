//! Reloads certificate files periodically and on SIGHUP. Valid new content is used for new handshakes.
//! Invalid content leaves the old certificates in use and sets a warning until it is fixed.

use std::time::Duration;

use net::tls::{Material, MaterialError};

use super::files::{Files, unix_seconds};
use crate::ops::Readiness;
use crate::signal::ReloadTrigger;

/// Days before a certificate's expiry at which a warning is logged.
const DAYS: [i64; 3] = [30, 7, 1];
const DAY: i64 = 86_400;

/// The names of a set of certificates: in logs and metrics, and in the warnings of the ops port.
#[derive(Debug, Clone, Copy)]
pub(super) struct Labels {
    pub name: &'static str,
    pub alarm: &'static str,
}

type Replace = Box<dyn Fn(&Material) -> Result<(), MaterialError> + Send>;

pub(super) struct Reloader {
    labels: Labels,
    files: Files,
    /// The digest of the content in use.
    digest: u64,
    not_after: i64,
    replace: Replace,
    readiness: Readiness,
    /// The failure that was reported last, so that it is reported once.
    failure: Option<String>,
    /// The fewest days left that were reported.
    warned_days: i64,
}

impl Reloader {
    pub fn new(
        labels: Labels,
        files: Files,
        digest: u64,
        (_, not_after): (i64, i64),
        replace: Replace,
        readiness: Readiness,
    ) -> Self {
        let (failure, warned_days) = (None, i64::MAX);
        Self { labels, files, digest, not_after, replace, readiness, failure, warned_days }
    }

    /// Never ends by itself.
    pub async fn run(mut self, look: Duration) {
        let mut trigger = ReloadTrigger::new(look);
        self.look(false);
        loop {
            let forced = trigger.next().await;
            self.look(forced);
        }
    }

    /// Checks the files once. `forced`: an operator requested it, so the result is logged even without a
    /// change.
    pub fn look(&mut self, forced: bool) {
        // An alert on an increase needs the series before its first event.
        metrics::counter!("linkstead_tls_reload_failed_total", "use" => self.labels.name).increment(0);
        match self.renew() {
            Ok(renewed) => {
                if renewed || forced {
                    let (certificates, renewed) = (self.labels.name, renewed);
                    tracing::info!(certificates, renewed, "reloaded the certificates");
                }
                if renewed {
                    metrics::counter!("linkstead_tls_reloads_total", "use" => self.labels.name).increment(1);
                }
                self.failure = None;
                self.readiness.calm(self.labels.alarm);
            }
            Err(why) => self.alarm(why, forced),
        }
        self.watch_time();
    }

    /// Returns whether new content was installed.
    fn renew(&mut self) -> Result<bool, String> {
        let (material, digest) = self.files.read().map_err(|bad| bad.to_string())?;
        if digest == self.digest {
            return Ok(false);
        }
        (self.replace)(&material).map_err(|error| self.files.bad("cert", error).to_string())?;
        self.digest = digest;
        (_, self.not_after) = material.validity();
        self.warned_days = i64::MAX;
        Ok(true)
    }

    fn alarm(&mut self, why: String, forced: bool) {
        if forced || self.failure.as_ref() != Some(&why) {
            metrics::counter!("linkstead_tls_reload_failed_total", "use" => self.labels.name).increment(1);
            let certificates = self.labels.name;
            tracing::error!(certificates, %why, "failed to reload the certificates; keeping the old ones");
        }
        self.readiness.warn(self.labels.alarm, why.clone());
        self.failure = Some(why);
    }

    fn watch_time(&mut self) {
        let left = self.not_after - unix_seconds();
        metrics::gauge!("linkstead_certificate_expires_seconds", "use" => self.labels.name).set(left as f64);
        let days = DAYS.into_iter().rev().find(|days| left < days * DAY);
        let Some(days) = days.map(|days| if left <= 0 { 0 } else { days }) else { return };
        if days < self.warned_days {
            self.warned_days = days;
            let certificates = self.labels.name;
            if days == 0 {
                tracing::error!(
                    certificates,
                    "the certificate has expired: existing connections continue and new ones are \
                         rejected; issue a new one"
                );
            } else {
                tracing::warn!(
                    certificates,
                    seconds_left = left,
                    "the certificate expires soon; issue a new one"
                );
            }
        }
    }
}
