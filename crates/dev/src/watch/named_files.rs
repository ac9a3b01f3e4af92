//! Finds the files in the errors of cargo and rustc, whose correction must start the next build. It takes only
//! paths in known places: a string in a quoted source line may name a file that the running game writes.

/// The text before and after a path.
const PLACES: [(&str, &str); 7] = [
    ("couldn't read `", "`"),
    ("failed to read `", "`"),
    ("error: `", "` wasn't a utf-8 file"),
    // The two files of a missing module.
    (", create file \"", "\""),
    (".rs\" or \"", "\""),
    // The output of a build script that has failed.
    ("cargo:rerun-if-changed=", "\n"),
    ("cargo::rerun-if-changed=", "\n"),
];

/// Returns the paths as the errors spell them. They need not exist.
pub(super) fn named_files(errors: &str) -> impl Iterator<Item = &str> {
    let lines = errors.split_inclusive('\n').filter(|line| !is_quoted_source(line));
    let named = lines.flat_map(|line| {
        let quoted =
            PLACES.iter().filter_map(move |(before, after)| line.split_once(before)?.1.split_once(after));
        quoted.map(|(path, _)| path.trim_end()).chain(location(line))
    });
    named.filter(|path| !path.is_empty())
}

fn is_quoted_source(line: &str) -> bool {
    line.trim_start_matches(|it: char| it == ' ' || it.is_ascii_digit()).starts_with('|')
}

/// Returns the path of a line such as ` --> src/main.rs:1:5`.
fn location(line: &str) -> Option<&str> {
    line.trim_start().strip_prefix("--> ")?.rsplitn(3, ':').nth(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_come_from_errors_and_not_from_sources() {
        let errors = r#"error: couldn't read `src/../web/my help.html`: No such file or directory (os error 2)
 --> C:\game\main.rs:1:20
1 | panic!("failed to read `data/records`");
  = help: to create the module `a`, create file "far/a.rs" or "far/a/mod.rs"
error: `notes.txt` wasn't a utf-8 file
  cargo::rerun-if-changed=../schema
"#;
        let named: Vec<_> = named_files(errors).collect();
        let page = "src/../web/my help.html";
        assert_eq!(named, [page, r"C:\game\main.rs", "far/a.rs", "far/a/mod.rs", "notes.txt", "../schema"]);
    }
}
