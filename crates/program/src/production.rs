//! The flags of `check-config --production`, which every role has.

use clap::Args;

/// The flags of `check-config` for a live game.
#[derive(Debug, Clone, Default, Args)]
#[non_exhaustive]
pub struct ProductionArgs {
    /// Also fail on the settings that are risks for a live game. For a provider, connect to its database.
    #[arg(long)]
    pub production: bool,
    /// Accept the finding with this key, or all findings below it; may be repeated.
    #[arg(long, value_name = "KEY", requires = "production")]
    pub allow: Vec<String>,
}
