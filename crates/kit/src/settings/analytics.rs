//! The section `[game.kit.analytics]`.

use std::path::PathBuf;

use linkstead::embedding::BadSetting;
use linkstead::settings::{Secret, Size, Time};

section! {
    /// The destination of analytics events. Without one, only the daily counts are kept.
    AnalyticsSettings "analytics." {
        /// The directory that gets a file of JSON lines for each batch.
        directory: Option<PathBuf> = None;
        /// The URL that gets a POST of JSON lines for each batch. It needs `https`, except on loopback.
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
