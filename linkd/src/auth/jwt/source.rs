//! The location of a JSON Web Key Set, and how it is read: from a file, or by one HTTP request.

use std::path::PathBuf;
use std::time::Duration;

use net::Network;
use node::config::BadSetting;
use node::fetch::{BYTES_MAX, Url, UrlError};
use node::files;

use crate::auth::config::JwtConfig;

/// Time for one request, from the name lookup to the last byte.
const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// A file or URL.
pub enum Source {
    File(PathBuf),
    Url(Url),
}

impl Source {
    /// Validates the settings and reads the CA certificates. Returns `None` if no key set is configured.
    pub fn new(config: &JwtConfig) -> Result<Option<Self>, BadSetting> {
        let (file, ca) = (&config.jwks_file, &config.jwks_ca_file);
        let bad = |key, why: &str| Err(BadSetting::new("linkd.jwt", key, why));
        let source = match (file.as_os_str().is_empty(), config.jwks_url.is_empty()) {
            (true, true) => None,
            (false, false) => return bad("jwks_url", "linkd.jwt.jwks_file is also set; remove one of them"),
            (false, true) if file.to_string_lossy().contains("://") => {
                return bad("jwks_file", "this is a URL; set it as linkd.jwt.jwks_url");
            }
            (false, true) => Some(Self::File(file.clone())),
            (true, false) => Some(Self::Url(url(config)?)),
        };
        if !ca.as_os_str().is_empty() && !matches!(&source, Some(Self::Url(url)) if url.is_https()) {
            return bad("jwks_ca_file", "it needs an https URL in linkd.jwt.jwks_url");
        }
        Ok(source)
    }

    /// Returns the path, or the URL without its query, which may hold an access key.
    pub fn name(&self) -> String {
        match self {
            Self::File(path) => path.display().to_string(),
            Self::Url(url) => url.to_string(),
        }
    }

    /// Returns whether the keys cross a network unauthenticated.
    pub fn is_exposed(&self) -> bool {
        matches!(self, Self::Url(url) if url.is_exposed())
    }

    /// Reads a file on this thread. Returns `None` for a URL.
    pub fn read_file(&self) -> Option<Result<Vec<u8>, String>> {
        let Self::File(path) = self else { return None };
        Some(files::read(path, BYTES_MAX).map_err(|error| error.to_string()))
    }

    /// Returns the current content.
    pub async fn fetch(&self, net: &Network) -> Result<Vec<u8>, String> {
        match self {
            Self::File(path) => {
                let path = path.clone();
                let read = tokio::task::spawn_blocking(move || files::read(&path, BYTES_MAX)).await;
                read.map_err(|error| error.to_string())?.map_err(|error| error.to_string())
            }
            Self::Url(url) => url.get(net, "", FETCH_TIMEOUT).await,
        }
    }
}

fn url(config: &JwtConfig) -> Result<Url, BadSetting> {
    let ca_file = Some(config.jwks_ca_file.as_path()).filter(|path| !path.as_os_str().is_empty());
    let bad = |why: &str| BadSetting::new("linkd.jwt", "jwks_url", why);
    Url::new(&config.jwks_url, ca_file).map_err(|error| match error {
        UrlError::Malformed => {
            bad("expected a URL such as https://id.example/jwks.json; name a file in linkd.jwt.jwks_file")
        }
        UrlError::UserInfo => bad(&format!("{error}; a key set is public")),
        UrlError::CaFile(why) => BadSetting::new("linkd.jwt", "jwks_ca_file", why),
        other => bad(&other.to_string()),
    })
}
