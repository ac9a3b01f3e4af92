//! Writes one batch of JSON lines to a directory or an HTTP endpoint. The job that calls it retries.

use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use linkstead::crates::net::Network;
use linkstead::crates::node::fetch::{Url, UrlError};
use linkstead::crates::node::task::spawn_blocking;
use linkstead::embedding::BadSetting;
use linkstead::routes::http::header::{AUTHORIZATION, CONTENT_TYPE};
use linkstead::routes::http::{HeaderValue, Request, StatusCode, Uri};
use tokio::time::{Instant, sleep};

use crate::common::responses::{Pause, describe};
use crate::common::throttle::LogLimit;
use crate::settings::AnalyticsSettings;

const KEY_BYTES_MIN: usize = 8;

pub(super) enum Destination {
    Directory { path: PathBuf, server: u32 },
    Endpoint(Box<Endpoint>),
}

pub(super) struct Endpoint {
    url: Url,
    /// The request without its body.
    head: Request<()>,
    timeout: Duration,
    /// The lines of one request. It outlasts a failure, or a limit on the rate could end each attempt before a request fits.
    lines_max: AtomicUsize,
    pause: Pause,
    log: LogLimit,
}

impl Destination {
    /// Checks the settings that need no file, since another machine may have those.
    pub fn check(settings: &AnalyticsSettings) -> Result<(), BadSetting> {
        match settings.url.as_deref().map(|url| Endpoint::open(url, settings)) {
            Some(Err(bad)) if !bad.key.ends_with("ca_file") => Err(bad),
            _ => Ok(()),
        }
    }

    pub fn open(settings: &AnalyticsSettings, server: u32) -> Result<Option<Self>, BadSetting> {
        if let Some(url) = &settings.url {
            return Ok(Some(Self::Endpoint(Box::new(Endpoint::open(url, settings)?))));
        }

        let Some(path) = settings.directory.clone() else { return Ok(None) };
        if path.as_os_str().is_empty() || path.is_file() {
            return Err(invalid("directory", format_args!("\"{}\" is not a directory", path.display())));
        }
        Ok(Some(Self::Directory { path, server }))
    }

    /// Counts in `done` the first lines that need no further attempt, also if it fails. An error names the destination
    /// and the cause. `newest` has lines from the end of the backlog, to test an endpoint that refuses all of `text`.
    pub async fn send(
        &self,
        first_page: u64,
        text: String,
        newest: &str,
        done: &mut usize,
    ) -> Result<(), String> {
        match self {
            Self::Endpoint(endpoint) => {
                endpoint.post(&text, newest, done).await.map_err(|why| format!("{}: {why}", endpoint.url))
            }
            Self::Directory { path, server } => {
                let lines = text.lines().count();
                let directory = path.clone();
                let prefix = format!("{first_page:012}-{server}");
                let written = spawn_blocking(move || write_file(&directory, &prefix, &text)).await;
                let written = written.unwrap_or_else(|error| Err(error.into()));
                written.map_err(|why| format!("{}: {why}", path.display()))?;

                count_delivered(lines);
                *done = lines;
                Ok(())
            }
        }
    }
}

impl Endpoint {
    fn open(text: &str, settings: &AnalyticsSettings) -> Result<Self, BadSetting> {
        let url = Url::new(text, settings.ca_file.as_deref()).map_err(|error| {
            invalid(if matches!(error, UrlError::CaFile(_)) { "ca_file" } else { "url" }, error)
        })?;
        if url.is_exposed() {
            return Err(invalid("url", format_args!("{url} is not encrypted; use https")));
        }

        let uri: Uri = text.trim().parse().map_err(|error| invalid("url", error))?;
        let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
        let mut head =
            Request::post(format!("{}{query}", url.path())).header(CONTENT_TYPE, "application/x-ndjson");
        let secret = settings.authorization.expose().trim();
        if !secret.is_empty() {
            let value = HeaderValue::from_bytes(secret.as_bytes())
                .map_err(|_| invalid("authorization", "it has a control character"))?;
            head = head.header(AUTHORIZATION, value);
        }
        Ok(Self {
            url,
            head: head.body(()).map_err(|error| invalid("url", error))?,
            timeout: settings.timeout.0,
            lines_max: AtomicUsize::new(usize::MAX),
            pause: Pause::default(),
            log: LogLimit::default(),
        })
    }

    /// Halves a request that the endpoint cannot take, since its retries would hold back all later events.
    async fn post(&self, text: &str, newest: &str, done: &mut usize) -> Result<(), String> {
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        let last = newest.split_inclusive('\n').next_back().or(lines.last().copied());
        let mut accepted = None;
        while let Some(part) = lines[*done..].chunks(self.lines_max.load(Relaxed)).next() {
            let halve = || self.lines_max.store(part.len().div_ceil(2), Relaxed);
            // A body that is too large can also cause a timeout or a closed connection.
            let (status, why) = self.request(part).await.inspect_err(|_| halve())?;
            let is_invalid = matches!(status, StatusCode::BAD_REQUEST | StatusCode::UNPROCESSABLE_ENTITY);

            if status.is_success() {
                self.lines_max.fetch_max(part.len() + part.len() / 4 + 1, Relaxed);
                accepted = Some(part[0]);
                count_delivered(part.len());
            } else if !is_invalid && status != StatusCode::PAYLOAD_TOO_LARGE {
                return Err(why);
            } else if part.len() > 1 {
                halve();
                continue;
            } else if is_invalid {
                let random = lines[linkstead::random_number() as usize % lines.len()];
                let Some(other) = self.probe([accepted, last, Some(random)], part[0]).await else {
                    return Err(why);
                };
                accepted = Some(other);
                self.report_drop("refused", &why);
            } else {
                self.report_drop("too_large", &why);
            }
            *done += part.len();
        }
        Ok(())
    }

    /// Returns the status, and its description.
    async fn request(&self, lines: &[&str]) -> Result<(StatusCode, String), String> {
        let paused = self.pause.remaining();
        if !paused.is_zero() {
            sleep(paused).await;
        }

        // After a 413, the endpoint may close the connection before its body is complete.
        let has_reason = |it: &StatusCode| !it.is_success() && *it != StatusCode::PAYLOAD_TOO_LARGE;
        let request = self.head.clone().map(|()| lines.concat());
        let response = self.url.request(&Network::tcp(), request, self.timeout, has_reason).await?;
        self.pause.follow(&response);
        Ok((response.status(), describe(&response, &self.secrets())))
    }

    /// Returns the credential without its scheme, and the values in the query that are long enough to be keys.
    fn secrets(&self) -> Vec<&str> {
        let authorization = self.head.headers().get(AUTHORIZATION).and_then(|it| it.to_str().ok());
        let query = self.head.uri().query().unwrap_or_default();
        let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
        let credential = authorization.and_then(|it| it.rsplit(' ').next());
        values.filter(|it| it.len() >= KEY_BYTES_MIN).chain(credential).collect()
    }

    /// Returns another line that the endpoint accepts now. Without one, the endpoint may be at fault and not the event.
    async fn probe<'a>(&self, others: [Option<&'a str>; 3], refused: &str) -> Option<&'a str> {
        for line in others.into_iter().flatten() {
            if line != refused && self.request(&[line]).await.is_ok_and(|(status, _)| status.is_success()) {
                return Some(line);
            }
        }
        None
    }

    fn report_drop(&self, cause: &'static str, why: &str) {
        metrics::counter!("linkstead_kit_analytics_dropped_total", "cause" => cause).increment(1);
        if let Some(dropped) = self.log.count(Instant::now()) {
            tracing::warn!(
                dropped,
                "failed to deliver an analytics event to {}: {why}; dropping it",
                self.url
            );
        }
    }
}

fn count_delivered(events: usize) {
    metrics::counter!("linkstead_kit_analytics_delivered_total").increment(events as u64);
}

/// A reader sees a whole file or none. The name has a hash, so that a repeated batch replaces only the same lines.
fn write_file(directory: &Path, prefix: &str, text: &str) -> io::Result<()> {
    platform::files::private_dirs().recursive(true).create(directory)?;
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(text);
    let temporary = directory.join(format!("{prefix}-{hash:016x}.tmp"));

    let mut file =
        platform::files::private_options().write(true).create(true).truncate(true).open(&temporary)?;
    if let Err(error) = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()) {
        // The retries on a full disk would otherwise leave a file each.
        return fs::remove_file(&temporary).and(Err(error));
    }
    platform::files::rename(&temporary, &temporary.with_extension("jsonl"))?;
    platform::files::sync(directory)
}

fn invalid(key: &str, why: impl std::fmt::Display) -> BadSetting {
    BadSetting { key: format!("game.kit.analytics.{key}"), why: why.to_string() }
}
