//! Lets a running provider serve each version of the scripts: it checks, opens and activates their declarations.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use linkstead::Error;
use linkstead::data::Data;
use linkstead::prelude::DbTx;
use linkstead::raw::{Binding, Boxed, Conflicts, RawSchema, RawVersion};
use linkstead::routes::Router;

use crate::fault::exception;
use crate::opened::Opened;
use crate::program::Program;
use crate::project::Project;
use crate::provider::Provider;
use crate::type_check::TypeCheck;
use crate::{matches, modules, routes, services};

pub(crate) struct ScriptBinding(Arc<Provider>);

impl ScriptBinding {
    /// Fails if the provider's settings lack something that the code in its folder needs.
    pub fn new(provider: Arc<Provider>) -> Result<Self, Error> {
        let binding = Self(provider);
        binding.check_settings(&binding.0.process.folder)?;
        Ok(binding)
    }

    fn check_settings(&self, program: &Program) -> Result<(), Error> {
        if program.manifest.matches.iter().any(|it| it.tick_rate.is_some()) {
            crate::rooms::find_node().map_err(exception)?;
        }
        routes::check_secrets(&self.0, program)?;
        services::check_mesh(&self.0, program)
    }

    fn check_hooks(&self, program: &Program) -> Result<(), Error> {
        let provider = &self.0;
        let is_ignored = provider.kit.is_some() && !provider.has_kit_hooks.load(Ordering::Relaxed);
        match program.manifest.hooks.first() {
            Some(hook) if is_ignored && provider.process.folder.manifest.hooks.is_empty() => {
                Err(exception(format_args!(
                    "the hook {} would never run, since this game's kit has its hooks in Rust",
                    hook.name
                )))
            }
            _ => Ok(()),
        }
    }

    /// The test kit's `npm test` has run `tsc` already.
    fn check_types(&self) {
        let Provider { process, test_kit_port: None, .. } = &*self.0 else { return };
        let start = || TypeCheck::start(process.dist.get()?.parent()?);
        process.type_check.get_or_init(start).iter().for_each(TypeCheck::request);
    }

    fn describe_program(&self, program: &Program) -> RawVersion {
        let declarations = &program.declarations;
        let modules =
            declarations.modules.iter().map(|module| modules::versioned(self.0.clone(), module.clone()));
        RawVersion::new(declarations.description.clone(), modules.collect())
    }
}

impl Binding for ScriptBinding {
    fn folder(&self) -> RawVersion {
        self.describe_program(&self.0.process.folder)
    }

    fn describe(&self, version: &Data) -> RawVersion {
        version.code::<Program>().map(|program| self.describe_program(&program)).unwrap_or_default()
    }

    fn prepare<'a>(&'a self, version: &'a Data, conflicts: Conflicts) -> Boxed<'a, Result<(), Error>> {
        Box::pin(async move {
            let provider = &self.0;
            let Some(program) = version.code::<Program>() else { return Ok(()) };
            if conflicts == Conflicts::Refuse {
                self.check_settings(&program)?;
                self.check_hooks(&program)?;
            }

            provider.opened.keep(Arc::new(Opened::open(provider, version, &program, conflicts).await?));
            let mut hooks = (**provider.hooks.load()).clone();
            hooks.extend(program.manifest.hooks.iter().map(|hook| hook.name.clone()));
            provider.hooks.store(Arc::new(hooks));
            Ok(())
        })
    }

    fn activate(&self, version: &Arc<Data>) -> Result<(), Error> {
        let provider = &self.0;
        let program = version.code::<Program>();
        let opened = provider.opened.find(version);

        let mut active = opened.active();
        if let Some(program) = program.as_ref().filter(|_| provider.setup.has_mesh()) {
            active.services = services::all(provider, program).into_iter().collect();
        }
        provider.setup.activate_raw(active)?;
        provider.opened.keep(opened);

        if provider.setup.reloads_on_save() {
            *provider.process.saved.lock() = Arc::downgrade(version);
            self.check_types();
        }
        if let Some(files) = program.as_ref().and_then(|program| program.built.as_ref()) {
            Project::keep_for_rollback(files);
        }
        Ok(())
    }

    fn unready_indexes(&self, tx: &mut DbTx, version: &Data) -> Result<Vec<(String, String)>, Error> {
        let mut unready = Vec::new();
        for (name, table) in &self.0.opened.find(version).tables {
            for index in table.raw.unready_indexes(tx)? {
                unready.push((name.clone(), index.to_owned()));
            }
        }
        Ok(unready)
    }

    fn tables(&self, version: &Data) -> Vec<RawSchema> {
        let Some(program) = version.code::<Program>() else { return Vec::new() };
        program.declarations.tables.values().map(|kind| kind.schema.clone()).collect()
    }

    fn host_matches<'a>(&'a self, version: &'a Data, module: i32) -> Boxed<'a, Result<(), Error>> {
        Box::pin(async move {
            let program =
                version.code::<Program>().ok_or_else(|| exception("their version has no scripts"))?;
            // The type's last version may have hooks that this one lacks.
            matches::open(&self.0, &program, module, &["onEvent", "onResult"]).await.map(drop)
        })
    }

    fn routes(&self) -> Router {
        routes::router(&self.0)
    }
}
