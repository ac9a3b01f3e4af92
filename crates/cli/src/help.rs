//! The list of commands in `linkstead --help`, grouped by task. Each command's own help is clap's.

const GROUPS: &[game_program::help::Group] = &[
    ("Develop a game", &["new", "web", "up", "bot", "bench"]),
    ("Prepare a deployment", &["check-config", "print-config", "cert", "ticket"]),
    ("Run a node of a cluster", &["linkd", "service-manager", "global-cache", "control"]),
    ("Inspect a running game", &["status", "topology", "lookup", "locks", "economy", "audit"]),
    ("Act on players and their data", &["kick", "record", "match", "zone", "function", "call"]),
    ("Restart and release", &["stop", "drain", "undrain", "rollout"]),
    ("Maintain storage and Raft groups", &["store", "raft", "slots", "regroup"]),
    ("Other", &["version"]),
];

/// Returns the command with a help that lists its subcommands in groups.
pub(crate) fn grouped(command: clap::Command) -> clap::Command {
    let hint = "`linkstead help COMMAND` shows a command's options. A game's own program, such as \
                linkstead-server, has `dev`, `serve` and `data`.";
    game_program::help::grouped(command, GROUPS, hint)
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use crate::Cli;

    #[test]
    fn help_lists_every_command_once() {
        let help = super::grouped(Cli::command()).render_help().to_string();
        for command in Cli::command().get_subcommands() {
            let name = command.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "put `{name}` into one group");
        }
    }
}
