//! The database connection pool. Broken connections reconnect, and requests fail fast while that does not
//! succeed.

mod dispatch;

use std::ops::{Bound, Range};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::apply::{self, apply};
use super::driver::{Answers, Driver, Fault, IfEmpty, Session, Writer};
use super::users::{self, FormatSwitch, Purpose, Users};
use crate::error::FailureKind;
use crate::{Applied, BackendError, Batch, ConditionalWrite, LOG_TARGET, Order, Stored, TableId, Then};
use dispatch::{Idle, dispatch};

/// Minimum delay between connection attempts.
const RETRY_DELAY: Duration = Duration::from_millis(200);
/// How long a cluster's node makes conditional writes on one check for a claim. No fence covers those writes.
const CLAIM_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// The response channel of a request. The receiver may be gone.
pub(super) type Reply<T> = oneshot::Sender<Result<T, BackendError>>;

/// A load callback. It is called exactly once, even if the request is dropped.
pub(super) struct Loading(pub Option<Then>);

impl Loading {
    /// Calls the callback. A panic in it does not affect the connection.
    fn complete(mut self, loaded: Result<Option<Stored>, BackendError>) {
        if let Some(then) = self.0.take()
            && catch_unwind(AssertUnwindSafe(|| then(loaded))).is_err()
        {
            tracing::error!(target: LOG_TARGET, "record load callback panicked");
        }
    }
}

impl Drop for Loading {
    fn drop(&mut self) {
        if let Some(then) = self.0.take() {
            then(Err(super::ended()));
        }
    }
}

/// A request that any read connection can serve.
pub(super) enum Request {
    Load {
        table: TableId,
        key: Bytes,
        then: Loading,
    },
    Raise {
        node: Option<NodeId>,
        below: Fence,
        reply: Reply<()>,
    },
    Writers {
        only: Option<NodeId>,
        reply: Reply<Vec<Writer>>,
    },
    Scan {
        table: TableId,
        from: Bound<Bytes>,
        order: Order,
        count: usize,
        reply: Reply<Vec<(Bytes, Stored)>>,
    },
    Count {
        table: TableId,
        keys: Range<Bytes>,
        count_max: usize,
        reply: Reply<Option<usize>>,
    },
    Schema {
        confirmed: bool,
        reply: Reply<(u64, Bytes)>,
    },
    Register {
        before: u64,
        schema: Bytes,
        reply: Reply<bool>,
    },
    Format {
        reply: Reply<i32>,
    },
    SwitchFormat {
        switch: FormatSwitch,
        reply: Reply<bool>,
    },
    Users {
        reply: Reply<Users>,
    },
    Tables {
        reply: Reply<Vec<TableId>>,
    },
    Variables {
        reply: Reply<Vec<(String, String)>>,
    },
}

/// A request for the single write connection, which applies them in order.
pub(super) enum Write {
    Batch(Batch, Reply<Applied>),
    /// With the epoch of the writer's claim, if it has one.
    Conditional(Vec<ConditionalWrite>, Option<Epoch>, Reply<Vec<bool>>),
}

/// A request for the background connection.
pub(super) struct BackgroundWrite {
    pub batch: Batch,
    pub reply: Reply<Applied>,
}

/// Connects, reports the storage id and this runtime, and serves requests until all senders are dropped.
pub(super) async fn run<D: Driver>(
    driver: D,
    purpose: Purpose,
    connections: usize,
    asked: mpsc::Receiver<Request>,
    (mut written, write_connections): (mpsc::Receiver<Write>, Arc<AtomicU64>),
    background: mpsc::Receiver<BackgroundWrite>,
    opened: Reply<(StoreId, Handle)>,
) {
    let first = match users::connect(&driver, purpose, IfEmpty::Create).await {
        Ok(first) => first,
        // The opener may have stopped waiting.
        Err(fault) => return drop(opened.send(Err(fault.error))),
    };
    let id = first.id();
    if opened.send(Ok((id, Handle::current()))).is_err() {
        return;
    }
    let connection =
        |session| Connection { driver: driver.clone(), purpose, id, session, failed: None, opened: 0 };
    let idle = Rc::new(Idle::default());
    let mut readers = tokio::task::JoinSet::new();
    let mut first = Some(first);
    for _ in 0..connections {
        readers.spawn_local(read(connection(first.take()), idle.clone()));
    }
    readers.spawn_local(dispatch(asked, idle));
    readers.spawn_local(write_in_background(connection(None), background, write_connections.clone()));
    let mut writer = connection(None);
    let mut claim_checked_at = Instant::now();
    while let Some(write) = written.recv().await {
        // A caller that stopped waiting resends its write.
        match write {
            Write::Batch(batch, reply) => {
                let applied = writer.ask(async |session| apply(session, &batch).await).await;
                write_connections.store(writer.opened, Ordering::Release);
                let _ = reply.send(applied);
            }
            Write::Conditional(writes, claim, reply) => {
                let mut attempts = 0;
                let attempt = async |session: &mut D::Session| {
                    let now = Instant::now();
                    if purpose.is_shared() && now >= claim_checked_at + CLAIM_CHECK_INTERVAL {
                        users::admit(session, purpose).await?;
                        claim_checked_at = now;
                    }

                    attempts += 1;
                    apply::conditional(session, &writes, claim, attempts > 1).await
                };
                let applied = writer.ask(attempt).await;
                write_connections.store(writer.opened, Ordering::Release);
                let _ = reply.send(applied);
            }
        }
    }
    while readers.join_next().await.is_some() {}
}

/// Runs the background connection.
async fn write_in_background<D: Driver>(
    mut connection: Connection<D>,
    mut writes: mpsc::Receiver<BackgroundWrite>,
    write_connections: Arc<AtomicU64>,
) {
    let mut followed = 0;
    while let Some(BackgroundWrite { batch, reply }) = writes.recv().await {
        // The write connection may have moved to another server, and this one must not stay on a former primary.
        let current = write_connections.load(Ordering::Acquire);
        if std::mem::replace(&mut followed, current) != current {
            connection.session = None;
        }
        // The caller may have stopped waiting.
        let _ = reply.send(connection.ask(async |session| apply(session, &batch).await).await);
    }
}

/// A connection that reconnects on demand.
struct Connection<D: Driver> {
    driver: D,
    purpose: Purpose,
    id: StoreId,
    session: Option<D::Session>,
    failed: Option<(Instant, BackendError)>,
    /// How often it has connected.
    opened: u64,
}

impl<D: Driver> Connection<D> {
    /// Runs a request, retrying once on a new connection if the old one was broken. All requests are
    /// idempotent.
    async fn ask<T>(
        &mut self,
        mut work: impl AsyncFnMut(&mut D::Session) -> Result<T, Fault>,
    ) -> Result<T, BackendError> {
        let was_there = self.session.is_some();
        let mut fault = match self.once(&mut work).await {
            Ok(done) => return Ok(done),
            Err(fault) => fault,
        };
        let slow = matches!(fault.error, BackendError::Database { trouble: FailureKind::Slow, .. });
        if was_there && fault.broken && !slow {
            match self.once(&mut work).await {
                Ok(done) => return Ok(done),
                Err(again) => fault = again,
            }
        }
        Err(fault.error)
    }

    async fn once<T>(
        &mut self,
        work: &mut impl AsyncFnMut(&mut D::Session) -> Result<T, Fault>,
    ) -> Result<T, Fault> {
        let mut session = match self.session.take() {
            Some(session) => session,
            None => self.connect().await?,
        };
        let done = work(&mut session).await;
        if !matches!(&done, Err(fault) if fault.broken) {
            self.session = Some(session);
        }
        done
    }

    async fn connect(&mut self) -> Result<D::Session, Fault> {
        if let Some((at, error)) = &self.failed
            && at.elapsed() < RETRY_DELAY
        {
            return Err(error.clone().into());
        }
        let connected = users::connect(&self.driver, self.purpose, IfEmpty::Refuse).await;
        let connected = connected.and_then(|session| match session.id() {
            id if id == self.id => Ok(session),
            id => {
                let text = format!(
                    "expected storage {}, but the server has storage {id}; restart if this is intended",
                    self.id
                );
                Err(Fault::new(FailureKind::Denied, text, true))
            }
        });
        match &connected {
            Ok(_) => {
                self.opened += 1;
                if self.failed.take().is_some() {
                    tracing::info!(target: LOG_TARGET, "reconnected to the database");
                }
            }
            Err(fault) => {
                if self.failed.is_none() {
                    tracing::warn!(target: LOG_TARGET, error = %fault.error, "failed to connect to the database; retrying");
                }
                self.failed = Some((Instant::now(), fault.error.clone()));
            }
        }
        connected
    }
}

/// Runs one read connection.
async fn read<D: Driver>(mut connection: Connection<D>, idle: Rc<Idle>) {
    while let Some(waiting) = idle.wait().await {
        let (mut keys, mut replies) = (Vec::new(), Vec::new());
        for ask in waiting {
            match ask {
                Request::Load { table, key, then } => {
                    keys.push((table, key));
                    replies.push(then);
                }
                other => one(&mut connection, other).await,
            }
        }
        if !keys.is_empty() {
            load(&mut connection, &keys, replies).await;
        }
    }
}

async fn load<D: Driver>(connection: &mut Connection<D>, keys: &[(TableId, Bytes)], replies: Vec<Loading>) {
    let loaded: Result<Vec<_>, _> = connection.ask(async |session| session.load(keys).await).await;
    match loaded {
        Ok(loaded) => {
            for (reply, stored) in replies.into_iter().zip(loaded) {
                reply.complete(Ok(stored));
            }
        }
        Err(error) => {
            for reply in replies {
                reply.complete(Err(error.clone()));
            }
        }
    }
}

async fn one<D: Driver>(connection: &mut Connection<D>, ask: Request) {
    // The caller may have stopped waiting.
    match ask {
        Request::Load { table, key, then } => load(connection, &[(table, key)], vec![then]).await,
        Request::Raise { node, below, reply } => {
            let purpose = connection.purpose;
            let raise = async |session: &mut D::Session| {
                // The connection may be older than a claim, and every session of a provider begins with a raise.
                users::admit(session, purpose).await?;
                apply::raise(session, node.as_ref(), below).await
            };
            let _ = reply.send(connection.ask(raise).await);
        }
        Request::Writers { only, reply } => {
            let found = connection.ask(async |session| session.writers(only.as_ref()).await).await;
            let _ = reply.send(found);
        }
        Request::Scan { table, from, order, count, reply } => {
            let from = from.as_ref().map(AsRef::as_ref);
            let found: Result<Vec<_>, _> = connection
                .ask(async |session| -> Answers<_> { session.scan(table, from, order, count).await })
                .await;
            let _ = reply.send(found);
        }
        Request::Count { table, keys, count_max, reply } => {
            let _ = reply
                .send(connection.ask(async |session| session.count(table, &keys, count_max).await).await);
        }
        Request::Schema { confirmed, reply } => {
            let found = connection.ask(async |session| apply::schema(session, confirmed).await).await;
            let _ = reply.send(found);
        }
        Request::Register { before, schema, reply } => {
            let registered =
                connection.ask(async |session| apply::register(session, before, &schema).await).await;
            let _ = reply.send(registered);
        }
        Request::SwitchFormat { switch, reply } => {
            let _ = reply.send(connection.ask(async |session| users::switch(session, &switch).await).await);
        }
        Request::Format { reply } => {
            let _ = reply.send(connection.ask(async |session| session.format().await).await);
        }
        Request::Users { reply } => {
            let _ = reply.send(connection.ask(async |session| session.users().await).await);
        }
        Request::Variables { reply } => {
            let found = connection.ask(async |session| session.variables().await).await;
            let _ = reply.send(found);
        }
        Request::Tables { reply } => {
            let found = connection.ask(async |session| session.tables().await).await;
            let _ = reply.send(found);
        }
    }
}
