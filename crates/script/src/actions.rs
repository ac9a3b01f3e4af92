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
use rquickjs::{IntoJs, Value};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::edition::Edition;
use crate::fault::{Fault, Result, exception, misuse};
use crate::fetch::Fetch;
use crate::manifest::MemberKind;
use crate::provider::{Provider, Version};
use crate::records::{PAGE_ROWS, Table};
use crate::steps::Steps;
use crate::task::{Outcome, Served, Service, Task, outcome};
use crate::transaction::{Call, Sender, declared_as};
use crate::values::{Arguments, bound, integer, millis, optional, options, random_below, unix_millis};
use crate::vm::{Purpose, Vm, entry};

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

        // A client's malformed request must not cost a VM.
        let kind = (*cause == Cause::Client).then_some(MemberKind::Action);
        declared_as(&version.program, key, kind)?.request.parse(request)?;
        let vm = version.program.take_vm(Purpose::Calls, self.is_fresh)?;
        let mut task = Task::begin(action, &version.program, &vm, self.settings.limits(), key, request)?;
        let mut running = FuturesUnordered::new();

        // An operation that the script does not await still ends first, so that no transaction is cut off.
        while !task.is_idle() {
            for (number, operation) in task.requested.drain(..) {
                let performed = operation.perform(&call, &vm, number, steps);
                running.push(async move { (number, performed.await) });
            }
            let Some((number, performed)) = running.next().await else { break };
            task.settle(number, performed)?;

            // Operations on cached records never wait, so an endless loop of them would not time out.
            tokio::task::yield_now().await;
        }

        // In a bundle of an earlier runtime, an action may have relied on a failure that nothing awaits.
        let result = task.finish(*cause != Cause::Client || version.program.source.edition >= Edition::Dated);
        drop((task, running));
        if matches!(result, Some(Ok(_) | Err(Error::Game { .. }))) && !self.is_fresh {
            version.program.return_vm(vm);
        }
        result.unwrap_or_else(|| {
            let place = version.program.place_of(key);
            Err(exception(format_args!("{key} awaits a promise that nothing resolves{place}")))
        })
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

    fn serve<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Served<'js, Operation>> {
        let Call { provider, version, sender, .. } = self.call;
        let table = || Ok::<_, Fault>(version.table(&arguments.text(0)?)?);

        Ok(match name {
            "account" => Served::Now(arguments.result(sender.account()?.as_str())?),
            "now" => Served::Now(arguments.result(self.began_ms + self.began.elapsed().as_millis() as f64)?),
            "below" => Served::Now(arguments.result(random_below(bound(arguments)?) as f64)?),
            "secret" => {
                let name = arguments.text(0)?;
                let unset = || misuse(format_args!("set game.scripts.secrets.{name}"));
                let secret = match self.cause {
                    Cause::Route => provider.settings.secret(&name),
                    _ => provider.settings.secrets.get(&name).map(Secret::expose),
                };
                Served::Now(arguments.result(secret.ok_or_else(unset)?)?)
            }
            "key" => match self.cause {
                Cause::Outbox(key) => Served::Now(arguments.result(key.as_str())?),
                _ => return Err(misuse("only the action of an outbox has a key")),
            },
            "node" => Served::Now(arguments.result(provider.node.as_str())?),
            "nodes" => {
                let nodes = provider.nodes.query(&arguments.text(0)?);
                Served::Now(arguments.result(Vec::from_iter(nodes.iter().map(|it| it.as_str())))?)
            }
            "transact" => {
                // After the action's end, its caller or its outbox does not repeat it.
                let is_final = matches!(self.cause, Cause::Route | Cause::Service | Cause::Outbox(_));
                Served::Later(Operation::Transact(is_final.then_some(Durability::Sync)))
            }
            "fetch" => Served::Later(Operation::Fetch(Box::new(provider.hosts.prepare(arguments)?))),
            "service" | "send" => Served::Later(Operation::Service {
                target: arguments.text(0)?,
                method: arguments.text(1)?,
                arguments: serde_json::from_str(&arguments.text(2)?).map_err(misuse)?,
                timeout: match name {
                    "service" => {
                        let given = optional(options(&arguments.at(3), &["timeout"])?, "timeout", millis)?;
                        Some(given.unwrap_or(provider.settings.action_timeout.0))
                    }
                    _ => None,
                },
            }),
            "query" => {
                let table = table()?;
                let query = table.kind.query(arguments)?;
                Served::Later(Operation::Query(table, query))
            }
            "scan" => Served::Later(scan(table()?, &arguments.at(1))?),
            _ => return Err(misuse(format_args!("`{name}` needs a transaction; call it in `transact`"))),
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
