//! A proxy between the SDK and a gateway, which records frames and injects faults.

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use bytes::{Bytes, BytesMut};
use linkstead::identifiers::TypeId;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::broadcast;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{sleep, timeout};
use wire::frame::HEADER_BYTES;
use wire::payload::{self, Head};

use crate::PATIENCE;
use crate::transport::{Connection, Incoming, Listener, Sides};

const POLL_INTERVAL: Duration = Duration::from_millis(5);
/// Injected faults that a connection may have pending.
const FAULTS_MAX: usize = 64;

#[derive(Clone)]
pub(crate) struct Frame {
    pub type_id: TypeId,
    pub head: Head,
    pub body: Vec<u8>,
}

impl Frame {
    pub fn new(type_id: TypeId, head: Head, body: impl Into<Vec<u8>>) -> Self {
        Self { type_id, head, body: body.into() }
    }

    pub fn encode(&self) -> Bytes {
        let mut out = BytesMut::new();
        payload::encode_frame(&mut out, self.type_id, self.head, |out| out.extend_from_slice(&self.body));
        out.freeze()
    }

    /// Removes the first frame from `buffer`, if it is complete.
    fn take(buffer: &mut BytesMut) -> Result<Option<Self>> {
        let Ok(wire::frame::Decoded::Frame(frame)) = wire::frame::decode(buffer, u32::MAX) else {
            return Ok(None);
        };
        let (head, body) = payload::decode(frame.payload)?;
        let (taken, length) = (Self::new(frame.type_id, head, body), HEADER_BYTES + frame.payload.len());
        drop(buffer.split_to(length));
        Ok(Some(taken))
    }
}

/// The proxy's settings and records.
#[derive(Default)]
pub(crate) struct State {
    /// The gateway of new connections.
    pub gateway: String,
    /// New connections wait while this is set.
    pub is_offline: bool,
    /// New connections are closed and counted while this is set.
    pub refused_connections: Option<usize>,
    /// Frames to the client wait while this is set, on every connection.
    pub is_congested: bool,
    /// Frames to the client are sent one byte at a time.
    pub is_fragmenting: bool,
    /// Frames of this protocol are recorded, but do not reach the client.
    pub withheld: Option<TypeId>,
    /// Frames of this protocol are recorded, but do not reach the gateway.
    pub lost: Option<TypeId>,
    /// Changes each frame on its way to the client. The original is recorded.
    pub rewrite: Option<fn(&Frame) -> Bytes>,
    pub from_client: Vec<Frame>,
    pub from_server: Vec<Frame>,
    pub open_connections: usize,
}

#[derive(Clone)]
enum Fault {
    Inject(Bytes),
    Forward(Bytes),
    Disconnect,
    Silence,
}

pub(crate) struct Proxy {
    pub port: u16,
    state: Arc<Mutex<State>>,
    faults: broadcast::Sender<Fault>,
    accepting: JoinHandle<()>,
}

impl Proxy {
    pub async fn start(gateway: String, sides: Sides) -> Result<Self> {
        let listener = Listener::bind(sides.transport, &sides.tls).await?;
        let port = listener.port()?;
        let state = Arc::new(Mutex::new(State { gateway, ..State::default() }));
        let faults = broadcast::Sender::new(FAULTS_MAX);
        let (shared, sender) = (state.clone(), faults.clone());
        let accepting = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Some(incoming) = listener.accept().await {
                let state = shared.clone();
                let faults = sender.subscribe();
                let sides = sides.clone();
                connections.spawn(async move {
                    state.lock().open_connections += 1;
                    // A failure closes the connection, which the scenario then observes.
                    let _ = Box::pin(forward(incoming, &sides, &state, faults)).await;
                    state.lock().open_connections -= 1;
                });
            }
        });
        Ok(Self { port, state, faults, accepting })
    }

    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub fn count_from_client(&self, type_id: TypeId) -> usize {
        self.state().from_client.iter().filter(|it| it.type_id == type_id).count()
    }

    /// Sends bytes to the client, between two frames of the gateway.
    pub fn inject(&self, bytes: impl Into<Bytes>) {
        let _ = self.faults.send(Fault::Inject(bytes.into()));
    }

    /// Sends a lost frame of the client to the gateway after all.
    pub fn forward_late(&self, frame: &Frame) {
        let _ = self.faults.send(Fault::Forward(frame.encode()));
    }

    /// Drops the open connections without a report.
    pub fn disconnect(&self) {
        let _ = self.faults.send(Fault::Disconnect);
    }

    /// Stops forwarding on the open connections without closing them, as a change of networks does.
    pub fn silence(&self) {
        let _ = self.faults.send(Fault::Silence);
    }

    pub async fn wait_for<T>(&self, what: &str, find: impl Fn(&State) -> Option<T>) -> Result<T> {
        let found = timeout(PATIENCE, poll(&self.state, find)).await;
        found.with_context(|| format!("timed out waiting for {what}"))
    }

    /// Waits until a response to this protocol is withheld, and returns it.
    pub async fn withheld_reply(&self, type_id: TypeId) -> Result<Frame> {
        let find = |state: &State| state.from_server.iter().rfind(|it| it.type_id == type_id).cloned();
        self.wait_for("the gateway's response", find).await
    }
}

impl Drop for Proxy {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn poll<T>(state: &Mutex<State>, find: impl Fn(&State) -> Option<T>) -> T {
    loop {
        if let Some(found) = find(&state.lock()) {
            return found;
        }
        sleep(POLL_INTERVAL).await;
    }
}

async fn forward(
    incoming: Incoming,
    sides: &Sides,
    state: &Mutex<State>,
    mut faults: broadcast::Receiver<Fault>,
) -> Result<()> {
    if let Some(count) = &mut state.lock().refused_connections {
        *count += 1;
        return Ok(());
    }
    let gateway = poll(state, |state| (!state.is_offline).then(|| state.gateway.clone())).await;
    let mut client = Connection::accept(incoming, sides).await?;
    let mut server = Connection::dial(&gateway, sides).await?;
    let (mut upstream, mut downstream) = (BytesMut::new(), BytesMut::new());
    loop {
        tokio::select! {
            biased;
            fault = faults.recv() => match fault? {
                Fault::Inject(bytes) => client.send(&bytes).await?,
                Fault::Forward(bytes) => server.send(&bytes).await?,
                Fault::Disconnect => return Ok(()),
                Fault::Silence => std::future::pending().await,
            },
            is_open = server.receive(&mut downstream) => if !is_open { return client.close().await },
            is_open = client.receive(&mut upstream) => if !is_open { return Ok(()) },
        }
        while let Some(frame) = Frame::take(&mut downstream)? {
            deliver(frame, &mut client, state).await?;
        }
        while let Some(frame) = Frame::take(&mut upstream)? {
            if state.lock().lost != Some(frame.type_id) {
                // The gateway's last frames are still delivered after it has closed.
                let _ = server.send(&frame.encode()).await;
            }
            state.lock().from_client.push(frame);
        }
    }
}

async fn deliver(frame: Frame, client: &mut Connection, state: &Mutex<State>) -> Result<()> {
    poll(state, |state| (!state.is_congested).then_some(())).await;
    let bytes = state.lock().rewrite.unwrap_or(Frame::encode)(&frame);
    let (is_withheld, is_fragmenting) = {
        let mut state = state.lock();
        let is_withheld = state.withheld == Some(frame.type_id);
        state.from_server.push(frame);
        (is_withheld, state.is_fragmenting)
    };
    if is_withheld {
        return Ok(());
    }
    if !is_fragmenting {
        return client.send(&bytes).await;
    }
    for byte in bytes.chunks(1) {
        client.send(byte).await?;
        // Without a pause, the client would read many bytes at once.
        sleep(Duration::from_millis(1)).await;
    }
    Ok(())
}
