//! Detects saves by polling paths. Unlike the kernel's notifications, that survives an editor's rename over a
//! file, and works on shared folders. Cargo decides what a change means for the build.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use tokio::time::{Instant, sleep};

const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
/// The pause as a multiple of a scan's duration, which bounds the processor time in a large project.
const PAUSE_PER_SCAN: u32 = 15;
/// The time without a change that ends a save, which may write several files in several steps.
const DEBOUNCE: Duration = Duration::from_millis(40);
/// A file that never stops changing delays a build by this many scans.
const DEBOUNCES_MAX: usize = 25;

#[derive(Debug, PartialEq)]
struct Version {
    modified: Option<SystemTime>,
    bytes: u64,
    inode: Option<u64>,
}

/// By path. Strings compare much faster than paths.
type Versions = BTreeMap<OsString, Version>;

/// The watched files.
#[derive(Debug)]
pub(super) struct Files {
    /// Files and directories, which need not exist.
    roots: BTreeSet<OsString>,
    known: Versions,
    /// The content hashes of the files that were written during the previous build.
    written: BTreeMap<PathBuf, Option<u128>>,
}

impl Files {
    pub fn new(roots: impl IntoIterator<Item = PathBuf>) -> Self {
        let roots = roots.into_iter().map(OsString::from).collect();
        let mut files = Self { roots, known: Versions::new(), written: BTreeMap::new() };
        files.known = files.scan();
        files
    }

    /// Also watches these paths, from their present state on.
    pub fn add(&mut self, paths: Vec<PathBuf>) {
        for path in paths {
            if self.roots.insert(path.clone().into()) {
                visit(&path, &mut self.known);
            }
        }
    }

    /// Waits for a save, and returns the files that it has changed, added or removed. Cancel-safe.
    pub async fn next_save(&mut self) -> Vec<PathBuf> {
        loop {
            let began = Instant::now();
            let mut latest = self.scan();
            if latest == self.known {
                sleep(POLL_INTERVAL_MIN.max(began.elapsed() * PAUSE_PER_SCAN)).await;
                continue;
            }

            for _ in 0..DEBOUNCES_MAX {
                sleep(DEBOUNCE).await;
                if std::mem::replace(&mut latest, self.scan()) == latest {
                    break;
                }
            }

            let saved = self.accept(latest);
            if !saved.is_empty() {
                self.written.retain(|path, _| !saved.contains(path));
                return saved;
            }
        }
    }

    /// Adds the `sources` of a build, and returns the files whose latest save that build may have missed.
    pub fn saved_during_build(&mut self, began_micros: u64, sources: Vec<PathBuf>) -> Vec<PathBuf> {
        let watched = std::mem::take(&mut self.roots);
        self.roots = sources.into_iter().map(OsString::from).filter(|it| !watched.contains(it)).collect();
        let began = UNIX_EPOCH + Duration::from_micros(began_micros);
        for (path, version) in self.scan() {
            if version.modified < Some(began) {
                self.known.entry(path).or_insert(version);
            }
        }
        self.roots.extend(watched);
        let mut saved = self.accept(self.scan());

        // A build script that writes the same source in every run would cause builds without end.
        let hash = |path: &PathBuf| (path.clone(), fs::read(path).ok().map(|it| base::hash::wide(&it)));
        let before = std::mem::replace(&mut self.written, saved.iter().map(hash).collect());
        saved.retain(|path| before.get(path) != self.written.get(path));
        saved
    }

    /// Stores `latest`, and returns the paths that differ.
    fn accept(&mut self, latest: Versions) -> Vec<PathBuf> {
        let changed = latest.iter().filter(|(path, version)| self.known.get(*path) != Some(version));
        let removed = self.known.iter().filter(|(path, _)| !latest.contains_key(*path));
        let paths = changed.chain(removed).map(|(path, _)| path.into()).collect();

        self.known = latest;
        paths
    }

    fn scan(&self) -> Versions {
        let mut versions = Versions::new();
        for root in &self.roots {
            if !versions.contains_key(root) {
                visit(Path::new(root), &mut versions);
            }
        }
        versions
    }
}

fn visit(path: &Path, versions: &mut Versions) {
    let Ok(metadata) = fs::metadata(path) else { return };
    if metadata.is_file() {
        let inode = platform::files::inode(&metadata);
        let version = Version { modified: metadata.modified().ok(), bytes: metadata.len(), inode };
        versions.insert(path.into(), version);
        return;
    }

    for entry in fs::read_dir(path).into_iter().flatten().flatten() {
        let path = entry.path();
        // A link to a directory may form a cycle.
        let is_linked_dir = entry.file_type().is_ok_and(|kind| kind.is_symlink()) && path.is_dir();
        if !is_linked_dir && !is_ignored(&entry.file_name().to_string_lossy()) && !is_build_output(&path) {
            visit(&path, versions);
        }
    }
}

/// Returns whether a name is that of an editor's temporary file, or of a tool's directory.
fn is_ignored(name: &str) -> bool {
    name.starts_with(['.', '#', '~'])
        || name.ends_with('~')
        || name.ends_with("___")
        || matches!(name.rsplit_once('.'), Some((_, "tmp" | "bak" | "swp" | "orig")))
        || name == "node_modules"
}

/// Returns whether `path` is cargo's directory `target`, and not a module of that name.
fn is_build_output(path: &Path) -> bool {
    path.ends_with("target")
        && (path.join("CACHEDIR.TAG").exists() || path.with_file_name("Cargo.toml").exists())
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;

    /// Returns a watched directory and its one file.
    fn project() -> (TempDir, PathBuf, Files) {
        let dir = tempfile::tempdir().unwrap();
        let source = dir.path().join("lib.rs");
        fs::write(&source, "one").unwrap();
        let files = Files::new([dir.path().to_owned()]);
        (dir, source, files)
    }

    /// Saves by a rename, and keeps the modification time, as a coarse clock does.
    fn replace(path: &Path, text: &str) {
        let draft = path.with_extension("tmp");
        fs::write(&draft, text).unwrap();
        fs::File::options()
            .write(true)
            .open(&draft)
            .unwrap()
            .set_modified(path.metadata().unwrap().modified().unwrap())
            .unwrap();
        fs::rename(draft, path).unwrap();
    }

    async fn saved(files: &mut Files) -> Vec<PathBuf> {
        tokio::time::timeout(Duration::from_secs(2), files.next_save()).await.unwrap_or_default()
    }

    #[tokio::test(start_paused = true)]
    async fn atomic_saves_and_removals_are_detected() {
        let (_dir, source, mut files) = project();
        for text in ["two", "six"] {
            replace(&source, text);
            assert_eq!(saved(&mut files).await, [source.as_path()]);
        }

        fs::remove_file(&source).unwrap();
        assert_eq!(saved(&mut files).await, [source]);
    }

    #[tokio::test(start_paused = true)]
    async fn editor_files_and_link_cycles_are_ignored() {
        let (dir, _, mut files) = project();
        fs::create_dir(dir.path().join("target")).unwrap();
        for name in
            [".lib.rs.swp", "#lib.rs#", "lib.rs~", "lib.rs___jb_tmp___", "a.tmp", "target/CACHEDIR.TAG"]
        {
            fs::write(dir.path().join(name), "").unwrap();
        }
        #[cfg(unix)]
        std::os::unix::fs::symlink(dir.path(), dir.path().join("cycle")).unwrap();

        assert_eq!(saved(&mut files).await, [] as [PathBuf; 0]);
    }

    #[tokio::test(start_paused = true)]
    async fn module_named_target_is_watched() {
        let (dir, _, mut files) = project();
        let module = dir.path().join("target").join("mod.rs");
        fs::create_dir(dir.path().join("target")).unwrap();
        fs::write(&module, "").unwrap();

        assert_eq!(saved(&mut files).await, [module]);
    }

    #[test]
    fn generated_source_causes_no_endless_builds() {
        let (_dir, source, mut files) = project();
        for (text, saves) in [("two", 1), ("two", 0), ("two", 0), ("six", 1)] {
            replace(&source, text);
            assert_eq!(files.saved_during_build(0, Vec::new()).len(), saves, "{text}");
        }
    }

    #[test]
    fn new_source_counts_only_if_newer_than_the_build() {
        let (_dir, source, _) = project();
        fs::File::options()
            .write(true)
            .open(&source)
            .unwrap()
            .set_modified(UNIX_EPOCH + Duration::from_secs(2))
            .unwrap();

        for (began_micros, saves) in [(1_000_000, 1), (3_000_000, 0)] {
            assert_eq!(Files::new([]).saved_during_build(began_micros, vec![source.clone()]).len(), saves);
        }
    }
}
