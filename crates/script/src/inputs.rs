//! Finds the files on which a bundle depends, for the watchers of `dev`. It watches nothing itself.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Deserialize;
use serde::de::IgnoredAny;

/// The files that a build reads although it may not import them, and those that an installation writes.
pub(crate) const ALWAYS: [&str; 5] =
    ["src", "proto", "package.json", "tsconfig.json", "node_modules/.package-lock.json"];
const EXTENSIONS: [&str; 7] = ["ts", "tsx", "mts", "js", "mjs", "cjs", "json"];

/// Returns the inputs that esbuild's metafile lists. Like those of [`of_errors`], they are relative to the project.
pub(crate) fn of_metafile(metafile: &[u8]) -> serde_json::Result<BTreeSet<PathBuf>> {
    #[derive(Deserialize)]
    struct Metafile {
        inputs: BTreeMap<PathBuf, IgnoredAny>,
    }

    let Metafile { inputs } = serde_json::from_slice(metafile)?;
    // The build itself writes these.
    Ok(inputs.into_keys().filter(|path| !path.starts_with("generated")).collect())
}

/// Returns the files that esbuild's errors name, and those that would resolve a missing import. A failed build has no
/// metafile, so its text is all that there is.
pub(crate) fn of_errors(errors: &str) -> BTreeSet<PathBuf> {
    let mut paths = BTreeSet::new();
    let mut unresolved = None;

    for line in errors.lines() {
        if let Some((_, quoted)) = line.split_once("[ERROR] Could not resolve \"") {
            unresolved = quoted.split('"').next();
        } else if let Some(file) = file_of_place(line).filter(|file| !file.starts_with("generated")) {
            paths.extend(unresolved.take().into_iter().flat_map(|import| candidates(file, import)));
            paths.insert(file.to_owned());
        }
    }
    paths
}

/// Reads a line such as `    src/mine.ts:1:7:`.
fn file_of_place(line: &str) -> Option<&Path> {
    let mut parts = line.trim().strip_suffix(':')?.rsplitn(3, ':');
    let has_position = parts.by_ref().take(2).all(|number| number.parse::<u32>().is_ok());
    parts.next().filter(|_| has_position).map(Path::new)
}

fn candidates(importer: &Path, import: &str) -> Vec<PathBuf> {
    if import.starts_with('.') {
        let path = importer.with_file_name(import);
        let forms = |extension| {
            let appended = importer.with_file_name(format!("{import}.{extension}"));
            [appended, path.with_extension(extension), path.join("index").with_extension(extension)]
        };
        return EXTENSIONS.into_iter().flat_map(forms).collect();
    }

    // In a workspace, the packages are beside the project or one level higher.
    let package: PathBuf = import.split('/').take(if import.starts_with('@') { 2 } else { 1 }).collect();
    let manifest = |modules| Path::new(modules).join(&package).join("package.json");
    ["node_modules", "../node_modules", "../../node_modules"].map(manifest).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metafile_lists_all_but_the_generated_files() {
        let metafile =
            br#"{ "inputs": { "generated/messages.ts": {}, "../common/prizes.json": { "bytes": 2 } } }"#;
        assert_eq!(of_metafile(metafile).unwrap(), ["../common/prizes.json".into()].into());
    }

    #[test]
    fn errors_lead_to_broken_and_missing_files() {
        let paths = of_errors(
            "X [ERROR] Could not resolve \"../common/odds\"\n\n    src/mine.ts:1:7:\n      1 │ case 1:\n\n\
             X [ERROR] Could not resolve \"@noble/hashes/sha2\"\n\n    src/mine.ts:2:7:\n\n\
             X [ERROR] Unexpected \";\"\n\n    my rules/prizes.ts:3:0:\n",
        );
        let expected = [
            "src/../common/odds.ts",
            "src/../common/odds/index.ts",
            "node_modules/@noble/hashes/package.json",
            "my rules/prizes.ts",
        ];
        for path in expected {
            assert!(paths.contains(Path::new(path)), "{path} is not in {paths:?}");
        }
    }
}
