//! The `# HELP` text of each metric. `help.txt` is generated from the tables of `docs/reference/metrics.md`.

/// One metric per line: its name, kind and text, separated by spaces.
const HELP: &str = include_str!("help.txt");

/// Gives the installed recorder the text of every metric.
pub(super) fn describe() {
    for line in HELP.lines() {
        match line.splitn(3, ' ').collect::<Vec<_>>()[..] {
            [name, "counter", text] => metrics::describe_counter!(name, text),
            [name, "histogram", text] => metrics::describe_histogram!(name, text),
            [name, _, text] => metrics::describe_gauge!(name, text),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    /// Removes code marks and link targets.
    fn plain(markdown: &str) -> String {
        let mut parts = markdown.split("](");
        let first = parts.next().unwrap().to_owned();
        let text = parts.fold(first, |text, part| text + part.split_once(')').unwrap().1);
        text.replace(['`', '['], "")
    }

    /// The source checks require a row for every metric. `UPDATE_EXPECT=1` rewrites `help.txt` from the rows.
    #[test]
    fn help_texts_match_the_metrics_page() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR"));
        let page = std::fs::read_to_string(root.join("../../docs/reference/metrics.md")).unwrap();
        let row = |line: &str| match line.split('|').map(str::trim).collect::<Vec<_>>()[..] {
            ["", name, kind, _, _, meaning, ""] if name.starts_with("`linkstead_") => {
                Some(format!("{} {kind} {}\n", plain(name), plain(meaning)))
            }
            _ => None,
        };
        let help: String = page.lines().filter_map(row).collect();
        expect_test::expect_file![root.join("src/telemetry/help.txt")].assert_eq(&help);
    }
}
