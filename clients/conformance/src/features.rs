//! Compares an SDK's row in the clients guide with the results of a run.

use anyhow::{Context, Result, bail, ensure};

use crate::Transport;
use crate::scenarios::ALL;

/// The guide. It is read at run time, so that an edit rebuilds nothing.
pub const GUIDE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/clients.md");

/// The feature columns, with their groups of scenarios.
const FEATURES: [(&str, &str); 7] = [
    ("guests and refresh", "accounts::"),
    ("subscriptions", "views::"),
    ("data bundles", "data::"),
    ("turn-based matches", "turns::"),
    ("prediction", "prediction::"),
    ("zones", "zones::"),
    ("packets", "packets::"),
];
/// The columns that no scenario decides.
const DESCRIPTIONS: [&str; 4] = ["SDK", "transports", "platforms", "run on"];

/// A row of the guide's first table.
#[derive(Debug)]
pub struct Row {
    pub sdk: String,
    /// The cells, each with its column's title.
    cells: Vec<(String, String)>,
}

/// Reads the table. An SDK's name is the text of the first link in its row.
pub fn rows(guide: &str) -> Result<Vec<Row>> {
    let split = |line: &str| -> Vec<_> {
        line.trim().trim_matches('|').split('|').map(|it| it.trim().to_owned()).collect()
    };
    let is_row = |line: &&str| line.starts_with('|');
    let mut lines = guide.lines().skip_while(|line| !is_row(line)).take_while(is_row).map(split);
    let titles = lines.next().context("the guide has no table")?;
    for title in &titles {
        let is_known = DESCRIPTIONS.contains(&&**title) || FEATURES.iter().any(|(it, _)| it == title);
        ensure!(is_known, "no scenario checks the guide's column `{title}`");
    }
    let row = |cells: Vec<String>| {
        let link = cells[0].strip_prefix('[').and_then(|it| it.split_once(']'));
        let sdk = link.with_context(|| format!("the row `{}` does not start with a link", cells[0]))?.0;
        Ok(Row { sdk: sdk.to_owned(), cells: titles.iter().cloned().zip(cells.iter().cloned()).collect() })
    };
    lines.skip(1).map(row).collect()
}

impl Row {
    /// Checks the row against the scenarios that ran, each with whether it passed.
    pub fn check(&self, transport: Transport, results: &[(&str, bool)]) -> Result<()> {
        let sdk = &self.sdk;
        let transport = match transport {
            Transport::Tcp => "TCP",
            Transport::Tls => "TLS",
            Transport::Ws => "WebSocket",
            Transport::Quic => "QUIC",
        };
        ensure!(
            self.cell("transports")?.contains(transport),
            "the guide does not list {transport} for {sdk}"
        );
        for (title, group) in FEATURES {
            let outcomes: Vec<_> = results.iter().filter(|(name, _)| name.starts_with(group)).collect();
            let has_failed = outcomes.iter().any(|(_, passed)| !passed);
            let is_whole = outcomes.len() == ALL.iter().filter(|it| it.name.starts_with(group)).count();
            match self.cell(title)? {
                "yes" => ensure!(!has_failed, "the guide claims {title} for {sdk}, but a scenario failed"),
                "no" => ensure!(has_failed || !is_whole, "{sdk} has {title}, which the guide denies"),
                other => bail!("the guide's {title} for {sdk} is `{other}`; write `yes` or `no`"),
            }
        }
        Ok(())
    }

    fn cell(&self, title: &str) -> Result<&str> {
        let cell = self.cells.iter().find(|(it, _)| it == title);
        Ok(&cell.with_context(|| format!("the row of {} lacks the column `{title}`", self.sdk))?.1)
    }
}
