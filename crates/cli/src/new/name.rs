//! Validates the name of a new project, which becomes its package, library, program and node name.

use std::path::Path;

/// Cargo's limit for published packages. It also leaves room for the server id in a node name.
const NAME_BYTES_MAX: usize = 64;

/// Names that would not build, each list with the reason. Hyphens are compared as underscores.
const RESERVED: &[(&str, &str)] = &[
    (
        "is a Rust keyword",
        "abstract as async await become box break const continue crate do dyn else enum extern false \
         final fn for gen if impl in let loop macro match mod move mut override priv pub ref return self \
         static struct super trait true try type typeof unsafe unsized use virtual where while yield",
    ),
    ("is a library of Rust itself", "alloc core proc_macro std test"),
    ("is a directory in cargo's build output", "build deps examples incremental"),
    (
        "is a device on Windows",
        "aux con nul prn com1 com2 com3 com4 com5 com6 com7 com8 com9 lpt1 lpt2 lpt3 lpt4 lpt5 lpt6 lpt7 lpt8 lpt9",
    ),
    ("is a dependency of the project", "linkstead mimalloc prost prost_build protox schemars serde tokio"),
];

/// Returns the last part of `directory`, or why it cannot name a project.
pub fn of(directory: &Path) -> Result<&str, String> {
    let Some(name) = directory.file_name() else {
        return Err("the path does not end in a name; give a new directory, such as my-game".to_owned());
    };
    let allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || matches!(c, '-' | '_');
    let rule = "use lowercase ASCII letters, digits, `-` and `_`, as in my-game";
    let name = name.to_str().ok_or_else(|| format!("the name is not UTF-8; {rule}"))?;
    if let Some(found) = name.chars().find(|&c| !allowed(c)) {
        return Err(format!("the name contains {found:?}; {rule}"));
    }
    if !name.starts_with(|c: char| c.is_ascii_lowercase()) {
        return Err("the name does not start with a letter; choose one that does".to_owned());
    }
    if name.len() > NAME_BYTES_MAX {
        return Err(format!("the name has {} characters; use at most {NAME_BYTES_MAX}", name.len()));
    }
    let library = name.replace('-', "_");
    if library.contains("__") {
        return Err("the name has two separators in a row, which Rust warns about; remove one".to_owned());
    }
    if library.starts_with("linkstead_") {
        return Err(
            "the prefix `linkstead` belongs to the framework's packages; choose another name".to_owned()
        );
    }
    match RESERVED.iter().find(|(_, names)| names.split(' ').any(|reserved| reserved == library)) {
        Some((reason, _)) => Err(format!("`{name}` {reason}; choose another name, such as {name}-game")),
        None => Ok(name),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_part_of_the_path_is_the_name() {
        for (path, name) in [("a", "a"), ("My Games/gold-rush_2/", "gold-rush_2"), ("../matches", "matches")]
        {
            assert_eq!(of(Path::new(path)), Ok(name));
        }
    }

    #[test]
    fn bad_name_is_rejected_with_its_cause() {
        for (name, cause) in [
            ("..", "does not end in a name"),
            ("my game", "contains ' '"),
            ("MyGame", "contains 'M'"),
            ("spiel-ä", "contains 'ä'"),
            ("2048", "start with a letter"),
            ("a--b", "two separators"),
            (&"a".repeat(65), "at most 64"),
            ("match", "keyword"),
            ("static", "keyword"),
            ("test", "library of Rust"),
            ("deps", "build output"),
            ("con", "Windows"),
            ("prost-build", "dependency"),
            ("linkstead-wire", "prefix"),
        ] {
            let error = of(Path::new(name)).unwrap_err();
            assert!(error.contains(cause), "{name}: {error}");
        }
    }
}
