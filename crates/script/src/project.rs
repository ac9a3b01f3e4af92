//! A project's directory: compiles `proto/` and bundles `src/index.ts` into `dist/`, or reads an earlier build there.

use std::collections::BTreeSet;
use std::env::var_os;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;

use linkstead::crates::node::config::{WATCHED_PATH_REPORT, WATCHED_ROLLBACK, WATCHED_SCRIPTS};
use linkstead::crates::node::{files, out_file, output};
use linkstead::crates::platform::files::canonical;
use linkstead::data::CodeFiles;
use parking_lot::Mutex;
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};
use walkdir::WalkDir;

use crate::edition::Edition;
use crate::program::{CODE, MESSAGES, SOURCE_MAP};
use crate::{inputs, kit, kit_requests, typings};

const ENTRY: &str = "src/index.ts";
const TYPES: &str = "generated/messages.ts";
const METAFILE: &str = "meta.json";
/// It lists what `dist` was built from.
const SOURCES: &str = "dist/sources.txt";
/// Each of the built files. Together they must also fit into a bundle.
const FILE_BYTES_MAX: usize = 16 * 1024 * 1024;
const FLAGS: &[&str] = &[
    "--bundle",
    "--format=cjs",
    "--target=es2023",
    // The engine's own `**` depends on the processor.
    "--supported:exponent-operator=false",
    "--external:linkstead",
    "--define:process.env.NODE_ENV=\"production\"",
    "--sourcemap=external",
    "--sources-content=false",
    // A package's variant for browsers uses the standard globals, where its default one imports Node's modules.
    "--platform=browser",
    "--log-level=warning",
    "--color=false",
];

#[derive(Clone)]
pub(crate) struct Project {
    directory: PathBuf,
    latest: Arc<Mutex<Build>>,
}

/// The results of the latest build.
#[derive(Default)]
struct Build {
    /// Relative to the project. After a failure, it also has those of the last success.
    inputs: BTreeSet<PathBuf>,
    /// The code, only under `dev --watch`.
    files: Option<CodeFiles>,
}

/// No update of the [`Build`] has several steps.
impl std::panic::RefUnwindSafe for Project {}

impl Project {
    pub fn new(directory: PathBuf) -> Self {
        let directory = if directory.as_os_str().is_empty() { ".".into() } else { directory };
        Self { directory, latest: Arc::default() }
    }

    pub fn dist(&self) -> PathBuf {
        self.directory.join("dist")
    }

    pub fn sources(&self) -> Vec<PathBuf> {
        let latest = self.latest.lock();
        let paths = inputs::ALWAYS.iter().map(Path::new).chain(latest.inputs.iter().map(PathBuf::as_path));
        paths.map(|path| self.directory.join(path)).collect()
    }

    pub fn read(&self) -> Result<CodeFiles, String> {
        let files = match self.esbuild().filter(|_| self.directory.join(ENTRY).is_file()) {
            Some(esbuild) => self.build(&esbuild)?,
            None => self.read_dist().map_err(|why| {
                format!(
                    "{why}; run `npm install` in {} if it has the sources, or else copy a current `dist` into it",
                    self.directory.display()
                )
            })?,
        };

        self.latest.lock().files = var_os(WATCHED_SCRIPTS).map(|_| files.clone());
        Ok(files)
    }

    /// Only stored code may name a lenient runtime, in which a script's mistakes pass.
    fn read_dist(&self) -> Result<CodeFiles, String> {
        let files = read_built(&self.dist())?;
        if !files.get(CODE).is_some_and(|code| code.starts_with(Edition::Dated.first_line())) {
            return Err("`dist` was built for an earlier runtime".to_owned());
        }
        Ok(files)
    }

    /// Fails if the project has sources that it cannot build, and its `dist` is not known to be built from them.
    pub fn require_current(&self) -> Result<(), String> {
        if !self.directory.join(ENTRY).is_file() || self.esbuild().is_some() {
            return Ok(());
        }

        let recorded =
            fs::read_to_string(self.directory.join(SOURCES)).unwrap_or_default().replace("\r\n", "\n");
        let inputs = recorded.lines().filter_map(|line| Some(PathBuf::from(line.split_once(' ')?.1)));
        if !recorded.is_empty() && self.describe_sources(inputs.collect()) == recorded {
            return Ok(());
        }
        Err(format!(
            "`dist` may be older than the sources, and esbuild is missing; run `npm install` in {}, or deploy `dist` \
             without `src`",
            self.directory.display()
        ))
    }

    /// Returns a line with the hash and the path of each source, apart from packages. Line ends do not matter.
    fn describe_sources(&self, mut inputs: BTreeSet<PathBuf>) -> String {
        let protos = proto_names(&self.directory.join("proto")).unwrap_or_default();
        inputs.extend(protos.iter().map(|name| Path::new("proto").join(name)));
        inputs.retain(|path| path.iter().all(|part| part != "node_modules"));

        let describe = |path: &PathBuf| {
            let mut bytes = fs::read(self.directory.join(path)).unwrap_or_default();
            bytes.retain(|byte| *byte != b'\r');
            let hash = hex::encode(ring::digest::digest(&ring::digest::SHA256, &bytes));
            format!("{hash} {}\n", path.to_string_lossy().replace('\\', "/"))
        };
        inputs.iter().map(describe).collect()
    }

    /// Returns the code of the previous cluster, if `dev --watch` has started this one in place of a failed one.
    pub fn read_rollback() -> Option<Result<CodeFiles, String>> {
        var_os(WATCHED_ROLLBACK).and(var_os(WATCHED_SCRIPTS)).map(|copy| read_built(Path::new(&copy)))
    }

    /// Returns whether `dev --watch` has built this code last. The earlier versions in the storage are not kept.
    pub fn is_latest(&self, files: &CodeFiles) -> bool {
        self.latest.lock().files.as_ref() == Some(files)
    }

    /// Copies the code that has become current, for such a rollback.
    pub fn keep_for_rollback(files: &CodeFiles) {
        if let Some(copy) = var_os(WATCHED_SCRIPTS)
            && let Err(why) = write_built(Path::new(&copy), files)
        {
            tracing::warn!(
                "failed to keep a copy of the scripts, so a failed restart cannot return to them: {why}"
            );
        }
    }

    /// Lets `dev --watch` wait for a correction. A process that has no scripts cannot report their sources later.
    pub fn report_sources(&self) {
        for path in var_os(WATCHED_SCRIPTS).iter().flat_map(|_| self.sources()) {
            output::error_line(&format!("{WATCHED_PATH_REPORT}{}", path.display()));
        }
    }

    /// Finds the program in the package of this platform, since its launcher would need Node.
    fn esbuild(&self) -> Option<PathBuf> {
        use std::env::consts::{ARCH, OS};

        let system = match OS {
            "macos" => "darwin",
            "windows" => "win32",
            other => other,
        };
        let processor = if ARCH == "aarch64" { "arm64" } else { "x64" };
        let program = if cfg!(windows) { "esbuild.exe" } else { "bin/esbuild" };
        let package = format!("@esbuild/{system}-{processor}/{program}");

        let directory = std::path::absolute(&self.directory).ok()?;
        let modules = directory.ancestors().map(|it| it.join("node_modules"));
        // pnpm keeps a package's dependencies beside the target of its link.
        let beside =
            |modules: &PathBuf| Some(canonical(&modules.join("esbuild")).ok()?.with_file_name(&package));
        modules.flat_map(|it| [Some(it.join(&package)), beside(&it)]).flatten().find(|path| path.is_file())
    }

    fn build(&self, esbuild: &Path) -> Result<CodeFiles, String> {
        let directory = &self.directory;
        let compiler = self.generate()?;

        // Beside `dist`, so that the source map's paths fit. Other processes may build and read meanwhile.
        let draft = tempfile::Builder::new().prefix(".dist-").tempdir_in(directory);
        let draft = draft.map_err(|error| format!("failed to write to {}: {error}", directory.display()))?;
        let outputs = [("--outfile=", CODE), ("--metafile=", METAFILE)].map(|(flag, name)| {
            let mut flag = OsString::from(flag);
            flag.push(Path::new(draft.path().file_name().unwrap_or_default()).join(name));
            flag
        });

        let done = Command::new(esbuild)
            .current_dir(directory)
            .arg(ENTRY)
            .args(FLAGS)
            .arg(format!("--banner:js={}", Edition::Current.first_line()))
            .args(outputs)
            .output();
        let done = done.map_err(|error| format!("failed to run {}: {error}", esbuild.display()))?;
        let log = String::from_utf8_lossy(&done.stderr);
        if !done.status.success() || log.lines().any(names_missing_message) {
            self.latest.lock().inputs.extend(inputs::of_errors(&log));
            return Err(format!("failed to bundle the scripts:\n{}", log.trim_end()));
        }

        let inputs = fs::read(draft.path().join(METAFILE)).and_then(|it| Ok(inputs::of_metafile(&it)?));
        self.latest.lock().inputs =
            inputs.map_err(|error| format!("failed to read esbuild's metafile: {error}"))?;

        write(&draft.path().join(MESSAGES), &hex::encode(compiler.encode_file_descriptor_set()))?;
        let built = read_built(draft.path())?;
        write_built(&self.dist(), &built)?;

        let inputs = self.latest.lock().inputs.clone();
        write(&directory.join(SOURCES), &self.describe_sources(inputs))?;
        Ok(built)
    }

    /// Compiles `proto/`, and writes `generated/`.
    fn generate(&self) -> Result<protox::Compiler, String> {
        let compiler = compile(&self.directory.join("proto"))?;
        write(&self.directory.join(TYPES), &typings::of_game(&compiler.descriptor_pool()))?;
        write(
            &self.directory.join("generated/linkstead.d.ts"),
            &[
                include_str!("../js/linkstead.d.ts"),
                include_str!("../js/matches.d.ts"),
                include_str!("../js/work.d.ts"),
                include_str!("../js/testing.d.ts"),
                include_str!("../js/globals.d.ts"),
                &kit::typings(),
                &kit_requests::typings(),
            ]
            .concat(),
        )?;
        Ok(compiler)
    }
}

/// esbuild only warns of some missing imports. Its flag for an error would also refuse the packages that test for an
/// export.
fn names_missing_message(line: &str) -> bool {
    line.ends_with("[import-is-undefined]") && line.contains(TYPES)
}

fn write_built(directory: &Path, files: &CodeFiles) -> Result<(), String> {
    files.iter().try_for_each(|(name, text)| write(&directory.join(name), text))
}

fn read_built(directory: &Path) -> Result<CodeFiles, String> {
    let read = |name: &str| {
        let path = directory.join(name);
        let text =
            files::read_text(&path, FILE_BYTES_MAX).map_err(|error| format!("{} {error}", path.display()))?;
        Ok((name.to_owned(), text))
    };
    [CODE, SOURCE_MAP, MESSAGES].into_iter().map(read).collect()
}

fn write(path: &Path, text: &str) -> Result<(), String> {
    out_file::write(path, text.as_bytes())
        .map(drop)
        .map_err(|error| format!("failed to write {}: {error}", path.display()))
}

/// Compiles the `.proto` files in and below a directory, and those that they import.
fn compile(directory: &Path) -> Result<protox::Compiler, String> {
    let names = proto_names(directory).map_err(|error| {
        format!("failed to list the .proto files: {}", linkstead::crates::base::error::chain(&error))
    })?;

    let mut resolver = ChainFileResolver::new();
    resolver.add(Protos(directory.to_owned()));
    resolver.add(GoogleFileResolver::new());

    let mut compiler = protox::Compiler::with_file_resolver(resolver);
    // Only its `Debug` form has the file and the line.
    let failed = |error| format!("failed to compile {}: {error:?}", directory.display());
    compiler.include_source_info(true).include_imports(true).open_files(names).map_err(failed)?;
    Ok(compiler)
}

/// Returns the names by which the files import each other.
fn proto_names(directory: &Path) -> Result<BTreeSet<String>, walkdir::Error> {
    let is_visible = |path: &Path| !path.file_name().unwrap_or_default().as_encoded_bytes().starts_with(b".");
    let mut names = BTreeSet::new();

    for entry in WalkDir::new(directory)
        .follow_links(true)
        .min_depth(1)
        .into_iter()
        .filter_entry(|it| is_visible(it.path()))
    {
        let path = match entry {
            Ok(entry) if entry.file_type().is_file() => entry.into_path(),
            Ok(_) => continue,
            // A project needs no messages, and an editor's lock may be a link without a target.
            Err(error) if error.path().is_some_and(|path| !path.exists()) => continue,
            Err(error) => return Err(error),
        };

        if path.extension().is_some_and(|extension| extension == "proto") {
            let parts = path.strip_prefix(directory).unwrap_or(&path).iter().map(|it| it.to_string_lossy());
            names.insert(parts.collect::<Vec<_>>().join("/"));
        }
    }
    Ok(names)
}

/// Reads `.proto` files as editors save them.
struct Protos(PathBuf);

impl FileResolver for Protos {
    fn open_file(&self, name: &str) -> Result<File, protox::Error> {
        let path = self.0.join(name);
        if !path.exists() {
            return Err(protox::Error::file_not_found(name));
        }

        let text = files::read_text(&path, FILE_BYTES_MAX)
            .map_err(|error| protox::Error::new(format!("{name} {error}")))?;
        File::from_source(name, &text.replace("\r\n", "\n"))
    }
}

#[cfg(test)]
mod tests;
