//! The list of commands in `linkstead --help`, grouped by task. Each command's own help is clap's.

/// The title of each group, and its commands.
const GROUPS: &[(&str, &[&str])] = &[
    ("Develop a game", &["new", "web", "up", "bot", "bench"]),
    ("Prepare a deployment", &["check-config", "print-config", "cert", "ticket"]),
    ("Run a node of a cluster", &["linkd", "service-manager", "global-cache", "control"]),
    ("Inspect a running game", &["status", "topology", "lookup", "locks", "economy", "audit"]),
    ("Act on players and their data", &["kick", "record", "match", "zone", "call"]),
    ("Restart and release", &["stop", "drain", "undrain", "rollout"]),
    ("Maintain storage and Raft groups", &["store", "raft", "slots", "regroup"]),
    ("Other", &["version"]),
];

/// Returns the command with a help that lists its subcommands in groups.
pub(crate) fn grouped(command: clap::Command) -> clap::Command {
    let mut list = String::new();
    for (title, names) in GROUPS {
        list += &format!("{title}:\n");
        // A build without the examples lacks some of the commands.
        for found in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let about = found.get_about().map(ToString::to_string).unwrap_or_default();
            list += &format!("  {:<17}{about}\n", found.get_name());
        }
        list.push('\n');
    }

    let hint = "`linkstead help COMMAND` shows a command's options. A game's own program, such as \
                linkstead-server, has `dev`, `serve` and `data`.";
    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}Options:\n{{options}}\n\n{hint}"
    ))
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
