//! The files of `dev --types`. The generators are in `client_types`.

use std::path::PathBuf;
use std::str::FromStr;
use std::{fmt, fs, io};

use client_types::{Game, Language};

use crate::{Error, Progress};

/// A file for a game's client types, in the language of its extension.
#[derive(Debug, Clone)]
pub struct TypesFile {
    path: PathBuf,
    language: Language,
}

impl TypesFile {
    /// Generates the types, and writes them if they differ. A needless write would make a bundler reload its
    /// page, and would rebuild a game that embeds the file.
    ///
    /// # Errors
    ///
    /// Fails if the game has no types, or if the file is not writable or was not generated.
    pub fn update(&self, game: Game, progress: Progress) -> Result<(), Error> {
        let types = game.generate(self.language).map_err(|error| self.failed(error))?;

        if self.write(&format!("{}\n", types.trim_end())).map_err(|error| self.failed(error))? {
            progress.line(&format!("wrote the client types to {}", self.path.display()));
        }
        Ok(())
    }

    /// Returns whether the file has changed.
    fn write(&self, types: &str) -> io::Result<bool> {
        let old = match fs::read(&self.path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            old => old?,
        };
        let old = base::text::decode(&old).map_err(|error| io::Error::other(format!("it {error}")))?;

        let is_header = |line: &str| line.contains("types ") && line.contains(".proto files.");
        if !old.is_empty() && !old.lines().take(2).any(is_header) {
            return Err(io::Error::other("it is not a generated file; choose another name, or remove it"));
        }

        node::out_file::write(&self.path, types.as_bytes())
    }

    fn failed(&self, cause: impl fmt::Display) -> Error {
        Error::Usage(format!("--types: failed to write {}: {cause}", self.path.display()))
    }
}

impl FromStr for TypesFile {
    type Err = &'static str;

    fn from_str(path: &str) -> Result<Self, Self::Err> {
        let language = match path.rsplit_once('.') {
            Some((_, "js" | "mjs")) => Language::Js,
            Some((_, "ts")) => Language::Ts,
            Some((_, "cs")) => Language::Csharp,
            Some((_, "lua")) => Language::Lua,
            Some((_, "h" | "hpp")) => Language::Cpp,
            _ => return Err("the name must end in .js, .mjs, .ts, .cs, .lua, .h or .hpp"),
        };
        Ok(Self { path: path.into(), language })
    }
}

#[cfg(test)]
mod tests {
    use client_types::shapes::Shapes;

    use super::*;

    fn game() -> Game {
        let shapes = Shapes::read(&[]);
        Game { name: "game".to_owned(), modules: vec![], details: vec![], match_types: vec![], shapes }
    }

    #[test]
    fn only_outdated_generated_files_are_replaced() {
        let dir = tempfile::tempdir().unwrap();
        for extension in ["js", "ts", "cs", "lua", "hpp"] {
            let file: TypesFile = format!("{}/web/game.{extension}", dir.path().display()).parse().unwrap();
            file.update(game(), Progress::Quiet).unwrap();
            assert!(!file.write(&fs::read_to_string(&file.path).unwrap()).unwrap());

            let types = fs::read_to_string(&file.path).unwrap();
            let redirected = format!("\u{feff}{}", types.replace('\n', "\r\n"));
            fs::write(&file.path, redirected.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())
                .unwrap();
            file.update(game(), Progress::Quiet).unwrap();
            assert_eq!(fs::read_to_string(&file.path).unwrap(), types);

            assert!(file.write("the client's own code").unwrap());

            let error = file.update(game(), Progress::Quiet).unwrap_err();
            assert!(error.to_string().contains("not a generated file"), "{error}");
        }
    }
}
