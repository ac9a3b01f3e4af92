//! Connections that work off what is asked of the database. One that breaks is made anew; while that fails, everybody is
//! told so at once.

use std::cell::{Cell, RefCell};
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::rc::Rc;
use std::time::Duration;

use base::{Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;

use super::apply::apply;
use super::driver::{Answers, Driver, Fault, Session, Writer};
use crate::backend::error::Trouble;
use crate::backend::{Applied, BackendError, Batch, Stored, TableId, Then};

/// Records that are loaded by one question.
const LOADS_MAX: usize = 256;
/// After a connection could not be made, for so long none is tried.
const AGAIN: Duration = Duration::from_millis(200);

/// Whoever waits for an answer; he may have gone.
pub(super) type Reply<T> = oneshot::Sender<Result<T, BackendError>>;

/// Who hears of a record that is read: once, whatever becomes of the connection.
pub(super) struct Loading(pub Option<Then>);

impl Loading {
    /// One who panics takes no connection with him.
    fn tell(mut self, loaded: Result<Option<Stored>, BackendError>) {
        if let Some(then) = self.0.take()
            && catch_unwind(AssertUnwindSafe(|| then(loaded))).is_err()
        {
            tracing::error!("who was told of a record has panicked");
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

/// What any connection can be asked.
pub(super) enum Ask {
    Load { table: TableId, key: Bytes, then: Loading },
    Raise { node: Option<NodeId>, below: Fence, reply: Reply<()> },
    Writers { only: Option<NodeId>, reply: Reply<Vec<Writer>> },
    Scan { table: TableId, from: Bound<Bytes>, count: usize, reply: Reply<Vec<(Bytes, Stored)>> },
    Schema { reply: Reply<(u64, Bytes)> },
    Register { before: u64, schema: Bytes, reply: Reply<bool> },
    Tables { reply: Reply<Vec<TableId>> },
}

/// What one connection alone does, in order.
pub(super) struct Write {
    pub batch: Batch,
    pub reply: Reply<Applied>,
}

/// Connects once and says which storage the database is; then works until nobody can ask any more.
pub(super) async fn run<D: Driver>(
    driver: D,
    connections: usize,
    asked: mpsc::Receiver<Ask>,
    mut written: mpsc::Receiver<Write>,
    opened: oneshot::Sender<Result<StoreId, BackendError>>,
) {
    let first = match driver.connect().await {
        Ok(first) => first,
        // Who has opened it waits for this, or has gone.
        Err(fault) => return drop(opened.send(Err(fault.error))),
    };
    let id = first.id();
    if opened.send(Ok(id)).is_err() {
        return;
    }
    let line = |session| Line { driver: driver.clone(), id, session, failed: None };
    let idle = Rc::new(Idle::default());
    let mut readers = tokio::task::JoinSet::new();
    let mut first = Some(first);
    for _ in 0..connections {
        readers.spawn_local(read(line(first.take()), idle.clone()));
    }
    readers.spawn_local(hand_out(asked, idle));
    let mut writer = line(None);
    while let Some(Write { batch, reply }) = written.recv().await {
        let applied = writer.ask(async |session| apply(session, &batch).await).await;
        // Who waits no longer says the batch again.
        let _ = reply.send(applied);
    }
    while readers.join_next().await.is_some() {}
}

/// A connection that comes back.
struct Line<D: Driver> {
    driver: D,
    id: StoreId,
    session: Option<D::Session>,
    failed: Option<(Instant, BackendError)>,
}

impl<D: Driver> Line<D> {
    /// Asks on a connection that works; once more on a new one if it turns out to be broken, since everything that can be
    /// asked may be asked again.
    async fn ask<T>(
        &mut self,
        mut work: impl AsyncFnMut(&mut D::Session) -> Result<T, Fault>,
    ) -> Result<T, BackendError> {
        let was_there = self.session.is_some();
        let mut fault = match self.once(&mut work).await {
            Ok(done) => return Ok(done),
            Err(fault) => fault,
        };
        let slow = matches!(fault.error, BackendError::Database { trouble: Trouble::Slow, .. });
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
            && at.elapsed() < AGAIN
        {
            return Err(error.clone().into());
        }
        let connected = self.driver.connect().await.and_then(|session| match session.id() {
            id if id == self.id => Ok(session),
            id => {
                let text =
                    format!("storage {id} answers in the place of {}; start anew if that is meant", self.id);
                Err(Fault::trouble(Trouble::Denied, text, true))
            }
        });
        match &connected {
            Ok(_) => {
                if self.failed.take().is_some() {
                    tracing::info!("the database is reached again");
                }
            }
            Err(fault) => {
                if self.failed.is_none() {
                    tracing::warn!(error = %fault.error, "the database can't be reached");
                }
                self.failed = Some((Instant::now(), fault.error.clone()));
            }
        }
        connected
    }
}

/// Connections that have nothing to do. The one that was busy last is on top: both its ends are warm.
#[derive(Default)]
struct Idle {
    free: RefCell<Vec<oneshot::Sender<Vec<Ask>>>>,
    /// Somebody is free.
    told: Notify,
    /// Nobody asks any more.
    closed: Cell<bool>,
}

impl Idle {
    async fn take(&self) -> oneshot::Sender<Vec<Ask>> {
        loop {
            let free = self.free.borrow_mut().pop();
            match free {
                Some(free) => return free,
                None => self.told.notified().await,
            }
        }
    }

    /// The next work; `None`: there is none any more.
    async fn wait(&self) -> Option<Vec<Ask>> {
        if self.closed.get() {
            return None;
        }
        let (give, given) = oneshot::channel();
        self.free.borrow_mut().push(give);
        self.told.notify_one();
        given.await.ok()
    }
}

/// Gives what waits to whoever is free, and all loads of it at once.
async fn hand_out(mut asked: mpsc::Receiver<Ask>, idle: Rc<Idle>) {
    while let Some(first) = asked.recv().await {
        let free = idle.take().await;
        let mut waiting = vec![first];
        while waiting.len() < LOADS_MAX
            && matches!(waiting.last(), Some(Ask::Load { .. }))
            && let Ok(next) = asked.try_recv()
        {
            waiting.push(next);
        }
        // It waits for exactly this.
        drop(free.send(waiting));
    }
    idle.closed.set(true);
    idle.free.borrow_mut().clear();
}

/// One connection that reads.
async fn read<D: Driver>(mut line: Line<D>, idle: Rc<Idle>) {
    while let Some(waiting) = idle.wait().await {
        let (mut keys, mut replies) = (Vec::new(), Vec::new());
        for ask in waiting {
            match ask {
                Ask::Load { table, key, then } => {
                    keys.push((table, key));
                    replies.push(then);
                }
                other => one(&mut line, other).await,
            }
        }
        if !keys.is_empty() {
            load(&mut line, &keys, replies).await;
        }
    }
}

async fn load<D: Driver>(line: &mut Line<D>, keys: &[(TableId, Bytes)], replies: Vec<Loading>) {
    let loaded: Result<Vec<_>, _> = line.ask(async |session| session.load(keys).await).await;
    match loaded {
        Ok(loaded) => {
            for (reply, stored) in replies.into_iter().zip(loaded) {
                reply.tell(Ok(stored));
            }
        }
        Err(error) => {
            for reply in replies {
                reply.tell(Err(error.clone()));
            }
        }
    }
}

async fn one<D: Driver>(line: &mut Line<D>, ask: Ask) {
    // Who waits no longer needs no answer.
    match ask {
        Ask::Load { table, key, then } => load(line, &[(table, key)], vec![then]).await,
        Ask::Raise { node, below, reply } => {
            let raised = line.ask(async |session| session.raise(node.as_ref(), below).await).await;
            let _ = reply.send(raised);
        }
        Ask::Writers { only, reply } => {
            let found = line.ask(async |session| session.writers(only.as_ref()).await).await;
            let _ = reply.send(found);
        }
        Ask::Scan { table, from, count, reply } => {
            let from = from.as_ref().map(AsRef::as_ref);
            let found: Result<Vec<_>, _> =
                line.ask(async |session| -> Answers<_> { session.scan(table, from, count).await }).await;
            let _ = reply.send(found);
        }
        Ask::Schema { reply } => {
            let found = line.ask(async |session| session.schema().await).await;
            let _ = reply.send(found);
        }
        Ask::Register { before, schema, reply } => {
            let registered = line.ask(async |session| session.register(before, &schema).await).await;
            let _ = reply.send(registered);
        }
        Ask::Tables { reply } => {
            let found = line.ask(async |session| session.tables().await).await;
            let _ = reply.send(found);
        }
    }
}
