//! One version of the game's code, and its idle VMs. They are freed with the version.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use linkstead::Error;
use linkstead::crates::base::hash::hash32;
use linkstead::crates::base::{ModuleId, ProtocolId, TypeId};
use linkstead::data::{CodeFiles, Data};
use parking_lot::Mutex;
use prost_reflect::DescriptorPool;
use rquickjs::function::Constructor;
use rquickjs::{Object, Value};

use crate::budget::Limits;
use crate::codec::Codec;
use crate::data_tables::DataType;
use crate::declarations::Declarations;
use crate::edition::Edition;
use crate::fault::{Result, exception, misuse};
use crate::manifest::{Manifest, MemberKind, WorkKind};
use crate::matches::Messages;
use crate::rooms::Pool;
use crate::routes::Paths;
use crate::source_map::SourceMap;
use crate::values::{Arguments, integer, random_below, text, wall_clock_millis};
use crate::vm::{Host, Purpose, Source, Vm, entry};

/// The names in [`CodeFiles`]: esbuild's bundle in CommonJS, its source map, and the `FileDescriptorSet` in hexadecimal.
pub(crate) const CODE: &str = "game.js";
pub(crate) const SOURCE_MAP: &str = "game.js.map";
pub(crate) const MESSAGES: &str = "messages.hex";

/// A load counts steps, so that all providers accept the same code.
pub(crate) const LOAD: Limits = Limits {
    time: Duration::from_secs(2),
    heap_bytes: 256 * 1024 * 1024,
    name: "its limit",
    is_counted: true,
    has_stack_reserve: false,
    last_resort: None,
};
/// A further VM is freed after its call.
const IDLE_MAX: usize = 32;

pub(crate) struct Program {
    /// The process that has loaded this version. `None` in the code of its folder.
    pub process: Option<Arc<Process>>,
    pub declarations: Declarations,
    /// Under `dev --watch`, the files of the latest build.
    pub built: Option<CodeFiles>,
    pub manifest: Manifest,
    pub data: Vec<DataType>,
    pub messages: DescriptorPool,
    pub paths: Paths,
    pub source: Source,
    /// The stand-ins that its top level reads.
    pub warnings: BTreeSet<String>,
    /// The request and the reply of each declared function, by its key in the runtime.
    signatures: BTreeMap<String, Signature>,
    /// By the full name of the message.
    pushes: BTreeMap<String, (TypeId, Codec)>,
    /// By the name of the match type.
    pub matches: BTreeMap<String, Messages>,
    idle: Mutex<Vec<Vm>>,
    idle_for_rules: Mutex<Vec<Vm>>,
}

/// The state that all versions in a process share.
pub(crate) struct Process {
    /// The code of its folder.
    pub folder: Program,
    /// Whether its providers are in development, and use a new VM for each call. The rules of a match have no other access to settings.
    pub is_development: AtomicBool,
    /// Under `dev`, the version that the open rooms use.
    pub saved: Mutex<Weak<Data>>,
    pub workers: Pool,
    /// The absolute directory of the folder's bundle, if it has one.
    pub dist: OnceLock<PathBuf>,
}

/// No update of it has several steps.
impl std::panic::RefUnwindSafe for Process {}

/// A VM is out of the list during its call, so a panic drops it.
impl std::panic::RefUnwindSafe for Program {}

#[derive(Default)]
pub(crate) struct Signature {
    pub request: Codec,
    pub reply: Codec,
    /// The function gets and returns a text in place of those messages.
    pub is_text: bool,
    /// Set for a member of a module.
    pub kind: Option<MemberKind>,
}

impl Program {
    /// Evaluates the code, and reads its declarations.
    pub fn load(files: &CodeFiles, process: Option<Arc<Process>>) -> Result<Self, String> {
        let file =
            |name: &str| files.get(name).ok_or_else(|| format!("the code lacks {name}; build it again"));
        let compiled = hex::decode(file(MESSAGES)?).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let messages =
            DescriptorPool::decode(&compiled[..]).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let map = Arc::new(SourceMap::new(file(SOURCE_MAP)?.clone()));
        let (edition, code) = Edition::split(file(CODE)?);
        let source = Source { edition, code: code.to_owned(), map };

        let mut loading = Loading::new(&source, Purpose::Declarations);
        let vm = Vm::new(&source, Purpose::Declarations, true, LOAD, &mut loading).map_err(cause_of)?;
        let described =
            vm.enter(&mut loading, LOAD, |ctx| text(&entry(ctx, "describe", ())?)).map_err(cause_of)?;
        let mut manifest = Manifest::read(&described)?;
        if edition < Edition::Current {
            manifest.leave_tables_to_hooks();
            // It could not choose, so a rollback to it keeps the choices of the folder.
            if let Some(process) = &process {
                manifest.take_choices_of(&process.folder.manifest);
            }
        }

        let mut program = Self {
            process,
            declarations: Declarations::default(),
            built: None,
            paths: Paths::new(&manifest.routes)?,
            manifest,
            data: Vec::new(),
            messages,
            warnings: loading.warnings,
            source,
            signatures: BTreeMap::new(),
            pushes: BTreeMap::new(),
            matches: BTreeMap::new(),
            idle: Mutex::default(),
            idle_for_rules: Mutex::default(),
        };
        program.find_messages()?;
        program.declarations = Declarations::new(&program)?;
        Ok(program)
    }

    fn find_messages(&mut self) -> Result<(), String> {
        let Self { manifest, data, messages, source, signatures, pushes, matches, .. } = self;
        for it in &manifest.data {
            data.push(DataType::new(it, messages).map_err(|why| format!("data table {}: {why}", it.name))?);
        }

        let mut add = |key: String, request: &str, reply: &str| {
            let find = |name| Codec::find(messages, name).map_err(|why| format!("{key}: {why}"));
            let signature =
                Signature { request: find(request)?, reply: find(reply)?, ..Signature::default() };
            signatures.insert(key, signature);
            Ok::<_, String>(())
        };

        for member in manifest.modules.iter().flat_map(|module| &module.members) {
            add(member.name.clone(), &member.request, &member.reply)?;
        }
        manifest.work.iter().try_for_each(|it| add(it.key(), &it.message, ""))?;
        manifest.hooks.iter().try_for_each(|it| add(format!("hook {}", it.name), "", ""))?;
        manifest.invariants.iter().try_for_each(|it| add(format!("invariant {}", it.name), "", ""))?;
        manifest.bots.iter().try_for_each(|it| add(it.name.clone(), "", ""))?;

        for member in manifest.modules.iter().flat_map(|module| &module.members) {
            signatures.entry(member.name.clone()).or_default().kind = Some(member.kind);
        }
        let methods = manifest.work.iter().filter(|it| it.kind == WorkKind::Service).map(|it| it.key());
        for key in methods.chain(manifest.routes.iter().map(|it| it.key())) {
            signatures.insert(key, Signature { is_text: true, ..Signature::default() });
        }

        for it in &manifest.matches {
            let found = Messages::find(it, messages, source.edition)
                .map_err(|why| format!("match {}: {why}", it.name))?;
            matches.insert(it.name.clone(), found);
        }

        for module in &manifest.modules {
            for name in &module.pushes {
                let codec = Codec::find(messages, name)?;
                let id = ProtocolId(hash32(&format!("{}.{}", module.name, codec.name())));
                if name.is_empty()
                    || pushes.insert(name.clone(), (TypeId::new(ModuleId(module.id), id), codec)).is_some()
                {
                    return Err(format!("module {}: list a message of its own for each push", module.name));
                }
            }
        }
        Ok(())
    }

    /// Returns `None` if this version lacks the function.
    pub fn signature(&self, key: &str) -> Option<&Signature> {
        self.signatures.get(key)
    }

    pub fn push(&self, message: &str) -> Result<&(TypeId, Codec)> {
        self.pushes
            .get(message)
            .ok_or_else(|| misuse(format_args!("list {message} in the `pushes` of a module")))
    }

    /// Returns an idle VM, or a new one. With `is_fresh`, no global variable has a value of an earlier call.
    pub fn take_vm(&self, purpose: Purpose, is_fresh: bool) -> Result<Vm, Error> {
        if !is_fresh && let Some(vm) = self.idle(purpose).lock().pop() {
            return Ok(vm);
        }

        metrics::counter!("linkstead_script_vms_total").increment(1);
        Vm::new(&self.source, purpose, is_fresh, LOAD, &mut Loading::new(&self.source, purpose))
    }

    /// Keeps a VM for the next call, unless its own has failed unexpectedly.
    pub fn return_vm(&self, vm: Vm) {
        if vm.is_reusable() {
            let mut idle = self.idle(vm.purpose).lock();
            if idle.len() < IDLE_MAX {
                idle.push(vm);
            }
        }
    }

    /// Returns the line at which a declared function begins, as [`SourceMap::describe`] does.
    pub fn place_of(&self, key: &str) -> String {
        let read = |vm: Vm| {
            let mut host = Loading::new(&self.source, Purpose::Calls);
            vm.enter(&mut host, LOAD, |ctx| text(&entry(ctx, "lastFrame", (key,))?))
        };
        self.source.map.describe(&self.take_vm(Purpose::Calls, false).and_then(read).unwrap_or_default())
    }

    pub fn is_development(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.is_development.load(Ordering::Relaxed))
    }

    fn idle(&self, purpose: Purpose) -> &Mutex<Vec<Vm>> {
        if purpose == Purpose::Rules { &self.idle_for_rules } else { &self.idle }
    }
}

/// Returns an error's text without its code and remedy, which are about requests.
pub(crate) fn cause_of(error: Error) -> String {
    match error {
        Error::Framework { text, .. } | Error::Game { text, .. } => text,
        other => other.to_string(),
    }
}

/// The host of the top level of the files.
struct Loading<'a> {
    source: &'a Source,
    purpose: Purpose,
    draws: u64,
    warnings: BTreeSet<String>,
}

impl<'a> Loading<'a> {
    fn new(source: &'a Source, purpose: Purpose) -> Self {
        Self { source, purpose, draws: 0, warnings: BTreeSet::new() }
    }

    /// Each VM runs the top level again, so the game cannot use its date or its random numbers. Many packages read them
    /// when they are imported, and the game cannot change those.
    fn check_caller(&mut self, arguments: &Arguments<'_, '_>, what: &str) -> Result<()> {
        if self.purpose != Purpose::Declarations || self.source.edition == Edition::First {
            return Ok(());
        }

        let error: Object<'_> = arguments.ctx.globals().get::<_, Constructor<'_>>("Error")?.construct(())?;
        let Some(place) = self.source.map.own_caller(&error.get::<_, String>("stack")?) else {
            return Ok(());
        };
        let mistake = format!("the top level of a file reads {what} at {place}; move that into a handler");
        if self.source.edition >= Edition::Dated {
            return Err(exception(mistake).into());
        }
        self.warnings.insert(mistake);
        Ok(())
    }
}

impl Host for Loading<'_> {
    fn call<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        // The declarations and the rules must be the same on every host, and earlier code may rely on that in all VMs.
        let is_fixed = self.purpose != Purpose::Calls || self.source.edition < Edition::Dated;
        match name {
            "now" => {
                self.check_caller(arguments, "the Date")?;
                arguments.result(if is_fixed { 0.0 } else { wall_clock_millis() })
            }
            "below" => {
                self.check_caller(arguments, "a random number")?;
                self.draws += 1;
                let bound = integer::<u64>(&arguments.at(0))?;
                let fixed = linkstead::crates::base::hash::bytes(&self.draws.to_le_bytes()) % bound.max(1);
                arguments.result(if is_fixed { fixed } else { random_below(bound) } as f64)
            }
            // Each VM would repeat the line.
            "log" => Ok(arguments.undefined()),
            _ => Err(misuse("the top level of a file can only declare; move this call into a handler")),
        }
    }
}
