//! Connects a session to the core: a thin tonic adapter and the reading half. Its only check is that a node's
//! hello matches its connection's identity, which the core does not know.

use base::{Generation, Generations, NodeId};
use net::hello::Proof;
use node::discovery::NodeInfo;
use node::listen::Caller;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use wire::directory::{self as msg, from_directory, to_directory};

use super::outbox::{Answers, Outbox, encode, outbox};
use crate::registry::Refusal;

/// An input of the event loop.
#[derive(Debug)]
pub enum Input {
    Opened {
        session: Generation,
        /// It comes from this machine.
        loopback: bool,
        outbox: Outbox,
        /// Cancelled when the core is done with the session.
        over: CancellationToken,
    },
    Said {
        session: Generation,
        message: to_directory::Kind,
    },
    Closed {
        session: Generation,
    },
    /// A dial result; `failed` is the error, if any.
    Dialled {
        node: NodeId,
        name: String,
        address: String,
        failed: Option<String>,
    },
    /// An operator's request for the node list.
    Nodes {
        reply: oneshot::Sender<Vec<NodeInfo>>,
    },
}

/// Turns connections into sessions of the core.
#[derive(Debug)]
pub(super) struct Sessions {
    inputs: mpsc::Sender<Input>,
    outbox_max: usize,
    outbox_bytes_max: usize,
    generations: Mutex<Generations>,
}

impl Sessions {
    pub fn new(inputs: mpsc::Sender<Input>, outbox_max: usize, outbox_bytes_max: usize) -> Self {
        Self { inputs, outbox_max, outbox_bytes_max, generations: Mutex::default() }
    }

    /// Starts a session and returns its response stream.
    pub fn begin(&self, request: Request<Streaming<msg::ToDirectory>>) -> Result<Response<Answers>, Status> {
        let (outbox, answers) = outbox(self.outbox_max, self.outbox_bytes_max);
        let caller = request.extensions().get::<Caller>().cloned();
        let Some(caller) = caller else {
            return Err(Status::internal("internal error: the connection has no peer address"));
        };
        let generation = self.generations.lock().begin();
        let from = request.into_inner();
        tokio::spawn(session(generation, caller, from, outbox, self.inputs.clone()));
        Ok(Response::new(answers))
    }
}

/// Forwards a node's messages to the core until either side ends. The core responds through `outbox`. A hello
/// that contradicts the caller's identity is refused here.
pub async fn session<S, E>(
    generation: Generation,
    caller: Caller,
    mut from: S,
    outbox: Outbox,
    inputs: mpsc::Sender<Input>,
) where
    S: Stream<Item = Result<msg::ToDirectory, E>> + Unpin,
    E: Into<Status>,
{
    let over = CancellationToken::new();
    let answers = outbox.clone();
    let loopback = caller.is_loopback();
    let opened = Input::Opened { session: generation, loopback, outbox, over: over.clone() };
    if inputs.send(opened).await.is_err() {
        return;
    }
    loop {
        let message = tokio::select! {
            biased;
            () = over.cancelled() => return,
            message = from.next() => message,
        };
        let said = match message {
            Some(Ok(msg::ToDirectory { kind: Some(message) })) => {
                if let Err(refusal) = verify(&caller.proof, &message) {
                    tracing::warn!(code = refusal.code.name, why = %refusal.text, "refused a node: its hello does not match its connection's identity");
                    let refused = from_directory::Kind::Refused(refusal.message());
                    // If the send buffer is full, the peer is not reading anyway.
                    let _ = answers.push(encode(refused));
                    break;
                }
                Input::Said { session: generation, message }
            }
            // Ignore message kinds of newer releases.
            Some(Ok(msg::ToDirectory { kind: None })) => continue,
            // An unreadable message ends the session with an error to the peer.
            Some(Err(error)) => {
                answers.fail(error.into());
                break;
            }
            None => break,
        };
        if inputs.send(said).await.is_err() {
            return;
        }
    }
    // The hub may have stopped.
    let _ = inputs.send(Input::Closed { session: generation }).await;
}

/// Verifies the identity in a hello. All later messages are attributed to that node.
fn verify(proof: &Proof, message: &to_directory::Kind) -> Result<(), Refusal> {
    let to_directory::Kind::Hello(hello) = message else { return Ok(()) };
    proof.verify(&hello.cluster, &hello.role, &hello.node).map_err(|(code, text)| Refusal::new(*code, text))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A newer node may send them, and the session continues.
    #[tokio::test]
    async fn unknown_messages_are_ignored() {
        let known = to_directory::Kind::Heartbeat(msg::Heartbeat { seq: 9 });
        let said = [None, Some(known.clone()), None].map(|kind| Ok::<_, Status>(msg::ToDirectory { kind }));
        let (outbox, _answers) = outbox(1, 1);
        let (inputs, mut received) = mpsc::channel(8);
        let caller = Caller { addr: ([127, 0, 0, 1], 9).into(), proof: Proof::Simulated };
        session(Generation(1), caller, tokio_stream::iter(said), outbox, inputs).await;
        assert!(matches!(received.recv().await, Some(Input::Opened { .. })));
        let Some(Input::Said { message, .. }) = received.recv().await else {
            panic!("the message was not forwarded")
        };
        assert_eq!(message, known);
        assert!(matches!(received.recv().await, Some(Input::Closed { .. })));
        assert!(received.recv().await.is_none());
    }
}
