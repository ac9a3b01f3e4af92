//! Actions and invariants: async functions that may request outside services, scan tables and run transactions.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use linkstead::prelude::{DbExt, DbTx, Setup};
use linkstead::raw::RawQuery;
use linkstead::settings::Secret;
use linkstead::transactions::Durability;
use linkstead::{Error, code};
use rquickjs::{Ctx, IntoJs, Value};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::fault::{Result, exception, misuse};
use crate::fetch::Fetch;
use crate::host_calls::{ActionCall, BasicCall, HostCall};
use crate::manifest::MemberKind;
use crate::provider::{Provider, Version};
use crate::records::{PAGE_ROWS, Table};
use crate::runtime::entry;
use crate::steps::Steps;
use crate::task::{Outcome, Served, Service, Task, outcome};
use crate::transaction::{Call, Sender, declared_as};
use crate::values::{bound, integer, js, millis, optional, options, random_below, unix_millis};
use crate::vm::{Purpose, Vm};

/// The reason for which an async function runs.
#[derive(PartialEq, Eq)]
pub(crate) enum Cause {
    Client,
    Route,
    Service,
    /// It has the key of the entry.
    Outbox(String),
    Invariant,
}

/// The permits of each cause, so that a flood of one does not stop the others. An outbox limits its deliveries itself.
pub(crate) struct Permits {
    clients: Semaphore,
    routes: Semaphore,
    services: Semaphore,
}

enum Operation {
    Transact(Option<Durability>),
    Fetch(Box<Fetch>),
    /// Without a timeout, it is sent one way.
    Service {
        target: String,
        method: String,
        arguments: serde_json::Value,
        timeout: Option<Duration>,
    },
    Query(Table, RawQuery),
    Scan {
        table: Table,
        prefix: Vec<u8>,
        after: Option<Vec<u8>>,
        count: usize,
    },
}

struct Action<'a> {
    call: &'a Call<'a>,
    cause: &'a Cause,
    /// The game clock at the start, in milliseconds.
    began_ms: f64,
    began: Instant,
}

impl Permits {
    pub fn new(each: usize) -> Self {
        Self { clients: Semaphore::new(each), routes: Semaphore::new(each), services: Semaphore::new(each) }
    }
}

impl Provider {
    /// Runs an async function. It keeps the version that is current now.
    pub async fn act(
        &self,
        cause: Cause,
        key: &str,
        sender: &Sender,
        request: &[u8],
    ) -> Result<Vec<u8>, Error> {
        let busy = |_| Error::framework(&code::BUSY, "game.scripts.actions_max actions are running");
        let _permit = match cause {
            Cause::Client => Some(self.permits.clients.try_acquire().map_err(busy)?),
            Cause::Route => Some(self.permits.routes.try_acquire().map_err(busy)?),
            Cause::Service => Some(self.permits.services.try_acquire().map_err(busy)?),
            Cause::Outbox(_) | Cause::Invariant => None,
        };

        let limit = self.settings.action_timeout;
        let late = |_| {
            Error::framework(&code::TIMEOUT, format!("{key} exceeded game.scripts.action_timeout, {limit}"))
        };
        timeout(limit.0, self.run_async(&cause, key, sender, request, &Steps::new(true)))
            .await
            .map_err(late)?
    }

    async fn run_async(
        &self,
        cause: &Cause,
        key: &str,
        sender: &Sender,
        request: &[u8],
        steps: &Steps,
    ) -> Result<Vec<u8>, Error> {
        let (version, now): (Version, _) = self.db.transact(|tx| Ok((self.version(tx)?, tx.now()))).await?;
        let call = Call { provider: self, version: &version, sender, key };
        let action = Action { call: &call, cause, began_ms: unix_millis(now), began: Instant::now() };

        let kind = (*cause == Cause::Client).then_some(MemberKind::Action);
        declared_as(&version.program, key, kind)?;
        let vm = version.program.take_vm(Purpose::Calls)?;
        let result = action.run(&vm, request, steps).await;
        version.program.return_vm(vm, key);
        result
    }
}

/// Adds the invariants of the code at the start, if this is a simulation.
pub(crate) fn add_invariants(setup: &Setup, provider: &Arc<Provider>) {
    for invariant in &provider.process.folder.manifest.invariants {
        let provider = Arc::downgrade(provider);
        let key = format!("invariant {}", invariant.name);
        setup.invariant(linkstead::raw::intern::text(&invariant.name), async move |_| {
            let provider = provider.upgrade().ok_or_else(|| exception("the provider has stopped"))?;
            let steps = Steps::new(false);
            let checked = provider.run_async(&Cause::Invariant, &key, &Sender::default(), &[], &steps).await;
            checked.map(drop).map_err(|error| steps.explain(error))
        });
    }
}

impl Service for Action<'_> {
    type Operation = Operation;

    fn serve<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Served<'js, Operation>> {
        let Call { provider, sender, .. } = self.call;
        let now = match call {
            HostCall::Action(call) => return self.serve_own(ctx, call),
            HostCall::Basic(BasicCall::Account {}) => js(ctx, sender.account()?.as_str()),
            HostCall::Basic(BasicCall::Node {}) => js(ctx, provider.node.as_str()),
            HostCall::Basic(BasicCall::Now {}) => {
                js(ctx, self.began_ms + self.began.elapsed().as_millis() as f64)
            }
            HostCall::Basic(BasicCall::Below { bound: value, is_list, .. }) => {
                js(ctx, random_below(bound(&value, is_list)?) as f64)
            }
            other => Err(other.refuse("an action cannot call", " by itself; call it in `transact`")),
        };
        now.map(Served::Now)
    }
}

impl Action<'_> {
    async fn run(self, vm: &Vm, request: &[u8], steps: &Steps) -> Result<Vec<u8>, Error> {
        let call = self.call;
        let Call { provider, version, key, .. } = call;
        let mut task = Task::begin(self, &version.program, vm, provider.settings.limits(), key, request)?;
        let mut running = FuturesUnordered::new();

        // An operation that the script does not await still ends first, so that no transaction is cut off.
        while !task.is_idle() {
            for (number, operation) in task.requested.drain(..) {
                let performed = operation.perform(call, vm, number, steps);
                running.push(async move { (number, performed.await) });
            }
            let Some((number, performed)) = running.next().await else { break };
            task.settle(number, performed)?;

            // Operations on cached records never wait, so an endless loop of them would not time out.
            tokio::task::yield_now().await;
        }

        task.finish().unwrap_or_else(|| {
            let place = version.program.place_of(key);
            Err(exception(format_args!("{key} awaits a promise that nothing resolves{place}")))
        })
    }

    fn serve_own<'js>(&self, ctx: &Ctx<'js>, call: ActionCall<'js>) -> Result<Served<'js, Operation>> {
        let Call { provider, version, .. } = self.call;
        let to_service = |target, method, json: &str, timeout| -> Result<_> {
            let arguments = serde_json::from_str(json).map_err(misuse)?;
            Ok(Served::Later(Operation::Service { target, method, arguments, timeout }))
        };

        Ok(match call {
            ActionCall::Secret { name } => {
                let unset = || misuse(format_args!("set game.scripts.secrets.{name}"));
                let secret = match self.cause {
                    Cause::Route => provider.settings.secret(&name),
                    _ => provider.settings.secrets.get(&name).map(Secret::expose),
                };
                Served::Now(js(ctx, secret.ok_or_else(unset)?)?)
            }
            ActionCall::Key {} => match self.cause {
                Cause::Outbox(key) => Served::Now(js(ctx, key.as_str())?),
                _ => return Err(misuse("only the action of an outbox has a key")),
            },
            ActionCall::Nodes { service } => Served::Now(js(
                ctx,
                Vec::from_iter(provider.nodes.query(&service).iter().map(|it| it.as_str())),
            )?),
            ActionCall::Transact {} => {
                // After the action's end, its caller or its outbox does not repeat it.
                let is_final = matches!(self.cause, Cause::Route | Cause::Service | Cause::Outbox(_));
                Served::Later(Operation::Transact(is_final.then_some(Durability::Sync)))
            }
            ActionCall::Fetch { url, method, headers, body, is_form } => {
                let fetch = provider.hosts.prepare(&url, &method, &headers, body, is_form == Some(true))?;
                Served::Later(Operation::Fetch(Box::new(fetch)))
            }
            ActionCall::CallService { service, method, json, options: given } => {
                let timeout = optional(options(&given, &["timeout"])?, "timeout", millis)?;
                to_service(service, method, &json, timeout.or(Some(provider.settings.action_timeout.0)))?
            }
            ActionCall::SendToService { service, method, json } => to_service(service, method, &json, None)?,
            ActionCall::Query { table, index, range } => {
                let table = version.table(&table)?;
                Served::Later(Operation::Query(table.clone(), table.kind.query(&index, &range)?))
            }
            ActionCall::Scan { table, range } => Served::Later(scan(version.table(&table)?.clone(), &range)?),
        })
    }
}

fn scan(table: Table, range: &Value<'_>) -> Result<Operation> {
    let range = options(range, &["prefix", "after", "count"])?;
    let key = &table.kind.key;
    Ok(Operation::Scan {
        prefix: optional(range, "prefix", |it| key.encode_prefix(it))?.unwrap_or_default(),
        after: optional(range, "after", |it| key.encode(it))?,
        count: optional(range, "count", integer)?.unwrap_or(PAGE_ROWS),
        table,
    })
}

impl Operation {
    /// The script can catch a failure. Otherwise the client gets EXCEPTION, since a retry would repeat earlier steps.
    async fn perform(self, call: &Call<'_>, vm: &Vm, number: u32, steps: &Steps) -> Outcome {
        steps.before(number).await;

        let provider = call.provider;
        match self {
            Self::Transact(durability) => {
                let attempt = |tx: &mut DbTx| {
                    durability.into_iter().for_each(|it| tx.require(it));
                    // The kit reads the current tables, so the script must too.
                    let version = &Version { data: provider.data.current(tx)?, ..call.version.clone() };
                    let result = Call { version, ..*call }
                        .run_in(vm, tx, |ctx| Ok(entry(ctx, "attempt", (number,)).map(drop)?));
                    steps.note_attempt(tx);
                    result
                };
                match provider.db.transact(attempt).await {
                    Ok(()) => outcome(|ctx| Ok(().into_js(ctx)?)),
                    Err(error) => outcome(|_| Err(error.into())),
                }
            }
            Self::Fetch(request) => request.send(provider.test_kit_port).await,
            Self::Service { target, method, arguments, timeout: None } => {
                let sent = provider.nodes.send(&target, &method, &arguments);
                outcome(move |ctx| Ok(sent?.into_js(ctx)?))
            }
            Self::Service { target, method, arguments, timeout: Some(limit) } => {
                let result =
                    provider.nodes.call::<_, serde_json::Value>(&target, &method, &arguments, limit).await;
                outcome(move |ctx| Ok(result?.to_string().into_js(ctx)?))
            }
            Self::Query(table, query) => {
                let page = table.raw.page(&query).await;
                page.iter().for_each(|(rows, _)| steps.note_rows(&table, rows));
                outcome(move |ctx| table.page(ctx, &page?))
            }
            Self::Scan { table, prefix, after, count } => {
                let rows = table.raw.scan(&prefix, after.as_deref(), count).await;
                rows.iter().for_each(|rows| steps.note_rows(&table, rows));
                outcome(move |ctx| table.rows(ctx, &rows?))
            }
        }
    }
}
