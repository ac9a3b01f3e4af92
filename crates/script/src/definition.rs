//! Describes one version of the code for the plan of its release. It compares nothing.

use linkstead::crates::release::{Definition, Kind, Readers};

use crate::manifest::{DataTable, Errors, MatchType, MemberKind, Module, Table, WorkKind};
use crate::matches::HOOKS;
use crate::program::Program;

/// The messages that pass between the version of a match's rules and the current one of its transactions.
const STORED_ROLES: [&str; 4] = ["payload", "event", "summary", "message"];
const CLIENT_ROLES: [&str; 3] = ["input", "reply", "entity"];

pub(crate) fn of(program: &Program) -> Definition {
    let manifest = &program.manifest;
    let mut game = Definition::default();
    game.add_files(program.messages.file_descriptor_protos());

    for module in &manifest.modules {
        add_module(&mut game, module);
    }
    for table in &manifest.tables {
        add_table(&mut game, table, program);
    }
    for table in &manifest.data {
        add_data_table(&mut game, table, program);
    }
    for declared in &manifest.matches {
        add_match(&mut game, declared);
    }

    for work in &manifest.work {
        let kind = match work.kind {
            WorkKind::Timer => Kind::Timer,
            WorkKind::Outbox => Kind::Outbox,
            WorkKind::Job => Kind::Job,
            WorkKind::Service => Kind::Service,
        };
        game.declare(kind, &work.name).options(&work.table).message(
            "message",
            &work.message,
            Readers::Storage,
        );
    }
    for route in &manifest.routes {
        game.declare(Kind::Route, format!("{} {}", route.method, route.path)).options(&route.secret);
    }
    for hook in &manifest.hooks {
        game.declare(Kind::Hook, &hook.name);
    }
    game
}

fn add_module(game: &mut Definition, module: &Module) {
    game.declare(Kind::Module, &module.name).id(module.id);
    add_errors(game, &module.name, &module.errors);

    for message in &module.pushes {
        // Clients identify a push by the short name of its message.
        let name = format!("{}.{}", module.name, message.rsplit('.').next().unwrap_or_default());
        game.declare(Kind::Push, name).message("message", message, Readers::Clients);
    }

    for member in &module.members {
        match member.kind {
            MemberKind::Job => {
                game.declare(Kind::Schedule, &member.name).options((&member.schedule, &member.zone))
            }
            MemberKind::Function => game.declare(Kind::Function, &member.name).options((
                &member.function,
                &member.request,
                &member.reply,
            )),
            kind => game
                .declare(Kind::Handler, &member.name)
                .options((kind, member.level, member.parallel, &member.route_by))
                .message("request", &member.request, Readers::Clients)
                .message("reply", &member.reply, Readers::Clients),
        };
    }
}

fn add_errors(game: &mut Definition, owner: &str, errors: &Errors) {
    for (name, (code, _)) in errors {
        game.declare(Kind::Error, format!("{owner}.{name}")).id(*code);
    }
}

fn add_table(game: &mut Definition, table: &Table, program: &Program) {
    let Table { name, id, key, durability, history, erasure, export, .. } = table;
    game.declare(Kind::Table, name).id(*id).options((key, durability, history, erasure, export));

    for field in
        program.messages.get_message_by_name(&table.message).iter().flat_map(|message| message.fields())
    {
        game.declare(Kind::Field, format!("{name}.{}", field.name()))
            .id(field.number())
            .options(field.kind());
    }
    for (index, declared) in &table.indexes {
        game.declare(Kind::Index, format!("{name}.{index}")).options(declared).unique(declared.unique);
    }
}

fn add_data_table(game: &mut Definition, table: &DataTable, program: &Program) {
    game.declare(Kind::DataTable, &table.name).options(&table.key);

    for field in
        program.messages.get_message_by_name(&table.message).iter().flat_map(|message| message.fields())
    {
        let name = field.json_name().to_owned();
        let options = (
            field.kind(),
            field.is_list(),
            field.supports_presence(),
            table.client.contains(&name),
            table.references.get(&name),
        );
        game.declare(Kind::Column, format!("{}.{}", table.name, field.name())).options(options);
    }
}

fn add_match(game: &mut Definition, declared: &MatchType) {
    let MatchType {
        name,
        duration_max,
        matches_per_player,
        tick_rate,
        rewind_max,
        commit,
        commit_every,
        wait_for_players,
        ..
    } = declared;
    let entry = game.declare(Kind::Match, name).id(declared.id);
    entry.options((
        duration_max,
        matches_per_player,
        tick_rate,
        rewind_max,
        commit,
        commit_every,
        wait_for_players,
    ));
    // Few types have the role `message`, and the definitions of earlier releases lack it.
    for (role, message) in
        declared.messages.iter().filter(|(role, name)| *role != "message" || !name.is_empty())
    {
        if STORED_ROLES.contains(&role.as_str()) {
            entry.message(role, message, Readers::Storage);
        } else if CLIENT_ROLES.contains(&role.as_str()) {
            entry.message(role, message, Readers::Clients);
        }
    }

    add_errors(game, name, &declared.errors);
    for (queue, options) in &declared.queues {
        game.declare(Kind::Queue, format!("{name}.{queue}")).options(options);
    }
    for hook in declared.functions.iter().filter(|function| HOOKS.contains(&function.as_str())) {
        game.declare(Kind::Hook, format!("{name}.{hook}"));
    }
}
