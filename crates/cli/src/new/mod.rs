//! `linkstead new`: creates a game project from the template of its language. It does not build the project
//! or create a git repository.

mod name;
mod source;
mod template;

use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};

use crate::Failed;
use source::Source;
use template::{Game, Language, Template};

/// Options of `new`.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// The directory to create, such as my-game or games/my-game. Its last part names the game.
    name: PathBuf,
    /// The language of the game's rules.
    #[arg(long, value_enum, default_value = "rust")]
    language: Language,
    /// The game of a TypeScript project; by default `mine`.
    #[arg(long, value_enum)]
    template: Option<Game>,
    /// Depend on Linkstead at this git URL. The default is the source that this program was built from.
    #[arg(long, value_name = "URL", conflicts_with = "path")]
    git: Option<String>,
    /// Depend on the Linkstead checkout in this directory.
    #[arg(long, value_name = "DIR")]
    path: Option<PathBuf>,
}

/// A template, and the values for its placeholders.
struct Project<'a> {
    template: &'static Template,
    name: &'a str,
    source: Option<Source>,
}

pub fn run(options: &Options) -> Result<(), Failed> {
    let directory: PathBuf = options.name.components().collect();
    let failed = |cause: String| format!("failed to create `{}`: {cause}", directory.display());
    let usage = |cause: String| Failed::Usage(failed(cause));
    let name = name::of(&directory).map_err(usage)?;
    let template = match (options.language, options.template) {
        (language, None) => language.template(),
        (Language::Typescript, Some(game)) => game.template(),
        _ => {
            return Err(usage("only TypeScript has several templates; add --language typescript".to_owned()));
        }
    };
    let source = choose_source(options, template).map_err(usage)?;
    let project = Project { template, name, source };

    create(&directory, &project).map_err(|error| match error.kind() {
        ErrorKind::AlreadyExists => usage("it already exists; choose another name, or remove it".to_owned()),
        _ => Failed::Running(anyhow::Error::msg(failed(format!("{error}; nothing was changed")))),
    })?;

    let origin = project.source.map(|source| format!(", with Linkstead from {source}")).unwrap_or_default();
    node::output::print_line(&format!(
        "created {name}{origin}\n\n  cd {}\n  {}\n\n{}",
        shell_word(&directory),
        template.command,
        template.next_step
    ));
    Ok(())
}

/// Returns `None` for a template that does not depend on Linkstead's source.
fn choose_source(options: &Options, template: &Template) -> Result<Option<Source>, String> {
    match (template.needs_source, &options.git, &options.path) {
        (true, Some(url), _) => Source::git(url).map(Some),
        (true, None, Some(path)) => Source::checkout(path).map(Some),
        (true, None, None) => Source::of_this_program().map(Some),
        (false, None, None) => Ok(None),
        (false, ..) => {
            Err("only a Rust project depends on Linkstead's source; omit --git and --path".to_owned())
        }
    }
}

/// Writes the project. After a failure, it removes every directory that it created.
fn create(directory: &Path, project: &Project<'_>) -> io::Result<()> {
    let missing = |parent: &&Path| !parent.as_os_str().is_empty() && parent.symlink_metadata().is_err();
    let parents: Vec<&Path> = directory.ancestors().skip(1).take_while(missing).collect();
    let mut created = Vec::new();
    let result = parents.into_iter().rev().try_for_each(|parent| {
        // A parent such as `new/..` exists as soon as `new` does.
        if !parent.is_dir() {
            std::fs::create_dir(parent)?;
            created.push(parent);
        }
        Ok(())
    });
    // `create_dir` fails if the directory exists, so nothing of the user's is ever overwritten or removed.
    let result = result.and_then(|()| std::fs::create_dir(directory)).and_then(|()| {
        write_files(directory, project).inspect_err(|_| drop(std::fs::remove_dir_all(directory)))
    });
    if result.is_err() {
        created.into_iter().rev().for_each(|parent| drop(std::fs::remove_dir(parent)));
    }
    result
}

fn write_files(directory: &Path, project: &Project<'_>) -> io::Result<()> {
    for (file, text) in project.template.files {
        let path = directory.join(file);
        std::fs::create_dir_all(path.parent().unwrap_or(directory))?;
        std::fs::write(path, render(text, project.name, project.source.as_ref()))?;
    }
    Ok(())
}

/// Fills in a file of the template. Inserted text is not searched for further placeholders.
fn render(text: &str, name: &str, source: Option<&Source>) -> String {
    let library = name.replace('-', "_");
    let rename = |part: &str| {
        part.split("my-game").map(|rest| rest.replace("my_game", &library)).collect::<Vec<_>>().join(name)
    };
    let Some(source) = source else { return rename(text) };

    let with_kit =
        |part: &str| part.split("{{kit}}").map(rename).collect::<Vec<_>>().join(&source.kit().toml());
    text.split("{{source}}").map(with_kit).collect::<Vec<_>>().join(&source.toml())
}

/// Quotes a path for a printed command if it needs it.
fn shell_word(path: &Path) -> String {
    let text = path.to_string_lossy();
    if text.chars().all(|c| c.is_alphanumeric() || std::path::is_separator(c) || ":._-".contains(c)) {
        return text.into_owned();
    }

    // cmd has no single quotes, and no path on Windows has a double quote.
    if cfg!(windows) {
        return format!("\"{text}\"");
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn options(name: PathBuf) -> Options {
        let git = Some("https://example.org/my-game/{{source}}.git".to_owned());
        Options { name, language: Language::Rust, template: None, git, path: None }
    }

    fn files(root: &Path, directory: &Path) -> BTreeSet<String> {
        let of = |path: PathBuf| match path.is_dir() {
            true => files(root, &path),
            false => [path.strip_prefix(root).unwrap().display().to_string()].into(),
        };
        std::fs::read_dir(directory).unwrap().flat_map(|entry| of(entry.unwrap().path())).collect()
    }

    /// Returns the files of a template's directory under their names in a project. The `.d.ts` files serve only
    /// the repository's type check.
    fn files_of_template(directory: &str) -> BTreeSet<String> {
        let template = Path::new(env!("CARGO_MANIFEST_DIR")).join(directory);
        let renamed = |file: String| match file.strip_suffix(".in") {
            Some(name @ "Cargo.toml") => name.to_owned(),
            Some(name) => format!(".{name}"),
            None => file,
        };
        files(&template, &template).into_iter().filter(|file| !file.ends_with(".d.ts")).map(renamed).collect()
    }

    #[test]
    fn project_has_every_file_of_the_template() {
        let scratch = tempfile::tempdir().unwrap();
        let project = scratch.path().join("games/deep/gold-rush");
        run(&options(project.clone())).unwrap();
        assert_eq!(files(&project, &project), files_of_template("template"));
        let read = |file: &str| std::fs::read_to_string(project.join(file)).unwrap();
        let manifest: toml::Table = read("Cargo.toml").parse().unwrap();
        assert_eq!(manifest["package"]["name"].as_str(), Some("gold-rush"));
        assert_eq!(
            manifest["dependencies"]["linkstead"]["git"].as_str(),
            options(project.clone()).git.as_deref()
        );
        assert!(read("src/main.rs").contains("gold_rush::provider"));
        assert!(read("Dockerfile").contains(r#"ENTRYPOINT ["/usr/local/bin/gold-rush"]"#));
        assert!(read("Dockerfile").contains("COPY linkstead.toml"));
        assert!(!read(".dockerignore").contains("linkstead.toml"));
    }

    #[test]
    fn project_without_code_has_its_files_and_name() {
        let scratch = tempfile::tempdir().unwrap();
        let project = scratch.path().join("gold-rush");
        run(&Options { language: Language::None, git: None, ..options(project.clone()) }).unwrap();
        assert_eq!(files(&project, &project), files_of_template("template-none"));

        let game: toml::Table = std::fs::read_to_string(project.join("game.toml")).unwrap().parse().unwrap();
        assert_eq!(game["name"].as_str(), Some("gold-rush"));
    }

    #[test]
    fn typescript_project_has_its_files() {
        let scratch = tempfile::tempdir().unwrap();
        let project = scratch.path().join("gold-rush");
        run(&Options { language: Language::Typescript, git: None, ..options(project.clone()) }).unwrap();

        let mut expected = files_of_template("template-typescript");
        expected.extend(
            [".gitattributes", "game.schema.json", "linkstead.toml", "web/gateways.json"].map(Into::into),
        );
        expected.insert("generated/linkstead.d.ts".to_owned());
        assert_eq!(files(&project, &project), expected);
    }

    #[test]
    fn only_typescript_has_the_arena() {
        let scratch = tempfile::tempdir().unwrap();
        let project = scratch.path().join("brawl");
        let arena = |language| Options {
            language,
            template: Some(Game::Arena),
            git: None,
            ..options(project.clone())
        };
        assert!(run(&arena(Language::None)).unwrap_err().to_string().contains("--language typescript"));

        run(&arena(Language::Typescript)).unwrap();
        assert!(files(&project, &project).is_superset(&files_of_template("template-arena")));
    }

    #[test]
    fn names_of_dependencies_are_rejected() {
        let source = Source::git("ssh://example.org/a").unwrap();
        let manifest = render(Language::Rust.template().files[0].1, "game", Some(&source));
        let manifest: toml::Table = manifest.parse().unwrap();
        for section in ["dependencies", "build-dependencies"] {
            for dependency in manifest[section].as_table().unwrap().keys() {
                assert!(name::of(Path::new(dependency)).is_err(), "{dependency}");
            }
        }
    }

    /// The directory's path is just within Linux's limit of 4,095 bytes, and only the first two files fit.
    #[cfg(target_os = "linux")]
    #[test]
    fn failure_halfway_leaves_nothing_behind() {
        let scratch = tempfile::tempdir().unwrap();
        let mut parent = scratch.path().to_owned();
        while parent.as_os_str().len() < 4_030 {
            parent.push("d".repeat(40));
        }
        let name = "g".repeat(4_095 - "/".len() - "/Cargo.toml".len() - parent.as_os_str().len());
        let failure = run(&options(parent.join(name))).unwrap_err();
        assert!(failure.to_string().contains("File name too long"), "{failure}");
        assert_eq!(std::fs::read_dir(scratch.path()).unwrap().count(), 0);
    }

    #[test]
    fn printed_path_is_one_shell_word() {
        assert_eq!(shell_word(Path::new("games/my-game")), "games/my-game");
        let quoted = if cfg!(windows) { r#""ann's games/a""# } else { r"'ann'\''s games/a'" };
        assert_eq!(shell_word(Path::new("ann's games/a")), quoted);
    }
}
