//! One version of the game's code, and its idle VMs. They are freed with the version.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::crates::base::hash::hash32;
use linkstead::crates::base::{ModuleId, ProtocolId, TypeId};
use linkstead::data::CodeFiles;
use parking_lot::Mutex;
use prost_reflect::DescriptorPool;
use rquickjs::Value;

use crate::budget::Limits;
use crate::codec::Codec;
use crate::declarations::Declarations;
use crate::fault::{Result, misuse};
use crate::manifest::Manifest;
use crate::matches::Messages;
use crate::records::Layout;
use crate::source_map::SourceMap;
use crate::values::{Arguments, integer, text};
use crate::vm::{Host, Vm, entry};

/// The names in [`CodeFiles`]: esbuild's bundle in CommonJS, its source map, and the `FileDescriptorSet` in hexadecimal.
pub(crate) const CODE: &str = "game.js";
pub(crate) const SOURCE_MAP: &str = "game.js.map";
pub(crate) const MESSAGES: &str = "messages.hex";

/// A load counts steps, so that all providers accept the same code.
const LOAD: Limits =
    Limits { time: Duration::from_secs(2), heap_bytes: 256 * 1024 * 1024, is_replayed: true };
/// A further VM is freed after its call.
const IDLE_MAX: usize = 32;

pub(crate) struct Program {
    /// Those of the process that has loaded this version. `None` in the code of its start.
    pub process: Option<&'static Declarations>,
    /// The tables that this process can store for it, by name.
    pub layouts: BTreeMap<String, Arc<Layout>>,
    pub manifest: Manifest,
    pub messages: DescriptorPool,
    pub map: Arc<SourceMap>,
    /// The request and the reply of each declared function, by its key in the runtime.
    signatures: BTreeMap<String, Signature>,
    /// By the full name of the message.
    pushes: BTreeMap<String, (TypeId, Codec)>,
    /// By the name of the match type.
    pub matches: BTreeMap<String, Messages>,
    code: String,
    idle: Mutex<Vec<Vm>>,
}

/// A VM is out of the list during its call, so a panic drops it.
impl std::panic::RefUnwindSafe for Program {}

#[derive(Default)]
pub(crate) struct Signature {
    pub request: Codec,
    pub reply: Codec,
}

impl Program {
    /// Evaluates the code, and reads its declarations.
    pub fn load(files: &CodeFiles) -> Result<Self, String> {
        let file =
            |name: &str| files.get(name).ok_or_else(|| format!("the code lacks {name}; build it again"));
        let compiled = hex::decode(file(MESSAGES)?).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let messages =
            DescriptorPool::decode(&compiled[..]).map_err(|error| format!("{MESSAGES}: {error}"))?;
        let map = Arc::new(SourceMap::new(file(SOURCE_MAP)?.clone()));
        let code = file(CODE)?.clone();

        let describe = |vm: Vm| vm.enter(&mut Loading(0), LOAD, |ctx| text(&entry(ctx, "describe", ())?));
        let described =
            Vm::new(&code, map.clone(), LOAD, &mut Loading(0)).and_then(describe).map_err(cause_of)?;
        let manifest = serde_json::from_str(&described).map_err(|error| {
            let why = error.to_string();
            format!("a declaration is invalid: {}", why.split(" at line ").next().unwrap_or_default())
        })?;

        let mut program = Self {
            process: None,
            layouts: BTreeMap::new(),
            manifest,
            messages,
            map,
            signatures: BTreeMap::new(),
            pushes: BTreeMap::new(),
            matches: BTreeMap::new(),
            code,
            idle: Mutex::default(),
        };
        program.find_messages()?;
        Ok(program)
    }

    fn find_messages(&mut self) -> Result<(), String> {
        let Self { manifest, messages, signatures, pushes, matches, .. } = self;
        let mut add = |key: String, request: &str, reply: &str| {
            let find = |name| Codec::find(messages, name).map_err(|why| format!("{key}: {why}"));
            let signature = Signature { request: find(request)?, reply: find(reply)? };
            signatures.insert(key, signature);
            Ok::<_, String>(())
        };

        for member in manifest.modules.iter().flat_map(|module| &module.members) {
            add(member.name.clone(), &member.request, &member.reply)?;
        }
        manifest.timers.iter().try_for_each(|it| add(format!("timer {}", it.name), &it.message, ""))?;
        manifest.hooks.iter().try_for_each(|it| add(format!("hook {}", it.name), "", ""))?;
        manifest.invariants.iter().try_for_each(|it| add(format!("invariant {}", it.name), "", ""))?;
        manifest.bots.iter().try_for_each(|it| add(it.name.clone(), "", ""))?;

        for it in &manifest.matches {
            let found = Messages::find(it, messages).map_err(|why| format!("match {}: {why}", it.name))?;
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
    pub fn take_vm(&self, is_fresh: bool) -> Result<Vm, Error> {
        if !is_fresh && let Some(vm) = self.idle.lock().pop() {
            return Ok(vm);
        }

        metrics::counter!("linkstead_script_vms_total").increment(1);
        Vm::new(&self.code, self.map.clone(), LOAD, &mut Loading(0))
    }

    /// Keeps a VM for the next call, unless its own has failed unexpectedly.
    pub fn return_vm(&self, vm: Vm) {
        if vm.is_reusable() {
            let mut idle = self.idle.lock();
            if idle.len() < IDLE_MAX {
                idle.push(vm);
            }
        }
    }
}

/// Returns an error's text without its code and remedy, which are about requests.
pub(crate) fn cause_of(error: Error) -> String {
    match error {
        Error::Framework { text, .. } | Error::Game { text, .. } => text,
        other => other.to_string(),
    }
}

/// The host of the top level of the files. Every VM gets the same time and numbers, and counts the latter here.
struct Loading(u64);

impl Host for Loading {
    fn call<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        match name {
            "now" => arguments.result(0),
            "below" => {
                self.0 += 1;
                let number = linkstead::crates::base::hash::bytes(&self.0.to_le_bytes());
                arguments.result((number % integer::<u64>(&arguments.at(0))?.max(1)) as f64)
            }
            // Each VM would repeat the line.
            "log" => Ok(arguments.undefined()),
            _ => Err(misuse("the top level of a file can only declare; move this call into a handler")),
        }
    }
}
