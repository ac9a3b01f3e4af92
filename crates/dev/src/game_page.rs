//! Serves a game's own page under `/web/`: a directory as it is on disk now, and the JavaScript client. It is for
//! development, and has no ranges, compression or listings.

use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use axum::Router;
use axum::extract::{self, State};
use axum::http::header::{CONTENT_SECURITY_POLICY, CONTENT_TYPE};
use axum::http::{HeaderName, StatusCode, Uri};
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use client_types::{Game, Language, TypesError};
use node::files::{self, FileError};
use node::lock::Mutex;

use crate::moved_ports::MovedPorts;
use crate::web::{Page, PageListener};
use crate::{Error, Services};

/// The directory that `dev` serves.
pub const DIRECTORY: &str = "web";
/// The path of its URL.
pub const URL_PATH: &str = "/web/";
/// A file is held in memory while it is sent. The WebAssembly build of an engine fits.
const FILE_BYTES_MAX: usize = 256 * 1024 * 1024;
/// Replaces the playground's policy, since a game's page may load from and connect to any site.
const POLICY: &str = "frame-ancestors 'self'";

/// The files that are served unless the directory has one of that name.
const CLIENT: &[(&str, &str)] = &[
    ("linkstead.js", js_client::SOURCE),
    ("login.js", js_client::LOGIN_SOURCE),
    ("match.js", js_client::MATCH_SOURCE),
    ("prediction.js", js_client::PREDICTION_SOURCE),
    ("view.js", js_client::VIEW_SOURCE),
    ("webtransport.js", js_client::WEBTRANSPORT_SOURCE),
];

/// Extensions and their content type.
const CONTENT_TYPES: &[(&str, &str)] = &[
    ("html htm", "text/html"),
    ("js mjs", "text/javascript"),
    ("css", "text/css"),
    ("txt", "text/plain"),
    ("csv", "text/csv"),
    ("json map", "application/json"),
    ("webmanifest", "application/manifest+json"),
    ("wasm", "application/wasm"),
    ("xml", "application/xml"),
    ("avif", "image/avif"),
    ("gif", "image/gif"),
    ("ico", "image/x-icon"),
    ("jpg jpeg", "image/jpeg"),
    ("png", "image/png"),
    ("svg", "image/svg+xml"),
    ("webp", "image/webp"),
    ("m4a", "audio/mp4"),
    ("mp3", "audio/mpeg"),
    ("ogg opus", "audio/ogg"),
    ("wav", "audio/wav"),
    ("mp4", "video/mp4"),
    ("webm", "video/webm"),
    ("otf", "font/otf"),
    ("ttf", "font/ttf"),
    ("woff", "font/woff"),
    ("woff2", "font/woff2"),
];

/// The files of a game's page.
pub struct GamePage {
    directory: PathBuf,
    types: PageTypes,
    ports: MovedPorts,
}

/// The content of `game.js`, unless the directory has that file.
#[derive(Clone)]
pub struct PageTypes(Arc<Mutex<Arc<Result<String, TypesError>>>>);

impl PageTypes {
    pub fn replace(&self, game: Game) {
        let types = game.generate(Language::Js);
        *self.0.lock() = Arc::new(types);
    }
}

impl GamePage {
    /// The directory need not exist yet. With a game that has descriptors, the page also gets its types. If they
    /// cannot be generated, this prints the cause.
    pub fn new(directory: impl Into<PathBuf>, game: Option<Game>) -> Self {
        let directory = directory.into();
        let types = game.map_or(Err(TypesError::NoDescriptors), |game| game.generate(Language::Js));

        match &types {
            Ok(_) | Err(TypesError::NoDescriptors) => {}
            // A game without a page may have messages that no `.proto` file describes.
            Err(TypesError::UnknownMessage { .. }) if !directory.exists() => {}
            Err(error) => node::output::error_line(&format!("warning: {}", types_failure(error))),
        }
        Self {
            directory,
            types: PageTypes(Arc::new(Mutex::new(Arc::new(types)))),
            ports: MovedPorts::default(),
        }
    }

    pub fn types(&self) -> PageTypes {
        self.types.clone()
    }

    /// Serves the files with the ports of this cluster in place of the default ones, on which another game may listen.
    /// `routes` is the address of the game's HTTP routes.
    pub fn with_ports(self, services: &Services, page: &PageListener, routes: Option<SocketAddr>) -> Self {
        Self { ports: MovedPorts::of(services, page.addr, routes), ..self }
    }

    /// Returns the routes.
    pub fn router(self) -> Router {
        let index = |page, uri| file(page, uri, extract::Path(String::new()));
        Router::new()
            .route("/web", get(|uri: Uri| async move { with_slash(&uri) }))
            .route(URL_PATH, get(index))
            .route("/web/{*name}", get(file))
            .with_state(Arc::new(self))
    }

    /// Serves the page without a playground.
    ///
    /// # Errors
    ///
    /// As [`PageListener::serve`].
    pub fn serve(self, listener: PageListener) -> Result<Page, Error> {
        let routes = self.router().route("/", get(Redirect::temporary(URL_PATH)));
        let routes = listener.same_origin_only(routes);
        listener.serve(&[], routes)
    }

    /// Reads from the disk. `name` is the decoded rest of the URL's path.
    fn respond(&self, name: &str, uri: &Uri) -> Response {
        let is_index = name.is_empty() || name.ends_with('/');
        let name = if is_index { format!("{name}index.html") } else { name.to_owned() };
        if !name.split('/').all(is_plain) {
            let why = "the path has a hidden name, `..`, a backslash or a colon\n";
            return (StatusCode::FORBIDDEN, why).into_response();
        }

        let path = self.directory.join(&name);
        let types = self.types.0.lock().clone();
        match (files::read(&path, FILE_BYTES_MAX), built_in(&name, &types)) {
            (Ok(bytes), _) => content(&path, bytes, &self.ports),
            (Err(FileError::Directory), _) => with_slash(uri),
            (Err(error), Some(text)) if is_absent(&error) => content(&path, text.into(), &self.ports),
            (Err(error), None) if is_absent(&error) => {
                let cause = (*types).as_ref().err().filter(|_| name == "game.js");
                let cause = cause.map(|error| format!("{}\n", types_failure(error))).unwrap_or_default();
                (StatusCode::NOT_FOUND, format!("{} does not exist\n{cause}", path.display())).into_response()
            }
            (Err(error), _) => {
                (StatusCode::INTERNAL_SERVER_ERROR, format!("{} {error}\n", path.display())).into_response()
            }
        }
    }
}

fn built_in<'a>(name: &str, types: &'a Result<String, TypesError>) -> Option<&'a str> {
    match name {
        "game.js" => types.as_deref().ok(),
        _ => CLIENT.iter().find(|(file, _)| *file == name).map(|(_, text)| *text),
    }
}

fn types_failure(error: &TypesError) -> String {
    format!("failed to generate game.js for the page: {error}")
}

async fn file(
    State(page): State<Arc<GamePage>>,
    uri: Uri,
    extract::Path(name): extract::Path<String>,
) -> Response {
    let read = tokio::task::spawn_blocking(move || page.respond(&name, &uri)).await;
    read.unwrap_or_else(|_| StatusCode::INTERNAL_SERVER_ERROR.into_response())
}

/// Returns whether a part of a path is visible, and stays within its directory on every system.
fn is_plain(part: &str) -> bool {
    !part.is_empty() && !part.starts_with('.') && !part.contains(['\\', ':', '\0'])
}

fn is_absent(error: &FileError) -> bool {
    matches!(error, FileError::Io(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory))
}

/// Redirects to the URL of a directory, against which the relative links of its page resolve.
fn with_slash(uri: &Uri) -> Response {
    let query = uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    Redirect::temporary(&format!("{}/{query}", uri.path())).into_response()
}

fn content(path: &Path, mut bytes: Vec<u8>, ports: &MovedPorts) -> Response {
    let extension = path.extension().unwrap_or_default();
    let is_listed = |names: &str| names.split(' ').any(|name| extension.eq_ignore_ascii_case(name));
    let found = CONTENT_TYPES.iter().find(|(names, _)| is_listed(names));
    let mut kind = found.map_or("application/octet-stream", |(_, kind)| *kind).to_owned();

    if (kind.starts_with("text/") || kind.ends_with("json"))
        && let Some(text) = base::text::decode(&bytes).ok().and_then(|text| ports.replace_in(&text))
    {
        bytes = text.into_bytes();
    }

    // A browser reads a module as UTF-8, whatever its byte order mark.
    if kind.starts_with("text/")
        && let Ok(text) = base::text::decode(&bytes).map(String::from)
    {
        bytes = text.into_bytes();
        kind.push_str("; charset=utf-8");
    }

    // Another site's `<script>` sends no `Origin`, and could read the globals of a file.
    let own_site = (HeaderName::from_static("cross-origin-resource-policy"), "same-origin");
    ([(CONTENT_TYPE, kind.as_str()), (CONTENT_SECURITY_POLICY, POLICY), own_site], bytes).into_response()
}
