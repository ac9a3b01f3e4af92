//! The `check-release` subcommand: finds a running provider, rehearses this build's release against it, and prints the
//! result.

use game_program::ops::{Credentials, Target};
use game_program::output::{exit, print_line, usable};
use game_program::sources::SourceArgs;
use serde_json::json;

use engine::Builder;
use engine::embedding::Config;
use engine::embedding::StartError;
use engine::launch::{Findings, on_a_copy};

#[derive(Debug, clap::Args)]
pub(super) struct CheckReleaseArgs {
    /// The ops address of any node of the running game [default: node.ops, or 127.0.0.1:7700].
    #[arg(long, value_name = "ADDR")]
    ops: Option<String>,
    /// Also check the configuration for `serve`.
    #[arg(long)]
    pub serve: bool,
    /// Print the result as one JSON object.
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    credentials: Credentials,
}

/// Exits with 1 if the release would be refused, and with 2 if it cannot be checked.
pub(super) async fn check_release(game: Builder, args: CheckReleaseArgs, sources: SourceArgs) {
    let found = find_release(game, &args, sources).await;
    let passes = found.as_ref().is_ok_and(|it| it.refusals.is_empty());
    if args.json {
        let mut json = found.as_ref().map_or_else(|error| json!({ "error": error }), |it| json!(it));
        json["passes"] = passes.into();
        print_line(&json.to_string());
    }

    let findings = usable(found);
    if !args.json {
        print_line(&describe(&findings));
    }
    if !passes {
        exit(1, &"the release would be refused; nothing was changed");
    }
}

async fn find_release(
    mut game: Builder,
    args: &CheckReleaseArgs,
    sources: SourceArgs,
) -> Result<Findings, String> {
    let (config, target) = match load_for_check(&mut game, args, &sources) {
        Ok(loaded) => loaded,
        Err(error) => return Ok(Findings { refusals: vec![error.to_string()], ..Findings::default() }),
    };

    let modules: Vec<_> = game.modules.iter().map(|module| module.id).collect();
    let (client, providers) = target
        .connect_to_any(&args.credentials, args.ops.as_deref(), &modules, "a module of this game")
        .await?;
    Box::pin(game.rehearse(config, client, providers)).await
}

/// Also returns the running game that the configuration names.
fn load_for_check(
    game: &mut Builder,
    args: &CheckReleaseArgs,
    sources: &SourceArgs,
) -> Result<(Config, Target), StartError> {
    game.program.check_file()?;
    if args.serve {
        #[cfg(feature = "serve")]
        game.program
            .factory
            .as_ref()
            .map(|game| crate::serve::prepare_serve(&mut game(), sources))
            .transpose()?;
    }
    let sources = sources.sources();
    let (resolved, sections) = game.load(&sources, &on_a_copy, None)?;
    Ok((sections.provider.config, Target::new(Some(&game.name), &resolved.node, &sources)))
}

fn describe(findings: &Findings) -> String {
    let Findings { needs_restart, command, differences, warnings, harms, refusals } = findings;
    // A refusal lists those that are not accepted.
    let harms = harms.iter().filter(|_| refusals.is_empty());
    let harms = harms.map(|harm| format!("{}: {}", harm.name, harm.text)).collect();
    let labelled = [("differs", differences), ("warning", warnings), ("harm", &harms), ("refused", refusals)];
    let mut lines: Vec<_> = labelled
        .iter()
        .flat_map(|(label, texts)| texts.iter().map(move |text| format!("{label}: {text}")))
        .collect();

    let verdict = match (needs_restart, command) {
        (true, Some(command)) => format!("the release passes, and needs a restart and `{command}`"),
        (false, Some(command)) => format!("the release passes, and needs `{command}`"),
        (true, None) => "the release passes, and needs a restart".to_owned(),
        _ if differences.is_empty() => {
            "the release passes, and changes no table, script or declaration".to_owned()
        }
        _ => "the release passes, and needs a restart or a publication".to_owned(),
    };
    lines.extend(refusals.is_empty().then_some(verdict));
    lines.join("\n")
}
