//! The secret with which a command on a node's machine proves that it runs as the node's user.
//!
//! On request, the node writes the secret into a file that only its user can read, and returns the file's path. So a
//! command needs no setting, and a cleaner of temporary files cannot lock it out. Certificates are not handled here.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use net::io::is_out_of_files;
use parking_lot::Mutex;
use tokio::time::Instant;

/// The metadata key of a call that has the secret.
pub(super) const HEADER: &str = "linkstead-secret";

const FILE_PREFIX: &str = "linkstead-ops-";
const FILE_BYTES_MAX: u64 = 256;
/// A file is named in replies for this long, and then stays for at least as long again.
const FILE_REUSE: Duration = Duration::from_secs(5);
/// No reply names a file of this age, so any node may remove it. A killed node leaves its files behind.
const FILE_AGE_MAX: Duration = Duration::from_secs(600);

/// The secret of one ops port. It ends with the port.
pub(crate) struct Secret {
    value: u128,
    listener: SocketAddr,
    /// At most two, the newest last.
    files: Mutex<VecDeque<SecretFile>>,
}

impl Secret {
    pub fn new(listener: SocketAddr) -> io::Result<Self> {
        Ok(Self { value: random()?, listener, files: Mutex::default() })
    }

    /// Compares numbers, so the time taken does not depend on how many digits are right.
    pub(super) fn matches(&self, text: &str) -> bool {
        u128::from_str_radix(text, 16) == Ok(self.value)
    }

    /// Returns the path of a file with the secret.
    pub(super) fn file(&self) -> io::Result<PathBuf> {
        let mut files = self.files.lock();
        if let Some(file) =
            files.back().filter(|file| file.created.elapsed() < FILE_REUSE && file.path.exists())
        {
            return Ok(file.path.clone());
        }

        let file = self.write()?;
        let path = file.path.clone();
        files.push_back(file);
        if files.len() > 2 {
            files.pop_front();
        }
        Ok(path)
    }

    fn write(&self) -> io::Result<SecretFile> {
        let dir = platform::files::secrets_dir();
        remove_old_files(&dir);

        let path = dir.join(format!("{FILE_PREFIX}{:032x}", random()?));
        let text = format!("{} {:032x}", self.listener, self.value);
        let create = || SecretFile::create(&path, &text);
        let created = match create() {
            // An operator must be able to drain a node that has run out of descriptors.
            Err(error) if is_out_of_files(&error) => {
                crate::listen::lend_descriptor(create).unwrap_or(Err(error))
            }
            created => created,
        };
        created.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", dir.display())))
    }
}

/// A file that is removed when it is dropped.
struct SecretFile {
    path: PathBuf,
    created: Instant,
}

impl SecretFile {
    fn create(path: &Path, text: &str) -> io::Result<Self> {
        let mut file = platform::files::private_options().write(true).create_new(true).open(path)?;
        let created = Self { path: path.to_owned(), created: Instant::now() };
        file.write_all(text.as_bytes())?;
        Ok(created)
    }
}

impl Drop for SecretFile {
    fn drop(&mut self) {
        // Another node may have removed it.
        let _ = fs::remove_file(&self.path);
    }
}

fn random() -> io::Result<u128> {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).map_err(|error| io::Error::other(error.to_string()))?;
    Ok(u128::from_le_bytes(bytes))
}

/// Failures are harmless, and expected for the files of other users.
fn remove_old_files(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let path = entry.path();
        let age = || entry.metadata().ok()?.modified().ok()?.elapsed().ok();
        if has_secret_name(&path) && age().is_some_and(|age| age > FILE_AGE_MAX) {
            let _ = fs::remove_file(path);
        }
    }
}

fn has_secret_name(path: &Path) -> bool {
    path.file_name().and_then(|name| name.to_str()).is_some_and(|name| name.starts_with(FILE_PREFIX))
}

/// Reads the secret for the port at `peer`. Any local user may be listening there, and could name a private file or the
/// secret of another node.
pub(super) fn read(path: &Path, peer: SocketAddr) -> io::Result<String> {
    let no_secret = || io::Error::other("it is not the secret of an ops port");
    if !has_secret_name(path) || !path.symlink_metadata()?.is_file() {
        return Err(no_secret());
    }

    let mut text = String::new();
    File::open(path)?.take(FILE_BYTES_MAX).read_to_string(&mut text)?;
    let (listener, secret) = text.split_once(' ').ok_or_else(no_secret)?;
    let listener: SocketAddr = listener.parse().map_err(|_| no_secret())?;

    if !accepts_at(listener, peer) {
        return Err(io::Error::other(format!("it is for {listener}, and this connection goes to {peer}")));
    }
    Ok(secret.to_owned())
}

fn accepts_at(listener: SocketAddr, peer: SocketAddr) -> bool {
    let own = listener.ip().to_canonical();
    let dialled = peer.ip().to_canonical();
    // A socket on `::` also takes the IPv4 port.
    let covers = own == dialled || (own.is_unspecified() && (own.is_ipv6() || dialled.is_ipv4()));
    covers && listener.port() == peer.port()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn addr(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    #[tokio::test]
    async fn file_is_private_and_ends_with_its_port() {
        let secret = Secret::new(addr("0.0.0.0:7")).unwrap();
        let path = secret.file().unwrap();

        let mode = platform::files::mode(&path.metadata().unwrap());
        assert_eq!(mode.map(|mode| mode & 0o777), cfg!(unix).then_some(0o600));
        let text = read(&path, addr("127.0.0.1:7")).unwrap();
        assert!(secret.matches(&text) && !Secret::new(addr("0.0.0.0:7")).unwrap().matches(&text));

        drop(secret);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn secret_goes_only_to_its_own_port() {
        let secret = Secret::new(addr("0.0.0.0:7")).unwrap();
        let path = secret.file().unwrap();
        for other in ["127.0.0.1:8", "[::1]:7"] {
            assert!(read(&path, addr(other)).is_err(), "{other}");
        }

        let dir = tempfile::tempdir().unwrap();
        fs::copy(&path, dir.path().join("id_ed25519")).unwrap();
        assert!(read(&dir.path().join("id_ed25519"), addr("127.0.0.1:7")).is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn many_requests_leave_two_files() {
        let secret = Secret::new(addr("127.0.0.1:7")).unwrap();
        let mut paths = Vec::new();
        for _ in 0..3 {
            paths.push(secret.file().unwrap());
            assert_eq!(paths.last(), Some(&secret.file().unwrap()));
            tokio::time::advance(FILE_REUSE).await;
        }

        assert_eq!(Vec::from_iter(paths.iter().map(|path| path.exists())), [false, true, true]);
    }

    #[tokio::test]
    async fn removed_file_is_replaced_at_once() {
        let secret = Secret::new(addr("127.0.0.1:7")).unwrap();
        fs::remove_file(secret.file().unwrap()).unwrap();
        assert!(secret.file().unwrap().exists());
    }

    #[test]
    fn only_old_secrets_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let names = ["linkstead-ops-old", "linkstead-ops-new", "other"];
        let files = names.map(|name| File::create(dir.path().join(name)).unwrap());
        for file in [&files[0], &files[2]] {
            file.set_modified(std::time::UNIX_EPOCH).unwrap();
        }

        remove_old_files(dir.path());
        assert_eq!(names.map(|name| dir.path().join(name).exists()), [false, true, true]);
    }
}
