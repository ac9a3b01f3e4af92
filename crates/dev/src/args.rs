//! The flags of a game's `dev` subcommand.

use std::path::PathBuf;

use node::config::Log;

use crate::watch::Watched;
use crate::web::Web;
use crate::{Ports, TypesFile};

/// Hides the warnings that the service manager is in-memory and that logins are open, and shows every write of an
/// operator.
const LOG: &str = "warn,service_manager=error,linkd::auth::config=error,tables::operator=info,linkstead::runtime::data=info";

/// Flags of `dev`.
#[derive(Debug, Clone, clap::Args)]
pub struct DevArgs {
    /// Rebuild the game when a source is saved, and restart it on the same records.
    #[arg(long, conflicts_with_all = ["bots", "json"])]
    pub watch: bool,
    /// Further flags for the builds of --watch, such as "--features quic". Repeat those of `cargo run`.
    #[arg(long, value_name = "FLAGS", requires = "watch", allow_hyphen_values = true)]
    pub build_flags: Option<String>,
    /// Set by --watch for the process that runs the cluster.
    #[arg(long, hide = true)]
    pub watched: Option<Watched>,
    /// Write the client types at each start, in the language of the file's extension; may be repeated.
    #[arg(long, value_name = "FILE")]
    pub types: Vec<TypesFile>,
    /// Number of providers.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub providers: u16,
    /// Number of gateways.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub linkds: u16,
    /// Number of service managers. Three tolerate one failure, five tolerate two.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub service_managers: u16,
    /// Number of global caches. Three tolerate one failure, five tolerate two.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=7))]
    pub global_caches: u16,
    /// Let the game's page crash the host of a match or zone, by `DELETE /dev/hosts/MATCH_ID` at the game's HTTP port. Each
    /// provider then has one thread, and there is no playground.
    #[arg(long, conflicts_with_all = ["web", "watch"])]
    pub crashable: bool,
    /// Number of control instances, which serve the console. 0 starts none.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(..=9))]
    pub controls: u16,
    /// The directory of the records [default: provider.records.data_dir, or ./data/dev].
    #[arg(long, value_name = "DIR")]
    pub data_dir: Option<PathBuf>,
    /// Number of bots to run. The cluster stops when they finish.
    #[arg(long)]
    pub bots: Option<u32>,
    /// The type name of the bots' scenario, if the game has several.
    #[arg(long, value_name = "NAME", requires = "bots")]
    pub scenario: Option<String>,
    /// How long the bots play.
    #[arg(long, default_value_t = 10)]
    pub seconds: u64,
    /// Seed for the bots' random choices.
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// Print only the bots' summary, as one JSON object.
    #[arg(long)]
    pub json: bool,
    /// Base port. Ops ports start at +0, the gateway uses +10 to +12, the control plane +50 to +52, and the
    /// game's HTTP routes +60. 0 picks free ports.
    #[arg(long, default_value_t = crate::ports::DEFAULT_BASE, value_parser = clap::value_parser!(u16).range(..=64_000))]
    pub base_port: u16,
    /// Address of the playground and of the files in ./web, or `off`. Defaults to the base port +80.
    #[arg(long, value_name = "ADDR|off")]
    pub web: Option<Web>,
    /// Let a debugger attach to the rules of rooms in TypeScript, at this port on loopback. Their ticks have no time limit.
    #[arg(long, value_name = "PORT", num_args = 0..=1, default_missing_value = "9229", conflicts_with = "crashable")]
    pub inspect: Option<u16>,
    /// Set by the test kit of a script game: its port on loopback, which gets the emails and the outside requests.
    #[arg(long, hide = true, conflicts_with_all = ["watch", "crashable", "providers"])]
    pub test_kit_port: Option<u16>,
    /// The milliseconds by which that test has moved the game clock before a restart.
    #[arg(long, hide = true, default_value_t = 0, requires = "test_kit_port")]
    pub test_kit_clock: u64,
    /// Log filter for standard error [default: node.log.level, or warnings and the game's own info lines].
    #[arg(long, value_name = "FILTER")]
    log: Option<String>,
}

impl DevArgs {
    /// Returns the cluster's ports.
    pub fn ports(&self) -> Ports {
        self.watched.as_ref().map_or(Ports::new(self.base_port), |watched| watched.ports)
    }

    /// Returns the playground's address. Under `--watch`, port 0 is the same free port at each start.
    pub fn playground(&self) -> Web {
        match (self.web, &self.watched) {
            _ if self.crashable => Web::Off,
            (Some(Web::At(addr)), Some(watched)) if addr.port() == 0 => {
                Web::At((addr.ip(), watched.ports.without_base().web().port()).into())
            }
            (web, _) => web.unwrap_or(Web::At(self.ports().web())),
        }
    }

    /// Returns the settings of the log. `is_level_set` is whether the configuration has `node.log.level`, and `packages`
    /// implement the game's modules.
    pub fn log(&self, configured: Log, is_level_set: bool, packages: &[&str]) -> Log {
        if let Some(level) = &self.log {
            return Log { level: level.clone(), ..configured };
        }
        if is_level_set {
            return configured;
        }

        let own = packages.iter().map(|package| format!(",{}=info", package.replace('-', "_")));
        let level = own.fold(LOG.to_owned(), |all, own| if all.contains(&own) { all } else { all + &own });
        Log { level, ..configured }
    }
}
