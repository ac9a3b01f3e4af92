//! Durable writes, renames and permissions. On Windows a file has no mode, and inherits its folder's access list.

use std::fs::{self, DirBuilder, File, Metadata, OpenOptions};
use std::io;
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt, FileExt, FileTypeExt, MetadataExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

/// Returns the absolute path without links, and without the prefix `\\?\` that many Windows programs reject.
pub fn canonical(path: &Path) -> io::Result<PathBuf> {
    dunce::canonicalize(path)
}

/// Writes all bytes at `offset`. The file's position is undefined afterwards.
pub fn write_all_at(file: &File, bytes: &[u8], offset: u64) -> io::Result<()> {
    cfg_select! {
        unix => { file.write_all_at(bytes, offset) }
        _ => {
            let mut file = file;
            io::Seek::seek(&mut file, io::SeekFrom::Start(offset))?;
            io::Write::write_all(&mut file, bytes)
        }
    }
}

/// Makes the content of a file durable, or the entries of a directory.
pub fn sync(path: &Path) -> io::Result<()> {
    if cfg!(unix) {
        return File::open(path)?.sync_all();
    }

    // NTFS journals its directories, and syncs a file only through a handle that may write.
    if path.metadata()?.is_dir() { Ok(()) } else { File::options().write(true).open(path)?.sync_all() }
}

/// Renames a file or a directory. Windows refuses that while a virus scanner or a closing store has a file of it
/// open, so there this retries for up to five seconds.
pub fn rename(from: &Path, to: &Path) -> io::Result<()> {
    const ACCESS_DENIED: i32 = 5;
    const SHARING_VIOLATION: i32 = 32;

    let retries = if cfg!(windows) { 250 } else { 0 };
    for _ in 0..retries {
        match fs::rename(from, to) {
            Err(error) if matches!(error.raw_os_error(), Some(ACCESS_DENIED | SHARING_VIOLATION)) => {
                std::thread::park_timeout(std::time::Duration::from_millis(20));
            }
            renamed => return renamed,
        }
    }
    fs::rename(from, to)
}

/// Returns options that create a file which only its owner can read.
pub fn private_options() -> OpenOptions {
    options_with_mode(0o600)
}

/// Returns options that create a file with this mode.
pub fn options_with_mode(mode: u32) -> OpenOptions {
    cfg_select! {
        unix => { File::options().mode(mode).clone() }
        _ => {
            let _ = mode;
            File::options()
        }
    }
}

/// Returns a builder of directories that only their owner can enter.
pub fn private_dirs() -> DirBuilder {
    #[cfg_attr(not(unix), expect(unused_mut))]
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    builder.mode(0o700);
    builder
}

/// Returns a directory in which a file with [`private_options`] is secret, and which other processes of this user see.
/// On Linux that also holds in a read-only container, and under systemd's `PrivateTmp`.
pub fn secrets_dir() -> PathBuf {
    let preferred = cfg_select! {
        target_os = "linux" => { Some(PathBuf::from("/dev/shm")) }
        // Its access list admits only the user and administrators, while `TEMP` may be shared.
        windows => { std::env::var_os("LOCALAPPDATA").map(PathBuf::from) }
        _ => { None::<PathBuf> }
    };
    preferred.filter(|dir| check_writable(dir).is_ok()).unwrap_or_else(std::env::temp_dir)
}

/// Sets the permission bits of a file or a directory.
pub fn set_mode(path: &Path, mode: u32) -> io::Result<()> {
    cfg_select! {
        unix => { fs::set_permissions(path, fs::Permissions::from_mode(mode)) }
        _ => {
            let _ = mode;
            path.metadata().map(drop)
        }
    }
}

/// Returns the mode with its permission bits, or `None` on Windows.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn mode(metadata: &Metadata) -> Option<u32> {
    cfg_select! {
        unix => { Some(metadata.permissions().mode()) }
        _ => { None }
    }
}

/// Returns the number that changes when another file takes this one's name, or `None` on Windows.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn inode(metadata: &Metadata) -> Option<u64> {
    cfg_select! {
        unix => { Some(metadata.ino()) }
        _ => { None }
    }
}

/// Checks that this process may create files in a directory. On Windows, only the attempt shows that.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn check_writable(dir: &Path) -> io::Result<()> {
    cfg_select! {
        unix => { Ok(rustix::fs::access(dir, rustix::fs::Access::WRITE_OK | rustix::fs::Access::EXEC_OK)?) }
        _ => { Ok(()) }
    }
}

/// Returns whether a file is a Unix socket.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn is_socket(metadata: &Metadata) -> bool {
    cfg_select! {
        unix => { metadata.file_type().is_socket() }
        _ => { false }
    }
}

/// Returns whether a Unix socket can have this path. Windows accepts all, so that one configuration serves both.
#[cfg_attr(not(unix), expect(unused_variables))]
pub fn is_socket_path(path: &Path) -> bool {
    cfg_select! {
        unix => { std::os::unix::net::SocketAddr::from_pathname(path).is_ok() }
        _ => { true }
    }
}

/// Makes each later write of a file durable, like `chattr +S`. New files inherit that from their directory. Only
/// Linux has the flag, and elsewhere this does nothing.
#[cfg_attr(not(target_os = "linux"), expect(unused_variables))]
pub fn make_synchronous(path: &Path) -> io::Result<()> {
    cfg_select! {
        target_os = "linux" => {
            use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
            let file = File::open(path)?;
            Ok(ioctl_setflags(&file, ioctl_getflags(&file)? | IFlags::SYNC)?)
        }
        _ => { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_written_in_place_synced_and_renamed() {
        let scratch = tempfile::tempdir().unwrap();
        let dir = scratch.path().join("我的 游戏");
        private_dirs().create(&dir).unwrap();
        let draft = dir.join("draft");

        let file = private_options().write(true).create_new(true).open(&draft).unwrap();
        write_all_at(&file, b"abcd", 0).unwrap();
        write_all_at(&file, b"X", 1).unwrap();
        sync(&draft).unwrap();
        fs::write(dir.join("final"), "old").unwrap();
        rename(&draft, &dir.join("final")).unwrap();
        sync(&dir).unwrap();

        assert_eq!(fs::read(dir.join("final")).unwrap(), b"aXcd");
        assert_eq!(mode(&file.metadata().unwrap()).map(|it| it & 0o777), cfg!(unix).then_some(0o600));
        assert_eq!(sync(&draft).unwrap_err().kind(), io::ErrorKind::NotFound);
        assert!(!canonical(&dir).unwrap().to_string_lossy().starts_with(r"\\?\"));
    }
}
