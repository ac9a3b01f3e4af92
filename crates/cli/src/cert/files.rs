//! The certificate directory: `ca.pem`, `ca.key`, and `NODE.pem` and `NODE.key` for each node. Only the owner
//! can read the keys.

use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};

const KEY_MODE: u32 = 0o600;
const CERT_MODE: u32 = 0o644;
/// Maximum size of a certificate or key file.
const FILE_BYTES_MAX: usize = 1024 * 1024;

/// File stem of the CA.
pub const AUTHORITY: &str = "ca";

/// Returns the paths of the named certificate and its key.
pub fn paths(dir: &Path, name: &str) -> [PathBuf; 2] {
    [dir.join(format!("{name}.pem")), dir.join(format!("{name}.key"))]
}

/// Writes a certificate and its key. Fails if either exists, unless `replace`; each file is replaced
/// atomically.
pub fn write(dir: &Path, name: &str, cert: &str, key: &str, replace: bool) -> Result<[PathBuf; 2]> {
    let [cert_path, key_path] = paths(dir, name);
    for path in [&cert_path, &key_path] {
        if path.exists() && !replace {
            bail!("{} exists already and is not overwritten", path.display());
        }
    }
    platform::files::private_dirs()
        .recursive(true)
        .create(dir)
        .with_context(|| format!("failed to create {}", dir.display()))?;
    // Key first: a node that reloads in between sees a mismatched pair, keeps its old one and retries.
    put(&key_path, key, KEY_MODE)?;
    put(&cert_path, cert, CERT_MODE)?;
    // Without the sync, a power loss could lose a CA that has already issued certificates.
    platform::files::sync(dir).with_context(|| format!("failed to sync {}", dir.display()))?;
    Ok([cert_path, key_path])
}

/// Reads a certificate and its key, which only the owner and group may be able to read.
pub fn read(dir: &Path, name: &str) -> Result<(String, String)> {
    let [cert, key] = paths(dir, name);
    let named = |path: &Path| format!("failed to read {}", path.display());
    let certificate = node::files::read(&cert, FILE_BYTES_MAX).with_context(|| named(&cert))?;
    let secret = node::files::read_secret(&key, FILE_BYTES_MAX).with_context(|| named(&key))?;
    for (path, bytes, expected) in
        [(&cert, &certificate[..], "a certificate"), (&key, secret.expose(), "a private key")]
    {
        let found = net::pem::describe(bytes).unwrap_or("no PEM");
        // A certificate's file may hold its key too.
        let present =
            found == expected || path == &cert && net::pem::text(bytes).contains("BEGIN CERTIFICATE-");
        anyhow::ensure!(present, "{}: it holds {found}, not {expected}", named(path));
    }
    Ok((net::pem::normalize(&certificate), net::pem::normalize(secret.expose())))
}

/// Writes a file atomically, creating it with its final mode.
fn put(path: &Path, text: &str, mode: u32) -> Result<()> {
    let mut new = path.to_owned().into_os_string();
    new.push(".new");
    let new = PathBuf::from(new);
    let written = || -> std::io::Result<()> {
        // Remove the leftover of an interrupted run.
        let _ = fs::remove_file(&new);
        let mut file = platform::files::options_with_mode(mode).write(true).create_new(true).open(&new)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        platform::files::rename(&new, path)
    };
    written().with_context(|| format!("failed to write {}", path.display()))
}
