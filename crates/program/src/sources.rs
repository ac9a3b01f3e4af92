//! The flags that select a provider's configuration.

use std::ffi::{OsStr, OsString};
use std::path::PathBuf;

use clap::Args;
use node::config::{self, CommandKind, Preset, Sources};

/// Where `dev` stores records if no setting names another place.
pub const DATA_DIR: &str = "./data";
/// A provider's values in the built-in profiles.
pub const PRESETS: &[Preset] =
    &[Preset { profile: "low-latency", values: "[provider.matches]\nlease = \"1500ms\"\n" }];
/// Sections of other roles, which a shared file may contain.
const OTHERS: &[&str] = &["service_manager", "linkd", "global_cache", "control", "client"];

// A doc comment would replace the help text of each subcommand.
#[derive(Debug, Clone, Default, Args)]
pub struct SourceArgs {
    /// A TOML file to apply on top of linkstead.toml; may be repeated, later ones win.
    #[arg(long, value_name = "FILE")]
    pub config: Vec<PathBuf>,
    /// Override one setting, such as provider.server_id=2; may be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
    /// The profile to apply on top of the files.
    #[arg(long, value_name = "NAME")]
    pub profile: Option<String>,
    #[arg(skip)]
    pub kind: Option<CommandKind>,
    #[arg(skip)]
    pub project: Option<PathBuf>,
}

impl SourceArgs {
    /// Adds the flags that follow these.
    pub fn extend(&mut self, later: Self) {
        self.config.extend(later.config);
        self.set.extend(later.set);
        self.profile = later.profile.or(self.profile.take());
    }

    /// Returns these flags, for another process.
    pub fn to_flags(&self) -> Vec<OsString> {
        let flag = |name: &str, value: &OsStr| [name.as_ref(), value].join(OsStr::new("="));
        let files = self.config.iter().map(|file| flag("--config", file.as_ref()));
        let settings = self.set.iter().map(|setting| flag("--set", setting.as_ref()));
        files
            .chain(settings)
            .chain(self.profile.iter().map(|name| flag("--profile", name.as_ref())))
            .collect()
    }

    /// Adds the project's file, with the profile for this kind of command.
    pub fn enter_project(&mut self, kind: CommandKind) {
        self.kind = Some(kind);
        self.project = config::project_file();
    }

    /// Returns these sources and the process's environment.
    pub fn sources(&self) -> Sources {
        Sources {
            kind: self.kind,
            project: self.project.clone(),
            files: self.config.clone(),
            profile: self.profile.clone(),
            env: config::environment(),
            set: self.set.clone(),
            presets: config::PRESETS.iter().chain(PRESETS).copied().collect(),
            tolerated: OTHERS.iter().map(|name| (*name).to_owned()).collect(),
        }
    }
}
