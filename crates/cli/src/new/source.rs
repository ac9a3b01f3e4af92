//! Where a new project gets Linkstead from. The packages are in no registry, so it is a git URL or a checkout.

use std::fmt;
use std::path::Path;

/// The URL schemes of cargo's git dependencies.
const SCHEMES: &[&str] = &["https", "http", "ssh", "git", "file"];

/// The source of the `linkstead` dependency.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Source {
    Git {
        url: String,
        rev: Option<String>,
    },
    /// The absolute path of the `linkstead` package.
    Path(String),
}

impl Source {
    /// Checks the form of the URL, without contacting it.
    pub fn git(url: &str) -> Result<Self, String> {
        let known = |(scheme, rest): (&str, &str)| SCHEMES.contains(&scheme) && !rest.is_empty();
        if !url.split_once("://").is_some_and(known) || url.contains(char::is_control) {
            return Err(format!(
                "--git {url:?} is not a URL that cargo accepts; write https://HOST/PATH, \
                 ssh://git@HOST/PATH or file:///PATH"
            ));
        }
        Ok(Self::Git { url: url.to_owned(), rev: None })
    }

    /// Accepts the root of a checkout, or the directory of the `linkstead` package itself.
    pub fn checkout(directory: &Path) -> Result<Self, String> {
        let shown = directory.display();
        let root =
            platform::files::canonical(directory).map_err(|error| format!("--path {shown}: {error}"))?;
        let is_framework = |package: &Path| {
            let manifest = read_toml(&package.join("Cargo.toml"))?;
            Some(manifest.get("package")?.get("name")?.as_str()? == "linkstead")
        };
        let found = [root.join("crates").join("linkstead"), root]
            .into_iter()
            .find(|path| is_framework(path) == Some(true));
        let package = found.ok_or_else(|| {
            format!(
                "--path {shown} is not a Linkstead checkout: it has no package `linkstead` in \
                 crates/linkstead/Cargo.toml; give the root of the repository"
            )
        })?;
        let path = package.into_os_string().into_string();
        path.map(Self::Path).map_err(|_| format!("--path {shown} is not UTF-8, which cargo needs; move it"))
    }

    /// Returns the source that this program was built from, which is the one that its template matches.
    pub fn of_this_program() -> Result<Self, String> {
        let program = std::env::current_exe().unwrap_or_default();
        Self::of_program(&program, Path::new(env!("CARGO_MANIFEST_DIR")))
    }

    /// `built_in` is the directory of this package at compile time.
    fn of_program(program: &Path, built_in: &Path) -> Result<Self, String> {
        let root = built_in.ancestors().nth(2).unwrap_or(built_in);
        // Cargo marks its own checkouts, which it may delete at any time, with this file.
        let checkout = || Self::checkout(root).ok().filter(|_| !root.join(".cargo-ok").exists());
        Self::installed_from_git(program).or_else(checkout).ok_or_else(|| {
            "the Linkstead source that this program was built from was not found; pass --git URL or --path DIR"
                .to_owned()
        })
    }

    /// Reads the list that `cargo install` keeps beside `bin`. Its keys look like
    /// `linkstead-cli 0.1.0 (git+URL?branch=main#COMMIT)`.
    fn installed_from_git(program: &Path) -> Option<Self> {
        let installed = read_toml(&program.parent()?.parent()?.join(".crates.toml"))?;
        let prefix = concat!(env!("CARGO_PKG_NAME"), " ", env!("CARGO_PKG_VERSION"), " (git+");
        let origin = installed.get("v1")?.as_table()?.keys().find_map(|key| key.strip_prefix(prefix))?;
        let (url, rev) = origin.strip_suffix(')')?.rsplit_once('#')?;
        Some(Self::Git { url: url.split('?').next()?.to_owned(), rev: Some(rev.to_owned()) })
    }

    /// Returns the source of `linkstead-kit` in the same repository.
    pub fn kit(&self) -> Self {
        match self {
            Self::Git { .. } => self.clone(),
            Self::Path(path) => Self::Path(Path::new(path).with_file_name("kit").display().to_string()),
        }
    }

    /// Returns the keys for the dependency's inline table.
    pub fn toml(&self) -> String {
        let quoted = |text: &str| toml::Value::from(text).to_string();
        match self {
            Self::Git { url, rev: None } => format!("git = {}", quoted(url)),
            Self::Git { url, rev: Some(rev) } => format!("git = {}, rev = {}", quoted(url), quoted(rev)),
            Self::Path(path) => format!("path = {}", quoted(path)),
        }
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Git { url: location, .. } | Self::Path(location)) = self;
        f.write_str(location)
    }
}

fn read_toml(file: &Path) -> Option<toml::Table> {
    std::fs::read_to_string(file).ok()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(file: &Path, text: &str) {
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, text).unwrap();
    }

    /// Windows has no such names, and a backslash in every path.
    #[cfg(unix)]
    #[test]
    fn quotes_and_backslashes_are_escaped() {
        let scratch = tempfile::tempdir().unwrap();
        let root = scratch.path().canonicalize().unwrap().join("游戏 a\"b'c\\d\ne }");
        write(&root.join("crates/linkstead/Cargo.toml"), "[package]\nname = 'linkstead'");
        let (url, path) = ("https://example.org/\", rev = \"x\\", root.join("crates/linkstead"));
        for (source, key, value) in
            [(Source::git(url), "git", url), (Source::checkout(&root), "path", path.to_str().unwrap())]
        {
            let parsed: toml::Table = format!("a = {{ {} }}", source.unwrap().toml()).parse().unwrap();
            assert_eq!(parsed["a"], toml::Table::from_iter([(key.to_owned(), value.into())]).into());
        }
    }

    #[test]
    fn default_is_the_source_of_the_program() {
        let scratch = tempfile::tempdir().unwrap();
        let root = platform::files::canonical(scratch.path()).unwrap();
        let default = || Source::of_program(&root.join("bin/linkstead"), &root.join("clone/crates/cli"));
        assert!(default().unwrap_err().contains("pass --git URL or --path DIR"));

        write(&root.join("clone/crates/linkstead/Cargo.toml"), "[package]\nname = 'linkstead'");
        assert_eq!(
            default(),
            Ok(Source::Path(root.join("clone").join("crates").join("linkstead").display().to_string()))
        );

        write(&root.join("clone/.cargo-ok"), "");
        assert!(default().is_err(), "cargo's own checkout is temporary");

        let key =
            concat!("linkstead-cli ", env!("CARGO_PKG_VERSION"), " (git+ssh://a.example/b?tag=v1#851d)");
        write(&root.join(".crates.toml"), &format!("[v1]\n'{key}' = ['linkstead']"));
        assert_eq!(default().unwrap().toml(), r#"git = "ssh://a.example/b", rev = "851d""#);
    }
}
