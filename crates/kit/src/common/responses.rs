//! Reads the failures of other HTTP services: their reason, and the pause that they ask for. It sends no request.

use std::time::Duration;

use linkstead::crates::node::clock::unix_seconds;
use linkstead::routes::http::header::RETRY_AFTER;
use linkstead::routes::http::{Response, StatusCode};
use parking_lot::Mutex;
use serde_json::Value;
use tokio::time::Instant;

/// The longest `Retry-After` that is honoured, so that one wrong header does not stop a sender for days.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);
const REASON_CHARS_MAX: usize = 300;
/// A word of this length is probably a token or a key.
const SECRET_BYTES_MIN: usize = 32;

/// The time before which a provider sends no request to a service.
#[derive(Default)]
pub(crate) struct Pause(Mutex<Option<Instant>>);

impl Pause {
    pub fn remaining(&self) -> Duration {
        self.0.lock().map_or(Duration::ZERO, |until| until.saturating_duration_since(Instant::now()))
    }

    pub fn extend(&self, delay: Duration) {
        let until = &mut *self.0.lock();
        *until = (*until).max(Some(Instant::now() + delay.min(PAUSE_MAX)));
    }

    /// Honours the `Retry-After` of an overloaded or failing service, in seconds or as a date.
    pub fn follow(&self, response: &Response<Vec<u8>>) {
        let status = response.status();
        if status != StatusCode::TOO_MANY_REQUESTS && !status.is_server_error() {
            return;
        }

        let Some(text) = response.headers().get(RETRY_AFTER).and_then(|it| it.to_str().ok()) else { return };
        let until_date = || {
            let date_ms = super::unix_ms(httpdate::parse_http_date(text).ok()?);
            (date_ms / 1_000).checked_sub(unix_seconds())
        };
        self.extend(Duration::from_secs(text.parse().ok().or_else(until_date).unwrap_or(0)));
    }
}

/// Returns the status and the service's reason, as one short line for the log. The body may quote the request, so
/// `secrets` and all long words are masked.
pub(crate) fn describe(response: &Response<Vec<u8>>, secrets: &[&str]) -> String {
    // The body of a success is no reason, and may be a credential.
    let body = String::from_utf8_lossy(if response.status().is_success() { &[] } else { response.body() });
    let json: Value = serde_json::from_str(&body).unwrap_or_default();
    let reason = json["error"]["message"].as_str().unwrap_or(&body);
    let secrets = secrets.iter().filter(|it| !it.is_empty());
    let reason = secrets.fold(reason.to_owned(), |text, secret| text.replace(secret, "***"));

    let is_separator = |it: char| !it.is_ascii_alphanumeric() && !"_-+".contains(it);
    let mut line = String::new();
    for piece in reason.split_inclusive(is_separator).take(REASON_CHARS_MAX) {
        let word = piece.trim_end_matches(is_separator);
        line += if word.len() < SECRET_BYTES_MIN { word } else { "***" };
        line += &piece[word.len()..].replace(char::is_control, " ");
    }

    match line.trim() {
        "" => format!("HTTP {}", response.status()),
        line => format!("HTTP {} ({line:.REASON_CHARS_MAX$})", response.status()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn response(status: u16, retry_after: &str, body: &str) -> Response<Vec<u8>> {
        Response::builder().status(status).header(RETRY_AFTER, retry_after).body(body.into()).unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn retry_after_is_seconds_or_a_date_and_bounded() {
        for (status, header, seconds) in [
            (429, "7", 7),
            (503, "18446744073709551615", 3_600),
            (503, "Fri, 31 Dec 9999 23:59:59 GMT", 3_600),
            (503, "Sun, 06 Nov 1994 08:49:37 GMT", 0),
            (429, "soon", 0),
            (400, "7", 0),
        ] {
            let pause = Pause::default();
            pause.follow(&response(status, header, ""));
            assert_eq!(pause.remaining(), Duration::from_secs(seconds), "{status} {header}");
        }
    }

    #[test]
    fn reason_is_one_short_line_without_secrets() {
        let body = format!("bad key s3cret\nor token {}.", "Ab_1".repeat(10));
        let line = describe(&response(403, "", &body), &["s3cret", ""]);
        assert_eq!(line, "HTTP 403 Forbidden (bad key *** or token ***.)");
        assert!(describe(&response(500, "", &"wordy ".repeat(10_000)), &[]).len() < 350);
    }
}
