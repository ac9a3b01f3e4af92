//! Joins the commands of a game and those of this crate into one command line, and selects the side that runs one.

use clap::{Arg, ArgAction, ArgMatches, Args, FromArgMatches, Subcommand};
use game_program::production::ProductionArgs;
use game_program::sources::SourceArgs;
use net::hello::Role;

use crate::config::ConfigSources;
use crate::project::Project;
use crate::{Command, Failed, cert, help, matches};

const ABOUT: &str = "A game server framework: creates and runs games, and operates their clusters.";

// The flag that this program adds to `check-config` and `print-config`. A doc comment would replace their help texts.
#[derive(Debug, Args)]
struct RoleArgs {
    /// Act on a node of a cluster: service-manager, global-cache, linkd, provider or control.
    #[arg(long, value_parser = cert::role, conflicts_with = "serve")]
    role: Option<Role>,
}

/// What a command line requests.
pub enum Request {
    /// A command of the project's game.
    Game,
    Own(Box<Command>),
    /// One of the operators' subcommands of `match`.
    Match(matches::Command),
    CheckConfig {
        given: ConfigSources,
        role: Option<Role>,
        production: ProductionArgs,
    },
    PrintConfig {
        given: ConfigSources,
        role: Option<Role>,
    },
    Version {
        json: bool,
    },
}

/// Returns all commands.
pub fn commands() -> clap::Command {
    let json = Arg::new("json").long("json").action(ArgAction::SetTrue).help("Print one JSON object");
    let check = |check| {
        RoleArgs::augment_args(check).about("Validate the configuration of the game or of a node, and exit")
    };
    let operate_matches = |command| {
        matches::Command::augment_subcommands(command)
            .alias("matches")
            .about("List, show, move, end, export or replay matches")
    };

    let commands = Command::augment_subcommands(host::commands())
        .name("linkstead")
        .about(ABOUT)
        .arg_required_else_help(true)
        .mut_subcommand("run", |run| run.about("Serve the game as a provider of a cluster"))
        .mut_subcommand("check-config", check)
        .mut_subcommand("print-config", RoleArgs::augment_args)
        .mut_subcommand("match", operate_matches)
        .mut_subcommand("version", |version| version.arg(json));
    help::grouped(commands)
}

impl Request {
    pub fn read(all: &ArgMatches, project: &Project) -> Result<Self, Failed> {
        let Some((name, own)) = all.subcommand() else { return Ok(Self::Game) };

        match name {
            "check-config" | "print-config" => {
                let RoleArgs { role } = parse(own)?;
                let has_game = matches!(project, Project::Files(_));
                if own.get_flag("serve") || has_game && role.is_none_or(|role| role == Role::Provider) {
                    return Ok(Self::Game);
                }

                let SourceArgs { config, profile, set, .. } = host::sources(all);
                let given = ConfigSources { config, profile, set };
                if name == "print-config" {
                    return Ok(Self::PrintConfig { given, role });
                }
                Ok(Self::CheckConfig { given, role, production: parse(own)? })
            }
            "match" if own.subcommand_name().is_some_and(matches::Command::has_subcommand) => {
                refuse_sources(&host::sources(all), name)?;
                Ok(Self::Match(parse(own)?))
            }
            "version" => Ok(Self::Version { json: own.get_flag("json") }),
            _ if Command::has_subcommand(name) => {
                refuse_sources(&parse(all)?, name)?;
                Ok(Self::Own(parse(all)?))
            }
            _ => Ok(Self::Game),
        }
    }
}

fn parse<T: FromArgMatches>(matches: &ArgMatches) -> Result<T, Failed> {
    T::from_arg_matches(matches).map_err(|error| Failed::Usage(error.to_string()))
}

/// Only a game's commands read the configuration flags that precede them, and no flag may be ignored.
fn refuse_sources(sources: &SourceArgs, command: &str) -> Result<(), Failed> {
    if sources.to_flags().is_empty() {
        return Ok(());
    }

    Err(Failed::Usage(format!(
        "`{command}` takes no --config, --profile or --set in this place; `linkstead {command} --help` lists its flags"
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(line: &str, project: &Project) -> Result<Request, Failed> {
        let words = ["linkstead"].into_iter().chain(line.split(' '));
        Request::read(&commands().try_get_matches_from(words).unwrap(), project)
    }

    fn is_for_game(line: &str, project: &Project) -> bool {
        matches!(read(line, project).unwrap(), Request::Game)
    }

    #[test]
    fn commands_are_consistent() {
        commands().debug_assert();
    }

    #[test]
    fn role_is_a_service_name() {
        assert!(commands().try_get_matches_from(["linkstead", "check-config", "--role", "arbiter"]).is_err());

        for (name, expected) in
            [("service-manager", Role::Directory), ("global-cache", Role::Arbiter), ("linkd", Role::Linkd)]
        {
            let request = read(&format!("check-config --role {name}"), &Project::None).unwrap();
            let Request::CheckConfig { role, .. } = request else { panic!("not `check-config`") };
            assert_eq!(role, Some(expected), "{name}");
        }
    }

    #[test]
    fn only_shared_commands_depend_on_the_folder() {
        let project = Project::Files("game.toml".into());
        for (line, inside, outside) in [
            ("check-config", true, false),
            ("print-config", true, false),
            ("check-config --role provider", true, false),
            ("check-config --role linkd", false, false),
            ("print-config --role control", false, false),
            ("check-config --serve", true, true),
            ("match list", false, false),
            ("matches replay 7", false, false),
            ("match verify", true, true),
            ("--profile game-1", true, true),
            ("--set a=1 serve", true, true),
            ("match-process --module 1 --instance 2", true, true),
            ("version --json", false, false),
            ("linkd --set a=1", false, false),
        ] {
            assert_eq!(is_for_game(line, &project), inside, "{line}");
            assert_eq!(is_for_game(line, &Project::None), outside, "{line}");
            assert_eq!(is_for_game(line, &Project::Rust), outside, "{line}");
        }
    }

    #[test]
    fn profile_may_follow_a_nested_command() {
        let all = commands().try_get_matches_from(["linkstead", "data", "list", "--profile", "development"]);
        assert_eq!(host::sources(&all.unwrap()).profile.as_deref(), Some("development"));

        for line in ["kick ann", "match list", "raft status", "slots show", "rollout plan", "store backup a"]
        {
            assert!(read(&format!("{line} --profile development"), &Project::None).is_ok(), "{line}");
        }
    }

    #[test]
    fn misplaced_configuration_flag_is_refused() {
        for line in ["--config a.toml linkd", "--set a=1 status", "match --profile a list"] {
            assert!(matches!(read(line, &Project::None), Err(Failed::Usage(_))), "{line}");
        }
    }
}
