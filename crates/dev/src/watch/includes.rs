//! Lists the files of a configuration. It validates nothing, since the cluster reports their errors.

use std::path::{Path, PathBuf};

use toml::{Table, Value};

/// Ends a cycle of includes whose paths grow, as with `..`.
const FILES_MAX: usize = 256;

/// Returns `roots` and the files that they include at any depth, even those that are missing or invalid.
pub(super) fn with_includes(roots: &[PathBuf]) -> Vec<PathBuf> {
    let mut files = roots.to_vec();
    let mut next = 0;
    while let Some(file) = files.get(next) {
        for included in includes(file).unwrap_or_default() {
            if files.len() < FILES_MAX && !files.contains(&included) {
                files.push(included);
            }
        }
        next += 1;
    }
    files
}

fn includes(file: &Path) -> Option<Vec<PathBuf>> {
    let mut table: Table = base::text::decode(&std::fs::read(file).ok()?).ok()?.parse().ok()?;
    let names = match table.remove("include")? {
        Value::Array(names) => names,
        name => vec![name],
    };

    let dir = file.parent()?;
    Some(names.iter().filter_map(Value::as_str).map(|name| dir.join(name)).collect())
}
