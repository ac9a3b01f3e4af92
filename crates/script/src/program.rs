//! One version of the game's code, and its idle VMs. They are freed with the version.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use linkstead::Error;
use linkstead::crates::base::hash::hash32;
use linkstead::crates::base::{ModuleId, ProtocolId, TypeId};
use linkstead::data::{CodeFiles, Data};
use parking_lot::Mutex;
use prost_reflect::DescriptorPool;
use rquickjs::Value;

use crate::budget::LOAD;
use crate::codec::Codec;
use crate::data_tables::DataType;
use crate::declarations::Declarations;
use crate::edition::Edition;
use crate::fault::{Result, misuse};
use crate::loading::Loading;
use crate::manifest::{DataTable, Manifest, MemberKind, WorkKind};
use crate::matches::Messages;
use crate::rooms::Pool;
use crate::routes::Paths;
use crate::runtime::entry;
use crate::source::Source;
use crate::type_check::TypeCheck;
use crate::values::text;
use crate::vm::{NoHost, Purpose, Vm};

/// The names in [`CodeFiles`]: esbuild's bundle in CommonJS, its source map, and the `FileDescriptorSet` in hexadecimal.
pub(crate) const CODE: &str = "game.js";
pub(crate) const SOURCE_MAP: &str = "game.js.map";
pub(crate) const MESSAGES: &str = "messages.hex";

/// A further VM is freed after its call.
const IDLE_MAX: usize = 32;

pub(crate) struct Program {
    /// The process that has loaded this version. `None` in the code of its folder.
    pub process: Option<Arc<Process>>,
    pub declarations: Declarations,
    /// Under `dev --watch`, the files of the latest build.
    pub built: Option<CodeFiles>,
    pub manifest: Manifest,
    pub data: Arc<[DataType]>,
    pub messages: DescriptorPool,
    pub paths: Paths,
    pub source: Arc<Source>,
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
    /// Whether its providers make the checks of development. The rules of a match have no other access to settings.
    pub is_development: AtomicBool,
    /// Under `dev`, the version that the open rooms use.
    pub saved: Mutex<Weak<Data>>,
    pub workers: Pool,
    /// The absolute directory of the folder's bundle, if it has one.
    pub dist: OnceLock<PathBuf>,
    /// Under `dev`, that of the folder's sources.
    pub type_check: OnceLock<Option<TypeCheck>>,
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

impl Signature {
    /// Only the members of a module have replies. Any other function may return anything.
    pub fn encode_reply(&self, key: &str, reply: &Value<'_>) -> Result<Vec<u8>> {
        if self.kind.is_none() {
            return Ok(Vec::new());
        }
        self.reply.encode(reply).map_err(|fault| fault.within(format_args!("the reply of {key}")))
    }
}

impl Program {
    /// Evaluates the code, and reads its declarations.
    pub fn load(files: &CodeFiles, process: Option<Arc<Process>>) -> Result<Self, String> {
        let file =
            |name: &str| files.get(name).ok_or_else(|| format!("the code lacks {name}; build it again"));
        let compiled = hex::decode(file(MESSAGES)?).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let messages =
            DescriptorPool::decode(&compiled[..]).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let mut source = Source::new(file(CODE)?, file(SOURCE_MAP)?.clone());
        let top_level = source.read_top_level();
        let edition = source.edition;
        let source = Arc::new(source);

        let mut loading = Loading::new(&source, Purpose::Declarations);
        let vm = Vm::new(&source, Purpose::Declarations, false, &mut loading).map_err(cause_of)?;
        // Only the VM names the line of a syntax error.
        top_level?;

        let described =
            vm.enter(&mut NoHost, LOAD, |ctx| text(&entry(ctx, "describe", ())?)).map_err(cause_of)?;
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
            data: Arc::default(),
            messages,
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
        let open = |it: &DataTable| {
            DataType::new(it, messages).map_err(|why| format!("data table {}: {why}", it.name))
        };
        *data = manifest.data.iter().map(open).collect::<Result<_, _>>()?;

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

    /// Returns an idle VM, or a new one.
    pub fn take_vm(&self, purpose: Purpose) -> Result<Vm, Error> {
        let idle = self.idle(purpose).lock().pop();
        idle.map_or_else(|| self.new_vm(purpose), Ok)
    }

    pub fn new_vm(&self, purpose: Purpose) -> Result<Vm, Error> {
        metrics::counter!("linkstead_script_vms_total").increment(1);
        Vm::new(&self.source, purpose, self.is_development(), &mut Loading::new(&self.source, purpose))
    }

    /// Keeps a VM for the next call, unless that of the function `key` has left anything in it.
    pub fn return_vm(&self, vm: Vm, key: &str) {
        if vm.recycle(key) {
            let mut idle = self.idle(vm.purpose).lock();
            if idle.len() < IDLE_MAX {
                idle.push(vm);
            }
        }
    }

    /// Returns the line at which a declared function begins, as the source map describes it.
    pub fn place_of(&self, key: &str) -> String {
        let read = |vm: Vm| vm.enter(&mut NoHost, LOAD, |ctx| text(&entry(ctx, "lastFrame", (key,))?));
        self.source.map.describe(&self.take_vm(Purpose::Calls).and_then(read).unwrap_or_default())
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
