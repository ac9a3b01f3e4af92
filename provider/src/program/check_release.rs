//! The `check-release` subcommand: finds a running provider, rehearses this build's release against it, and prints the
//! result.

use game_program::ops::{Credentials, find_providers};
use game_program::output::{exit, print_line, usable};
use game_program::sources::SourceArgs;
use node::admin::Client;
use node::config::{Loaded, Problem};

use crate::runtime::rehearsal::Findings;
use crate::runtime::start::Builder;

#[derive(Debug, clap::Args)]
pub(super) struct CheckReleaseArgs {
    /// The ops address of any node of the running game.
    #[arg(long, value_name = "ADDR", default_value = "127.0.0.1:7700")]
    ops: String,
    /// Print the result as one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    credentials: Credentials,
}

impl Builder {
    /// Exits with 1 if the release would be refused, and with 2 if it cannot be checked.
    pub(super) async fn check_release(mut self, args: CheckReleaseArgs, mut sources: SourceArgs) {
        sources.default_to_dev_file();
        let (_, sections) = usable(self.load(&sources.sources(), &on_a_copy, None));

        let modules: Vec<_> = self.modules.iter().map(|module| module.id).collect();
        let (client, providers) = usable(args.connect(&modules).await);
        let findings = usable(Box::pin(self.rehearse(sections.provider.config, client, providers)).await);

        let passes = findings.refusals.is_empty();
        if args.json {
            let mut json = serde_json::json!(findings);
            json["passes"] = passes.into();
            print_line(&json.to_string());
        } else {
            print_line(&describe(&findings));
        }
        if !passes {
            exit(1, &"the release would be refused; nothing was changed");
        }
    }
}

impl CheckReleaseArgs {
    /// Returns a provider that has one of these modules, and the number of those.
    async fn connect(&self, modules: &[i32]) -> Result<(Client, usize), String> {
        let mut entry = self.credentials.connect(&self.ops).await.map_err(|error| error.to_string())?;
        let nodes = entry.topology().await.map_err(|error| error.to_string())?;

        let mut failure =
            format!("the cluster at {} has no running provider with a module of this game", self.ops);
        for module in modules {
            let mut addresses = find_providers(&self.credentials, &nodes, *module).await;
            // In a cluster with several games, `--ops` selects the provider.
            addresses.sort_by_key(|address| *address != self.ops);

            for address in &addresses {
                match self.credentials.connect(address).await {
                    Ok(client) => return Ok((client, addresses.len())),
                    Err(error) => failure = error.to_string(),
                }
            }
        }
        Err(failure)
    }
}

/// The mode of this command. Its records are a copy in memory, whatever storage is configured.
#[expect(clippy::unnecessary_wraps, reason = "it has the signature of a mode")]
fn on_a_copy(loaded: &mut Loaded<()>) -> Result<(), Vec<Problem>> {
    for key in [
        "provider.records.url",
        "provider.records.data_dir",
        "provider.records.journal",
        "provider.mesh.listen",
    ] {
        loaded.ignore(key);
    }
    loaded.replace("[provider.records]\nbackend = 'memory'\narbiter = 'embedded'");
    Ok(())
}

fn describe(findings: &Findings) -> String {
    let Findings { needs_restart, differences, warnings, refusals } = findings;
    let labelled = [("differs", differences), ("warning", warnings), ("refused", refusals)];
    let mut lines: Vec<_> = labelled
        .iter()
        .flat_map(|(label, texts)| texts.iter().map(move |text| format!("{label}: {text}")))
        .collect();

    let verdict = match () {
        () if *needs_restart => "the release passes, and needs a restart",
        () if differences.is_empty() => "the release passes, and changes no table, script or declaration",
        () => "the release passes; a restart or a publication makes it",
    };
    lines.extend(refusals.is_empty().then(|| verdict.to_owned()));
    lines.join("\n")
}
