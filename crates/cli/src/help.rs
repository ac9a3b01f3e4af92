//! The list of commands in `linkstead --help`, grouped by task. Each command's own help is clap's.

const GROUPS: &[game_program::help::Group] = &[
    ("Develop a game", &["new", "dev", "web", "types", "protocols", "schema"]),
    ("Test it", &["test-kit", "simulate", "bots"]),
    ("Prepare a deployment", &["check-config", "print-config", "cert", "ticket"]),
    ("Run it in one process", &["serve"]),
    (
        "Run a node of a cluster",
        &["run", "linkd", "service-manager", "global-cache", "control", "watch-exit"],
    ),
    ("Inspect a running game", &["status", "topology", "lookup", "locks", "economy", "audit"]),
    ("Act on players and their data", &["kick", "record", "match", "zone", "function", "call"]),
    ("Restart and release", &["check-release", "data", "stop", "drain", "undrain", "rollout"]),
    ("Maintain storage and Raft groups", &["store", "raft", "slots", "regroup"]),
    ("Other", &["bench", "version"]),
];

/// Returns the command with a help that lists its subcommands in groups.
pub(crate) fn grouped(command: clap::Command) -> clap::Command {
    let hint = "`linkstead help COMMAND` shows a command's options. In a Rust project, the game's own program has \
                `dev`, `serve` and the other commands of a game.";
    game_program::help::grouped(command, GROUPS, hint)
}

#[cfg(test)]
mod tests {
    use crate::command_line::commands;

    #[test]
    fn help_lists_every_command_once() {
        let help = commands().render_help().to_string();
        for command in commands().get_subcommands().filter(|command| !command.is_hide_set()) {
            let name = command.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "put `{name}` into one group");
        }
    }
}
