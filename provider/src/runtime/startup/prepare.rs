//! Prepares everything that must exist before a provider is advertised: modules, records and the mesh.

use std::sync::Arc;
use std::time::Duration;

use node::Placement;
use tables::Backend;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::lifecycle;
use super::meanings::{Build, Check};
use crate::api::call_context::CallContext;
use crate::dispatch::interceptor::AllInterceptors;
use crate::dispatch::table::Table;
use crate::redirect::{Owner, Owners};
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::runtime::features::timers;
use crate::runtime::health;
use crate::runtime::operators::functions;
use crate::runtime::serving::discovery;
#[cfg(feature = "data")]
use crate::runtime::versions::{Versions, binding::MakeBinding};
use crate::shared::error::Error;
use crate::shared::records_config::GlobalCache;
use crate::shared::start_error::StartError;
use crate::tx::once;

/// Builds a module or another part of a provider, and adds it to the table.
pub(crate) type Make = Box<dyn FnOnce(&Setup, &mut Table) -> Result<(), StartError> + Send>;
/// Builds an interceptor and adds it to the list.
pub(crate) type MakeInterceptor = Box<dyn FnOnce(&Setup, &mut AllInterceptors) -> Result<(), Error> + Send>;

/// The inputs of [`prepare`].
pub(crate) struct Plan {
    /// The messages to compare with those of earlier builds.
    pub build: Option<Build>,
    /// These open the sessions and match hosts before any of the game's code gets a `Setup`.
    pub opens: Vec<Make>,
    pub makes: Vec<Make>,
    pub interceptors: Vec<MakeInterceptor>,
    #[cfg(feature = "data")]
    pub binding: Option<MakeBinding>,
    pub storage: Option<Arc<dyn Backend>>,
    /// How long the `#[on_stop]` hooks may take if the start fails.
    pub settle: Duration,
}

/// Builds and starts the modules, and joins the mesh. If that fails, the modules that have started are stopped.
pub(crate) async fn prepare(
    home: Placement,
    plan: Plan,
    parts: &Arc<Parts>,
    cancel: &CancellationToken,
) -> Result<Table, StartError> {
    let settle = plan.settle;
    let table = build_modules(plan, parts, cancel).await?;
    // The mesh comes second, so that no other provider calls a module that has not started.
    let started = lifecycle::start(parts, &table.lifecycles, cancel).await;
    #[cfg(feature = "cluster")]
    let started = match started {
        Ok(()) => crate::runtime::features::cluster::join(home, parts)
            .await
            .map_err(|error| (table.lifecycles.len(), error)),
        failed => failed,
    };
    #[cfg(not(feature = "cluster"))]
    let _ = home;
    if let Err((started, error)) = started {
        // A failure is logged; the caller needs the cause of the failed start.
        let _ = lifecycle::stop(parts, &table.lifecycles[..started], Instant::now() + settle).await;
        if let Some(records) = parts.records.get() {
            records.end().await;
        }
        return Err(error);
    }
    warn_about_choices(&table, parts);
    if let Some(records) = parts.records.get() {
        records.warn_about_write_back();
        health::publish(parts, records.unavailable());
    }
    #[cfg(feature = "data")]
    if let Some(tables) = parts.data.get().and_then(|subjects| subjects.tables().ok()) {
        // A cancelled start ends in the supervisor.
        cancel.run_until_cancelled(tables.finish_start()).await;
    }
    parts.timers.start(&CallContext::without_client(&parts.gateways));
    #[cfg(feature = "data")]
    if let Some(versions) = Versions::of(parts) {
        versions.start();
    }
    parts.jobs.start(&parts.common);
    if let Some(age_max) = parts.common.game.storage.reply_age_max {
        let expiry = once::expiry::run(parts.common.clone(), age_max);
        parts.common.pool().spawn(parts.gateways.goodbye.clone().run_until_cancelled_owned(expiry));
    }
    Ok(table)
}

/// Builds the modules, and registers their tables. A start, `check-config` and `check-release` all run it.
pub(crate) async fn build_modules(
    plan: Plan,
    parts: &Arc<Parts>,
    cancel: &CancellationToken,
) -> Result<Table, StartError> {
    let (table, check) = build(plan, parts)?;
    let Some(records) = parts.records.get() else { return Ok(table) };
    records.registered(cancel).await?;

    if let Some(check) = check
        && let Err(error) = Box::pin(check.run(parts, cancel)).await
    {
        records.end().await;
        return Err(error);
    }
    Ok(table)
}

fn build(mut plan: Plan, parts: &Arc<Parts>) -> Result<(Table, Option<Check>), StartError> {
    let setup = Setup::new(parts.clone(), plan.storage.take());
    let build = plan.build.take();
    let table = build_with(plan, &setup)
        .map_err(|error| setup.bad_storage.get().cloned().map_or(error, StartError::from))?;

    let check = build.map(|build| build.open(&setup)).transpose()?.flatten();
    Ok((table, check))
}

fn build_with(plan: Plan, setup: &Setup) -> Result<Table, StartError> {
    let parts = &setup.parts;
    let mut table = Table::default();
    for open in plan.opens {
        open(setup, &mut table)?;
    }
    for make in plan.interceptors {
        let failed =
            |error: Error| StartError::Module { name: "with an interceptor", why: error.to_string() };
        make(setup, &mut table.interceptors).map_err(failed)?;
    }
    for make in plan.makes {
        make(setup, &mut table)?;
    }
    table.register_metrics(&parts.common.metrics);
    parts.common.route_tags.get_or_init(|| std::mem::take(&mut table.route_tags));
    if table.transactional {
        let name = "with transactions";
        setup.db().map_err(|error| StartError::Module { name, why: error.to_string() })?;
    }
    timers::open_recurring(setup, &mut table)?;
    if table.presence.is_some() {
        crate::runtime::features::presence::route_by_role(&mut table.modules, parts);
    }
    open_executor(setup, &mut table)?;
    functions::open(setup, &mut table)?;
    #[cfg(feature = "data")]
    if let Some(make) = plan.binding {
        Versions::open(setup, make, &mut table)?;
    }
    Ok(table)
}

/// Starts serving redirect methods, and subscribes to the providers of the modules involved.
fn open_executor(setup: &Setup, table: &mut Table) -> Result<(), StartError> {
    let parts = &setup.parts;
    let called = std::mem::take(&mut *setup.called.lock());
    for module in called.into_values().filter(|module| !table.methods.has(module)) {
        discovery::follow_members(&parts.redirects, module, false);
    }
    for module in table.methods.modules() {
        discovery::follow_members(&parts.redirects, module, true);
    }
    let failed = |name| move |error: Error| StartError::Module { name, why: error.to_string() };
    let grouped = || {
        table
            .modules
            .iter()
            .flat_map(|module| module.methods)
            .filter_map(|method| Some((method.name, method.groups()?)))
    };
    let owners = match grouped().next() {
        Some((name, _)) if parts.common.config.records.global_cache != GlobalCache::Embedded => {
            Some(Owners::new(setup.table::<(i64, u32), Owner>().map_err(failed(name))?))
        }
        _ => None,
    };
    if parts.common.db.get().is_some() {
        for (name, groups) in grouped() {
            setup.groups(name, groups).map_err(failed(name))?;
        }
    }
    parts.redirects.executor.open(std::mem::take(&mut table.methods), owners);
    Ok(())
}

/// The first request binds all static modules of the chosen provider, so differing choices have surprising
/// effects.
fn warn_about_choices(table: &Table, parts: &Parts) {
    let plugin_modules = &parts.common.game.codes.plugin_modules;
    let released = table.released.table();
    let modules = || table.modules.iter().chain(&released.modules);
    let fixed = modules().filter(|module| !module.dynamic && !plugin_modules.contains(&module.id));
    let fixed = fixed.map(|module| parts.common.describe(module));
    let choices: Vec<_> = fixed.map(|module| (module.name, module.choice)).collect();
    if choices.windows(2).any(|pair| pair[0].1 != pair[1].1) {
        let list: Vec<_> = choices.iter().map(|(name, choice)| format!("{name} by {choice}")).collect();
        tracing::warn!(
            modules = list.join(", "),
            "static modules use different choice types; the first one requested decides for all. Give them the same `choice`"
        );
    }
    for name in
        parts.common.config.modules.keys().filter(|name| !modules().any(|module| module.name == *name))
    {
        tracing::warn!(
            key = format!("provider.modules.{name}"),
            "no module has this name; ignoring its settings"
        );
    }
}
