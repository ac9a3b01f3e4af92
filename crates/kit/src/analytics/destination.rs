//! Writes one batch of JSON lines to a directory or an HTTP endpoint. The job that calls it retries.

use std::fs::{self, File};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use linkstead::Result;
use linkstead::crates::net::Tcp;
use linkstead::crates::node::fetch::{Url, UrlError};
use linkstead::crates::node::task::spawn_blocking;
use linkstead::routes::http::header::{AUTHORIZATION, CONTENT_TYPE};
use linkstead::routes::http::{HeaderValue, Request, StatusCode, Uri};

use crate::common::error::misconfigured;
use crate::settings::AnalyticsSettings;

pub(super) enum Destination {
    Directory { path: PathBuf, server: u32 },
    Endpoint(Box<Endpoint>),
}

pub(super) struct Endpoint {
    url: Url,
    /// The request without its body.
    head: Request<()>,
    timeout: Duration,
}

impl Destination {
    pub fn open(settings: &AnalyticsSettings, server: u32) -> Result<Option<Self>> {
        if let Some(url) = &settings.url {
            return Ok(Some(Self::Endpoint(Box::new(Endpoint::open(url, settings)?))));
        }

        let Some(path) = settings.directory.clone() else { return Ok(None) };
        if path.as_os_str().is_empty() || path.is_file() {
            return Err(invalid("directory", format_args!("\"{}\" is not a directory", path.display())));
        }
        Ok(Some(Self::Directory { path, server }))
    }

    /// Returns the number of events that were too large, once the destination has the others. An error names the
    /// destination and the cause.
    pub async fn send(&self, first_page: u64, text: String) -> Result<usize, String> {
        match self {
            Self::Endpoint(endpoint) => {
                endpoint.post(text).await.map_err(|why| format!("{}: {why}", endpoint.url))
            }
            Self::Directory { path, server } => {
                let directory = path.clone();
                let prefix = format!("{first_page:012}-{server}");
                let written = spawn_blocking(move || write_file(&directory, &prefix, &text)).await;
                written
                    .unwrap_or_else(|error| Err(error.into()))
                    .map(|()| 0)
                    .map_err(|why| format!("{}: {why}", path.display()))
            }
        }
    }
}

impl Endpoint {
    fn open(text: &str, settings: &AnalyticsSettings) -> Result<Self> {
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
            let value = HeaderValue::from_str(secret)
                .map_err(|_| invalid("authorization", "it has a control character"))?;
            head = head.header(AUTHORIZATION, value);
        }
        Ok(Self {
            url,
            head: head.body(()).map_err(|error| invalid("url", error))?,
            timeout: settings.timeout.0,
        })
    }

    /// Halves a batch that is too large for the endpoint, since its retries would hold back all later events.
    async fn post(&self, text: String) -> Result<usize, String> {
        let lines: Vec<_> = text.split_inclusive('\n').collect();
        let mut unsent = vec![&lines[..]];
        let mut too_large = 0;
        while let Some(part) = unsent.pop() {
            let (status, _) =
                self.url.send(&Tcp, self.head.clone().map(|()| part.concat()), self.timeout).await?;
            match status {
                StatusCode::PAYLOAD_TOO_LARGE if part.len() > 1 => {
                    let (first, second) = part.split_at(part.len() / 2);
                    unsent.extend([second, first]);
                }
                StatusCode::PAYLOAD_TOO_LARGE => too_large += 1,
                _ if status.is_success() => {}
                _ => return Err(format!("HTTP {status}")),
            }
        }
        Ok(too_large)
    }
}

/// A reader sees a whole file or none. The name has a hash, so that a repeated batch replaces only the same lines.
fn write_file(directory: &Path, prefix: &str, text: &str) -> io::Result<()> {
    fs::create_dir_all(directory)?;
    let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(text);
    let temporary = directory.join(format!("{prefix}-{hash:016x}.tmp"));

    let mut file = File::create(&temporary)?;
    if let Err(error) = file.write_all(text.as_bytes()).and_then(|()| file.sync_all()) {
        // The retries on a full disk would otherwise leave a file each.
        return fs::remove_file(&temporary).and(Err(error));
    }
    fs::rename(&temporary, temporary.with_extension("jsonl"))?;
    File::open(directory)?.sync_all()
}

fn invalid(key: &str, why: impl std::fmt::Display) -> linkstead::Error {
    misconfigured(&format!("game.kit.analytics.{key}"), why.to_string())
}
