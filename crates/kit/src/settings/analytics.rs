//! The section `[game.kit.analytics]`.

use std::path::PathBuf;

use linkstead::crates::node::config::mask_passwords;
use linkstead::embedding::BadSetting;
use linkstead::settings::{Secret, Size, Time};
use serde::{Serialize, Serializer};

section! {
    /// The destination of analytics events. Without one, only the daily counts are kept.
    AnalyticsSettings "analytics." {
        /// The directory that gets a file of JSON lines for each batch.
        directory: Option<PathBuf> = None;
        /// The URL that gets a POST of JSON lines for each batch. It needs `https`, except on loopback.
        #[serde(serialize_with = "without_query")]
        url: Option<String> = None;
        /// The header `Authorization` of those requests, such as `Bearer TOKEN`.
        authorization: Secret = Secret::default();
        /// A PEM file with the certificates to trust for the URL, instead of the system's.
        ca_file: Option<PathBuf> = None;
        /// The time for one request.
        timeout: Time = Time::secs(10), Time::millis(100)..=Time::secs(300);
        /// How long an event waits for others to fill its batch.
        interval: Time = Time::secs(30), Time::millis(100)..=Time::secs(3_600);
        /// Stored bytes of undelivered events per provider. Further events are dropped and counted.
        backlog_max: Size = Size::mib(256), Size::kib(16)..=Size::mib(65_536);
    }
}

impl AnalyticsSettings {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        if self.directory.is_some() && self.url.is_some() {
            let why = "events have one destination; remove this key or analytics.directory";
            return Err(BadSetting::new("game.kit", "analytics.url", why));
        }
        self.check_ranges()
    }
}

/// A collector often takes its key in the query.
fn without_query<S: Serializer>(url: &Option<String>, serializer: S) -> Result<S::Ok, S::Error> {
    let mask = |url: &str| url.split_once('?').map_or(url.to_owned(), |(head, _)| format!("{head}?***"));
    url.as_deref().map(|url| mask_passwords(&mask(url))).serialize(serializer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn printed_url_has_no_query() {
        let url = Some("https://collector.example/events?key=s3cret".to_owned());
        let printed = serde_json::json!(AnalyticsSettings { url, ..AnalyticsSettings::default() });
        assert_eq!(printed["url"], "https://collector.example/events?***");
    }
}
