//! The modules, tables and timers of a process. They come from the code at its start and then stay, so a later version
//! can run only if it declares nothing else. The module `published` adds those of the published code.

use std::collections::{BTreeMap, BTreeSet};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use linkstead::ErrorCode;
use linkstead::arena::Refusal;
use linkstead::crates::base::hash::hash32;
use linkstead::data::{CodeFiles, Data};
use linkstead::gm::Function;
use linkstead::raw::{RawMatchType, RawModule};
use linkstead::requests::{Descriptor, GameCode, Level, Protocol};
use parking_lot::Mutex;
use prost::encoding::WireType;
use prost_reflect::{FieldDescriptor, Kind};

use crate::codec::Codec;
use crate::edition::Edition;
use crate::functions::describe;
use crate::manifest::{self, Errors, Member, MemberKind, Work, WorkKind};
use crate::messages::{self, protocol_name};
use crate::program::Program;
use crate::records::{Layout, TableType, is_name};

/// The declaration that a process needs for any route.
pub(crate) const ROUTES: &str = "port of the HTTP routes";

/// Code that a process takes declarations from. It is never freed, because the framework's descriptions are `'static`.
pub(crate) struct Origin {
    pub program: Program,
    pub files: CodeFiles,
}

pub(crate) struct Declarations {
    /// The code of the process's folder.
    pub folder: &'static Program,
    /// The code whose declarations win. It is the published code if the storage refuses the folder's.
    pub program: &'static Program,
    pub modules: Vec<ModuleType>,
    /// Each with whether only published code has it.
    pub tables: Vec<(&'static TableType, bool)>,
    pub work: Vec<(&'static Work, bool)>,
    /// Whether it serves the port of the HTTP routes.
    pub has_routes: bool,
    pub hooks: BTreeSet<&'static str>,
    pub matches: Vec<MatchDeclaration>,
    /// The modules in Rust, which may have taken a script's place.
    pub other_modules: Vec<i32>,
    /// Whether its providers are in development, and use a new VM for each call. The rules of a match have no other access to settings.
    pub is_development: AtomicBool,
    /// Under `dev`, the version that the open rooms use.
    pub saved: AssertUnwindSafe<Mutex<Option<Data>>>,
}

pub(crate) struct ModuleType {
    pub raw: RawModule,
    pub declared: &'static manifest::Module,
    /// Each with its code.
    pub members: Vec<(&'static Member, &'static Program)>,
    /// The game-master functions, by the name of their member.
    pub functions: Vec<(&'static str, Function)>,
}

pub(crate) struct MatchDeclaration {
    pub raw: RawMatchType,
    /// The first one wins. The others add their queues and hooks.
    pub declared: Vec<&'static manifest::MatchType>,
}

impl Origin {
    pub fn load(files: CodeFiles) -> Result<&'static Self, String> {
        Ok(Box::leak(Box::new(Self { program: Program::load(&files)?, files })))
    }
}

impl MatchDeclaration {
    pub fn new(declared: &'static manifest::MatchType, program: &'static Program) -> Result<Self, String> {
        let raw = crate::matches::describe(declared, program);
        let raw = raw.map_err(|why| format!("match {}: {why}", declared.name))?;
        Ok(Self { raw, declared: vec![declared] })
    }

    pub fn tick_rate(&self) -> Option<u32> {
        self.declared[0].tick_rate
    }
}

impl Declarations {
    pub fn new(origin: &'static Origin) -> Result<Self, String> {
        let program = &origin.program;
        let manifest = &program.manifest;
        messages::check(program)?;
        manifest.hooks.iter().try_for_each(|hook| crate::kit::check_hook(&hook.name))?;
        manifest
            .work
            .iter()
            .try_for_each(|it| check_work(it).map_err(|why| format!("{}: {why}", it.key())))?;
        require_distinct("table ID", manifest.tables.iter().map(|it| it.id.to_string()))?;
        require_distinct("table", manifest.tables.iter().map(|it| it.name.clone()))?;
        let ids = manifest.modules.iter().map(|it| it.id).chain(manifest.matches.iter().map(|it| it.id));
        require_distinct("module ID", ids.map(|id| id.to_string()))?;

        let module = |it: &'static manifest::Module| {
            let members = it.members.iter().map(|member| (member, program)).collect();
            ModuleType::new(it, members, program).map_err(|why| format!("module {}: {why}", it.name))
        };
        let table =
            |it: &'static manifest::Table| match TableType::new((it, &program.messages), None, Vec::new()) {
                Ok(kind) => Ok((&*Box::leak(Box::new(kind)), false)),
                Err(why) => Err(format!("table {}: {why}", it.name)),
            };
        Ok(Self {
            folder: program,
            program,
            matches: manifest
                .matches
                .iter()
                .map(|it| MatchDeclaration::new(it, program))
                .collect::<Result<_, _>>()?,
            modules: manifest.modules.iter().map(module).collect::<Result<_, _>>()?,
            tables: manifest.tables.iter().map(table).collect::<Result<_, _>>()?,
            work: manifest.work.iter().map(|it| (it, false)).collect(),
            has_routes: !manifest.routes.is_empty(),
            hooks: manifest.hooks.iter().map(|it| it.name.as_str()).collect(),
            other_modules: Vec::new(),
            is_development: AtomicBool::new(false),
            saved: AssertUnwindSafe::default(),
        })
    }

    /// Evaluates a version of the code for this process.
    pub fn load(&'static self, files: &CodeFiles) -> Result<Program, String> {
        let mut program = Program::load(files)?;
        if program.source.edition < Edition::Current {
            // It could not choose, so the choices of the process must not prevent a rollback to it.
            program.manifest.take_choices_of(&self.program.manifest);
        }
        program.process = Some(self);
        program.layouts = self.layouts(&program);
        program.needs = self.needs(&program);
        Ok(program)
    }

    /// Returns the declarations of a version that this process lacks, or has in another form. Each version brings its
    /// own data tables.
    pub fn lacks(&self, version: &Program) -> Vec<String> {
        let own = fixed_items(self.program);
        let is_changed = |(name, form): &(String, String)| own.get(name) != Some(form);
        let changed = fixed_items(version).into_iter().filter(is_changed).map(|(name, _)| name);

        let unstored = version.manifest.tables.iter().filter(|it| !version.layouts.contains_key(&it.name));
        let unstored = unstored.map(|table| format!("the message of table {}", table.name));
        changed.chain(unstored).chain(self.retyped_fields(version)).collect()
    }

    /// Clients and pending timers still send the previous type of such a field.
    fn retyped_fields(&self, version: &Program) -> Vec<String> {
        let form = |field: &FieldDescriptor| (field.field_descriptor_proto().r#type, field.is_list());
        let mut retyped = Vec::new();

        for message in version.messages.all_messages() {
            let Some(own) = self.program.messages.get_message_by_name(message.full_name()) else { continue };
            let is_retyped = |field: &FieldDescriptor| {
                let has_moved =
                    own.get_field_by_name(field.name()).is_some_and(|it| it.number() != field.number());
                has_moved || own.get_field(field.number()).is_some_and(|it| form(&it) != form(field))
            };
            retyped.extend(
                message.fields().filter(is_retyped).map(|it| format!("the field {}", it.full_name())),
            );
        }
        retyped
    }

    /// Returns whether a version has this process's declarations, and the same messages for clients.
    pub fn are_those_of(&self, version: &Program) -> bool {
        items(self.program) == items(version)
            && self.program.messages.encode_to_vec() == version.messages.encode_to_vec()
    }

    pub fn table(&self, name: &str) -> Option<&'static TableType> {
        self.tables.iter().map(|(kind, _)| *kind).find(|kind| kind.schema.name == name)
    }

    /// Returns the layouts of those tables of a version that this process can store.
    fn layouts(&self, version: &Program) -> BTreeMap<String, Arc<Layout>> {
        let layout = |declared: &manifest::Table| {
            let own = self.table(&declared.name).filter(|it| it.key.0 == declared.key)?;
            let layout = own.layout(version.messages.get_message_by_name(&declared.message)?)?;
            Some((declared.name.clone(), Arc::new(layout)))
        };
        version.manifest.tables.iter().filter_map(layout).collect()
    }
}

/// Lists the declarations, each with its form.
pub(crate) fn items(program: &Program) -> BTreeMap<String, String> {
    let mut items = fixed_items(program);
    items.extend(crate::data_tables::items(program));

    for table in &program.manifest.tables {
        let message = program.messages.get_message_by_name(&table.message);
        for field in message.iter().flat_map(|it| it.fields()) {
            items.insert(
                format!("field {}.{}", table.name, field.name()),
                format!("{} {:?}", field.number(), field.kind()),
            );
        }
    }
    items
}

/// Lists those that a process cannot change, apart from the fields of records.
fn fixed_items(program: &Program) -> BTreeMap<String, String> {
    let manifest = &program.manifest;
    let mut items = BTreeMap::new();

    for module in &manifest.modules {
        let owner = &module.name;
        items.insert(format!("module {owner}"), module.id.to_string());
        items.extend(
            module.errors.iter().map(|(name, (code, _))| (format!("error {owner}.{name}"), code.to_string())),
        );
        items.extend(module.pushes.iter().map(|name| (format!("push {name} of {owner}"), String::new())));
        for member in &module.members {
            let Member { kind, request, reply, level, parallel, function, schedule, zone, .. } = member;
            let form =
                (kind, request, reply, level, parallel, function, schedule, zone, once_tag(member, program));
            items
                .insert(member.name.clone(), format!("{form:?}{}", member.route_by.as_deref().unwrap_or("")));
        }
    }

    for table in &manifest.tables {
        let manifest::Table { name, id, key, durability, history, erasure, export, indexes, .. } = table;
        items.insert(
            format!("record table {name}"),
            format!("{:?}", (id, key, durability, history, erasure, export)),
        );
        items.extend(indexes.iter().map(|(index, it)| (format!("index {name}.{index}"), format!("{it:?}"))));
    }

    items.extend(manifest.work.iter().map(|it| (it.key(), it.message.clone())));
    // The routes themselves come with each version.
    items.extend(manifest.routes.first().map(|_| (ROUTES.to_owned(), String::new())));
    let secrets = manifest.routes.iter().filter_map(|it| it.secret.as_ref());
    items.extend(secrets.map(|name| (format!("secret {name} of a route"), String::new())));
    items.extend(manifest.hooks.iter().map(|it| (format!("hook {}", it.name), String::new())));
    items.extend(crate::matches::items(program));
    items
}

impl ModuleType {
    /// `program` is the code of `module`.
    pub fn new(
        module: &'static manifest::Module,
        members: Vec<(&'static Member, &'static Program)>,
        program: &'static Program,
    ) -> Result<Self, String> {
        check_module(module.id, &module.name, &module.errors)?;
        module.members.iter().try_for_each(|it| check_name(&it.name[module.name.len() + 1..]))?;

        let served = || members.iter().copied().filter(|(it, _)| it.kind.is_served());
        let of_kind = |kinds: &'static [MemberKind]| served().filter(move |(it, _)| kinds.contains(&it.kind));
        let id = |member: &Member| hash32(&member.name);
        let tag = |(member, program): (&Member, &Program)| {
            let missing = || format!("the request of {} needs the field `uint64 request_id`", member.name);
            Ok::<_, String>((id(member), once_tag(member, program).ok_or_else(missing)?))
        };
        let push = |full_name: &String| {
            let name =
                &*format!("{}.{}", module.name, full_name.rsplit('.').next().unwrap_or_default()).leak();
            (name, hash32(name))
        };

        let mut raw = RawModule::new(Descriptor {
            id: module.id,
            name: &module.name,
            choice: "hash_account",
            dynamic: false,
            package: env!("CARGO_PKG_NAME"),
            protocols: leak(
                served().map(|(member, program)| protocol(member, program)).collect::<Result<Vec<_>, _>>()?,
            ),
            pushes: leak(module.pushes.iter().map(push)),
            methods: &[],
        });
        require_distinct("push", raw.descriptor.pushes.iter().map(|(name, _)| (*name).to_owned()))?;
        raw.push_messages = leak(module.pushes.iter().map(String::as_str));
        let of_matches = (!program.matches.is_empty()).then_some(Refusal::CODES);
        raw.codes = leak([game_codes(&module.errors)].into_iter().chain(of_matches));
        raw.views = leak(of_kind(&[MemberKind::View, MemberKind::SharedView]).map(|(it, _)| id(it)));
        raw.once_tags = of_kind(&[MemberKind::Once]).map(tag).collect::<Result<Vec<_>, _>>()?.leak();
        raw.comments = leak(
            served()
                .map(|(it, _)| it)
                .filter(|it| !it.comment.is_empty())
                .map(|it| (id(it), it.comment.as_str())),
        );

        let function = |member: &'static Member| {
            Some((
                member.name.as_str(),
                describe(member.function.as_ref()?, program.signature(&member.name)?),
            ))
        };
        Ok(Self {
            raw,
            declared: module,
            members,
            functions: module.members.iter().filter_map(function).collect(),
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

pub(crate) fn game_codes(errors: &'static Errors) -> &'static [GameCode] {
    leak(errors.iter().map(|(name, (code, text))| GameCode::new(*code, name, text)))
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

fn protocol(member: &'static Member, program: &'static Program) -> Result<Protocol, String> {
    let signature = program.signature(&member.name);
    Ok(Protocol {
        id: hash32(&member.name),
        name: &member.name,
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
    if matches!(member.kind, MemberKind::View | MemberKind::SharedView) {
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

fn once_tag(member: &Member, program: &Program) -> Option<u32> {
    let Codec(request) =
        &program.signature(&member.name).filter(|_| member.kind == MemberKind::Once)?.request;
    let field = request.as_ref()?.get_field_by_name("request_id")?;
    (field.kind() == Kind::Uint64 && !field.is_list()).then(|| field.number())
}

pub(crate) fn leak<T>(items: impl IntoIterator<Item = T>) -> &'static [T] {
    items.into_iter().collect::<Vec<_>>().leak()
}

fn require_distinct(what: &str, values: impl Iterator<Item = String>) -> Result<(), String> {
    let mut seen = BTreeSet::new();
    values
        .filter_map(|value| seen.replace(value))
        .next()
        .map_or(Ok(()), |it| Err(format!("the {what} {it} is used twice")))
}
