//! A project's directory: compiles `proto/` and bundles `src/index.ts` into `dist/`, or reads an earlier build there.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use linkstead::crates::node::{files, out_file};
use linkstead::crates::platform::files::canonical;
use linkstead::data::CodeFiles;
use protox::file::{ChainFileResolver, File, FileResolver, GoogleFileResolver};

use crate::program::{CODE, MESSAGES, SOURCE_MAP};
use crate::{kit, typings};

const ENTRY: &str = "src/index.ts";
/// Each of the built files. Together they must also fit into a bundle.
const FILE_BYTES_MAX: usize = 16 * 1024 * 1024;
const FLAGS: &[&str] = &[
    "--bundle",
    "--format=cjs",
    "--platform=neutral",
    "--main-fields=module,main",
    "--target=es2023",
    "--external:linkstead",
    "--define:process.env.NODE_ENV=\"production\"",
    "--sourcemap=external",
    "--sources-content=false",
    "--log-level=error",
    "--color=false",
];

#[derive(Clone)]
pub(crate) struct Project(PathBuf);

impl Project {
    pub fn new(directory: PathBuf) -> Self {
        Self(if directory.as_os_str().is_empty() { ".".into() } else { directory })
    }

    pub fn sources(&self) -> Vec<PathBuf> {
        vec![self.0.join("src"), self.0.join("proto")]
    }

    pub fn read(&self) -> Result<CodeFiles, String> {
        match self.esbuild().filter(|_| self.0.join(ENTRY).is_file()) {
            Some(esbuild) => self.build(&esbuild),
            None => read_built(&self.0.join("dist")).map_err(|why| {
                format!(
                    "{why}; run `npm install` in {} to build the scripts, or copy its `dist` here",
                    self.0.display()
                )
            }),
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

        let directory = std::path::absolute(&self.0).ok()?;
        let modules = directory.ancestors().map(|it| it.join("node_modules"));
        // pnpm keeps a package's dependencies beside the target of its link.
        let beside =
            |modules: &PathBuf| Some(canonical(&modules.join("esbuild")).ok()?.with_file_name(&package));
        modules.flat_map(|it| [Some(it.join(&package)), beside(&it)]).flatten().find(|path| path.is_file())
    }

    fn build(&self, esbuild: &Path) -> Result<CodeFiles, String> {
        let compiler = compile(&self.0.join("proto"))?;
        write(&self.0.join("generated/messages.ts"), &typings::of_game(&compiler.descriptor_pool())?)?;
        write(
            &self.0.join("generated/linkstead.d.ts"),
            &[include_str!("../js/linkstead.d.ts"), &kit::typings()].concat(),
        )?;

        // Beside `dist`, so that the source map's paths fit. Other processes may build and read meanwhile.
        let draft = tempfile::Builder::new().prefix(".dist-").tempdir_in(&self.0);
        let draft = draft.map_err(|error| format!("failed to write to {}: {error}", self.0.display()))?;
        let mut output = std::ffi::OsString::from("--outfile=");
        output.push(Path::new(draft.path().file_name().unwrap_or_default()).join(CODE));

        let done = Command::new(esbuild).current_dir(&self.0).arg(ENTRY).args(FLAGS).arg(output).output();
        let done = done.map_err(|error| format!("failed to run {}: {error}", esbuild.display()))?;
        if !done.status.success() {
            return Err(format!(
                "failed to bundle the scripts:\n{}",
                String::from_utf8_lossy(&done.stderr).trim_end()
            ));
        }

        write(&draft.path().join(MESSAGES), &hex::encode(compiler.encode_file_descriptor_set()))?;
        let built = read_built(draft.path())?;
        built.iter().try_for_each(|(name, text)| write(&self.0.join("dist").join(name), text))?;
        Ok(built)
    }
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

/// Compiles the `.proto` files of a directory, and those that they import.
fn compile(directory: &Path) -> Result<protox::Compiler, String> {
    let names = fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(|it| it.file_name().into_string().ok());
    let mut names: Vec<_> = names.filter(|name| name.ends_with(".proto") && !name.starts_with('.')).collect();
    names.sort();

    let mut resolver = ChainFileResolver::new();
    resolver.add(Protos(directory.to_owned()));
    resolver.add(GoogleFileResolver::new());

    let mut compiler = protox::Compiler::with_file_resolver(resolver);
    // Only its `Debug` form has the file and the line.
    let failed = |error| format!("failed to compile {}: {error:?}", directory.display());
    compiler.include_source_info(true).include_imports(true).open_files(names).map_err(failed)?;
    Ok(compiler)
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
