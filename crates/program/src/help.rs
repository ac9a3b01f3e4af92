//! Lists a program's commands in groups in its `--help`. Each command's own help is clap's.

/// The title of a group, and its commands.
pub type Group = (&'static str, &'static [&'static str]);

/// Returns the command with a help that lists its subcommands in groups, and ends with `footer`.
pub fn grouped(command: clap::Command, groups: &[Group], footer: &str) -> clap::Command {
    let mut list = String::new();
    for (title, names) in groups {
        list += &format!("{title}:\n");
        // A build may lack some of the commands.
        for found in names.iter().filter_map(|name| command.find_subcommand(name)) {
            let about = found.get_about().map(ToString::to_string).unwrap_or_default();
            list += &format!("  {:<17}{about}\n", found.get_name());
        }
        list.push('\n');
    }

    command.help_template(format!(
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{list}Options:\n{{options}}\n\n{footer}"
    ))
}
