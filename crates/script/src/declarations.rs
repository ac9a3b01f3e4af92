//! Checks the declarations of one version of the code, and describes them as the framework needs them. Those
//! descriptions are `'static`, so versions with the same declaration share one interned copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use linkstead::ErrorCode;
use linkstead::arena::Refusal;
use linkstead::crates::base::hash::hash32;
use linkstead::gm::Function;
use linkstead::raw::{RawDescription, RawMatchType, RawModule, intern};
use linkstead::requests::{Descriptor, GameCode, Level, Protocol};
use prost::encoding::WireType;
use prost_reflect::Kind;

use crate::functions::describe;
use crate::manifest::{self, Errors, Manifest, Member, MemberKind, Work, WorkKind};
use crate::messages::{self, protocol_name};
use crate::program::Program;
use crate::records::{TableType, is_name};

#[derive(Default)]
pub(crate) struct Declarations {
    pub modules: Vec<Arc<ModuleType>>,
    /// By name.
    pub tables: BTreeMap<String, Arc<TableType>>,
    /// In the order of the manifest.
    pub matches: Vec<RawMatchType>,
    pub description: Arc<RawDescription>,
}

pub(crate) struct ModuleType {
    pub raw: RawModule,
    pub members: Vec<MemberType>,
}

/// A member of a module, without its code.
pub(crate) enum MemberType {
    Protocol(MemberKind, &'static Protocol),
    Function { key: &'static str, function: &'static Function },
    Schedule { key: &'static str, pattern: &'static str, zone: Option<&'static str> },
}

impl Declarations {
    pub fn new(program: &Program) -> Result<Self, String> {
        let manifest = &program.manifest;
        messages::check(program)?;
        for hook in &manifest.hooks {
            crate::kit::check_hook(&hook.name)?;
        }
        for work in &manifest.work {
            check_work(work).map_err(|why| format!("{}: {why}", work.key()))?;
        }
        check_ids(manifest)?;

        let mut declarations = Self::default();
        let mut description = RawDescription::default();
        description.descriptors = program.messages.encode_to_vec();
        description.tables = crate::data_tables::schema(program);
        description.has_routes = !manifest.routes.is_empty();

        for game in &manifest.matches {
            let raw = crate::matches::describe(game, program, &mut description);
            declarations.matches.push(raw.map_err(|why| format!("match {}: {why}", game.name))?);
        }
        for module in &manifest.modules {
            let kind =
                ModuleType::new(module, program).map_err(|why| format!("module {}: {why}", module.name))?;
            description.modules.push(kind.raw);
            declarations.modules.push(Arc::new(kind));
        }
        for table in &manifest.tables {
            let kind = TableType::new(table, &program.messages)
                .map_err(|why| format!("table {}: {why}", table.name))?;
            declarations.tables.insert(table.name.clone(), Arc::new(kind));
        }
        Ok(Self { description: Arc::new(description), ..declarations })
    }
}

fn check_ids(manifest: &Manifest) -> Result<(), String> {
    require_distinct("table", manifest.tables.iter().map(|table| table.name.clone()))?;
    let tables = manifest.tables.iter().map(|table| (table.id.into(), format!("table {}", table.name)));
    require_distinct_ids("table", tables)?;

    let modules = manifest.modules.iter().map(|module| (module.id.into(), format!("module {}", module.name)));
    let matches = manifest.matches.iter().map(|game| (game.id.into(), format!("match {}", game.name)));
    require_distinct_ids("module", modules.chain(matches))?;

    let names = manifest.modules.iter().map(|module| &module.name);
    require_distinct("name", names.chain(manifest.matches.iter().map(|game| &game.name)).cloned())
}

fn require_distinct_ids(what: &str, declarations: impl Iterator<Item = (i64, String)>) -> Result<(), String> {
    let mut seen = BTreeMap::new();
    for (id, declaration) in declarations {
        if let Some(earlier) = seen.insert(id, declaration.clone()) {
            return Err(format!(
                "the {what} ID {id} is used twice, by {earlier} and {declaration}; change one of them"
            ));
        }
    }
    Ok(())
}

impl ModuleType {
    fn new(module: &manifest::Module, program: &Program) -> Result<Self, String> {
        check_module(module.id, &module.name, &module.errors)?;

        let mut members = Vec::new();
        let mut protocols = Vec::new();
        let mut views = Vec::new();
        let mut once_tags = Vec::new();
        let mut comments = Vec::new();
        for member in &module.members {
            check_name(&member.name[module.name.len() + 1..])?;
            let described = MemberType::new(member, program)?;
            if let MemberType::Protocol(kind, protocol) = described {
                protocols.push(*protocol);
                if kind.is_view() {
                    views.push(protocol.id);
                }
                if kind == MemberKind::Once {
                    once_tags.push((protocol.id, once_tag(member, program)?));
                }
                if !member.comment.is_empty() {
                    comments.push((protocol.id, intern::text(&member.comment)));
                }
            }
            members.push(described);
        }

        let push = |full_name: &String| {
            let name = format!("{}.{}", module.name, full_name.rsplit('.').next().unwrap_or_default());
            (intern::text(&name), hash32(&name))
        };
        let mut raw = RawModule::new(Descriptor {
            id: module.id,
            name: intern::text(&module.name),
            choice: "hash_account",
            dynamic: false,
            package: env!("CARGO_PKG_NAME"),
            protocols: intern::slice(protocols),
            pushes: intern::slice(module.pushes.iter().map(push)),
            methods: &[],
        });
        require_distinct("push", raw.descriptor.pushes.iter().map(|(name, _)| (*name).to_owned()))?;

        let of_matches = (!program.matches.is_empty()).then(|| refusals_beside(game_codes(&module.errors)));
        raw.push_messages = intern::slice(module.pushes.iter().map(|name| intern::text(name)));
        raw.codes = intern::slice([game_codes(&module.errors)].into_iter().chain(of_matches));
        raw.views = intern::slice(views);
        raw.once_tags = intern::slice(once_tags);
        raw.comments = intern::slice(comments);
        Ok(Self { raw, members })
    }
}

/// Returns the refusals of matchmaking. One whose name the module has too gets the prefix `MATCH_`.
fn refusals_beside(own: &[GameCode]) -> &'static [GameCode] {
    intern::slice(Refusal::CODES.iter().map(|refusal| {
        let prefix = if own.iter().any(|it| it.name == refusal.name) { "MATCH_" } else { "" };
        GameCode::new(refusal.code, intern::text(&format!("{prefix}{}", refusal.name)), refusal.text)
    }))
}

impl MemberType {
    fn new(member: &Member, program: &Program) -> Result<Self, String> {
        let key = intern::text(&member.name);
        if member.kind.is_served() {
            return Ok(Self::Protocol(member.kind, intern::value(protocol(member, program)?)));
        }

        Ok(match member.function.as_ref().zip(program.signature(key)) {
            Some((function, signature)) => {
                Self::Function { key, function: intern::value(describe(function, signature)) }
            }
            None => Self::Schedule {
                key,
                pattern: intern::text(&member.schedule),
                zone: member.zone.as_deref().map(intern::text),
            },
        })
    }
}

/// Checks the declaration of a module or a match type.
pub(crate) fn check_module(id: i32, name: &str, errors: &Errors) -> Result<(), String> {
    if matches!(id, i32::MIN..=0 | 10_000 | 11_000..=11_999) {
        return Err("use an ID from 1, other than 10000 and 11000 to 11999".to_owned());
    }
    if errors.values().any(|(code, _)| *code < 1) {
        return Err("error codes begin with 1".to_owned());
    }

    errors.keys().map(String::as_str).chain([name]).try_for_each(check_name)?;
    require_distinct("error code", errors.values().map(|(code, _)| code.to_string()))
}

pub(crate) fn game_codes(errors: &Errors) -> &'static [GameCode] {
    intern::slice(
        errors
            .iter()
            .map(|(name, (code, text))| GameCode::new(*code, intern::text(name), intern::text(text))),
    )
}

fn check_work(work: &Work) -> Result<(), String> {
    if work.batch.is_some_and(|it| !(1..=1_000).contains(&it)) {
        return Err("a batch has 1 to 1,000 records".to_owned());
    }
    match work.kind {
        // Earlier code may have any name there.
        WorkKind::Timer => Ok(()),
        WorkKind::Service => work.name.splitn(2, '.').try_for_each(check_name),
        WorkKind::Outbox | WorkKind::Job => check_name(&work.name),
    }
}

fn check_name(name: &str) -> Result<(), String> {
    if is_name(name) {
        Ok(())
    } else {
        Err(format!("{name:?} is no name of up to 64 ASCII letters, digits and `_`"))
    }
}

fn protocol(member: &Member, program: &Program) -> Result<Protocol, String> {
    let signature = program.signature(&member.name);
    Ok(Protocol {
        id: hash32(&member.name),
        name: intern::text(&member.name),
        route_by: route_tag(member, program)?,
        level: match member.level {
            manifest::Level::Sheddable => Level::Sheddable,
            manifest::Level::Normal => Level::Normal,
            manifest::Level::Critical => Level::Critical,
        },
        parallel: member.parallel,
        notify: false,
        request: signature.map_or("", |it| protocol_name(&it.request)),
        reply: signature.map_or("", |it| protocol_name(&it.reply)),
    })
}

/// Returns 0 for a member without `routeBy`.
fn route_tag(member: &Member, program: &Program) -> Result<u32, String> {
    let Some(name) = &member.route_by else { return Ok(0) };
    if member.kind.is_view() {
        return Err(format!("{} is a view, which cannot have `routeBy`", member.name));
    }

    let request = program.signature(&member.name).and_then(|it| it.request.0.as_ref());
    let field = request.and_then(|it| it.get_field_by_json_name(name));
    let field =
        field.ok_or_else(|| format!("the request of {} has no field {name} for `routeBy`", member.name))?;
    let has_key = matches!(field.kind().wire_type(), WireType::Varint | WireType::LengthDelimited);
    if !has_key || field.is_list() || field.kind().as_message().is_some() {
        return Err(format!(
            "`routeBy` of {} needs a single integer, enum, bool, string or bytes",
            member.name
        ));
    }
    Ok(field.number())
}

fn once_tag(member: &Member, program: &Program) -> Result<u32, String> {
    let request = program.signature(&member.name).and_then(|signature| signature.request.0.as_ref());
    match request.and_then(|message| message.get_field_by_name("request_id")) {
        Some(field) if field.kind() == Kind::Uint64 && !field.is_list() => Ok(field.number()),
        _ => Err(format!("the request of {} needs the field `uint64 request_id`", member.name)),
    }
}

fn require_distinct(what: &str, values: impl Iterator<Item = String>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    values
        .filter_map(|value| seen.replace(value))
        .next()
        .map_or(Ok(()), |it| Err(format!("the {what} {it} is used twice")))
}
