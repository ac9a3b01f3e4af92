//! How a declaration's messages are named to the framework, and which of them it cannot use.

use std::collections::BTreeSet;

use linkstead::raw::intern;

use crate::codec::Codec;
use crate::program::Program;

/// Returns the name by which clients' types find a message: the full one after a dot, if the short one is shared.
pub(crate) fn protocol_name(codec: &Codec) -> &'static str {
    let Some(message) = &codec.0 else { return "" };
    let is_shared =
        message.parent_pool().all_messages().any(|it| it.name() == message.name() && it != *message);
    if is_shared { intern::text(&format!(".{}", message.full_name())) } else { intern::text(message.name()) }
}

/// Fails if a declaration leads to a field that scripts cannot encode. Other messages may have such fields.
pub(crate) fn check(program: &Program) -> Result<(), String> {
    let manifest = &program.manifest;
    let members = manifest.modules.iter().flat_map(|it| &it.members).flat_map(|it| [&it.request, &it.reply]);
    let names = members
        .chain(manifest.modules.iter().flat_map(|it| &it.pushes))
        .chain(manifest.tables.iter().map(|it| &it.message))
        .chain(manifest.data.iter().map(|it| &it.message))
        .chain(manifest.work.iter().map(|it| &it.message))
        .chain(manifest.matches.iter().flat_map(|it| it.messages.values()));

    let mut pending: Vec<_> = names.filter_map(|name| program.messages.get_message_by_name(name)).collect();
    let mut seen = BTreeSet::new();
    while let Some(message) = pending.pop() {
        if !seen.insert(message.full_name().to_owned()) {
            continue;
        }

        if let Some(field) = message.fields().find(|it| it.is_group()) {
            let file = message.parent_file();
            return Err(format!("proto/{}: {} is a group; use a message", file.name(), field.full_name()));
        }
        pending.extend(message.fields().filter_map(|field| field.kind().as_message().cloned()));
    }
    Ok(())
}
