//! A client for another shard's leader. It connects on demand and follows leader changes.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::Generation;
use net::calls::CallError;
use net::hello::{self, HelloError, Role};
use net::link::{self, Closed, Handler, Link};
use net::machine::Stream;
use net::{Network, Peer, Secured};
use prost::Message;
use tokio::task::AbortHandle;
use wire::code;
use wire::hello::Refusal;
use wire::node::{Frame, Kind};

use super::ShardClients;

/// Timeouts of connecting (including the handshake) and of a call.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay between attempts.
pub(super) const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Why a call failed. Except for `Nowhere` and `Refused`, it may have been executed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoAnswer {
    #[error("no member of shard {0:?} is known")]
    Nowhere(String),
    #[error("shard {group:?} rejected the request: {}", .refusal.text)]
    Refused { group: String, refusal: Refusal },
    #[error("the leader of shard {0:?} is unreachable")]
    Gone(String),
}

/// A client for one shard's leader.
pub(super) struct Leader {
    shards: ShardClients,
    group: String,
    open: Option<Open>,
    /// The address to which a follower redirected us.
    redirected_to: Option<String>,
    tries: usize,
}

struct Open {
    link: Link,
    goodbye: Rc<RefCell<Option<Refusal>>>,
    serving: AbortHandle,
}

impl Drop for Open {
    fn drop(&mut self) {
        self.serving.abort();
    }
}

impl Leader {
    pub fn new(shards: ShardClients, group: String) -> Self {
        Self { shards, group, open: None, redirected_to: None, tries: 0 }
    }

    /// Makes one attempt, connecting if needed. After an error, the next attempt uses another address.
    pub async fn call<A: Message + Default>(
        &mut self,
        kind: Kind,
        message: &impl Message,
    ) -> Result<A, NoAnswer> {
        let gone = NoAnswer::Gone(self.group.clone());
        let open = match self.open.take() {
            Some(open) => open,
            None => {
                let address = self.address()?;
                let dialled = tokio::time::timeout(DIAL_TIMEOUT, self.dial(&address)).await;
                match dialled.unwrap_or(Err(HelloError::Timeout)) {
                    Ok((stream, peer)) => serve(stream, peer),
                    Err(error) => {
                        tracing::debug!(%address, %error, group = self.group, "failed to connect to a global cache node");
                        return Err(gone);
                    }
                }
            }
        };
        let answer = open.link.call(kind, message, CALL_TIMEOUT).await;
        match answer {
            Ok(answer) => {
                self.open = Some(open);
                Ok(answer)
            }
            Err(CallError::Refused(refusal)) if refusal.code != code::NOT_LEADER.number => {
                Err(NoAnswer::Refused { group: self.group.clone(), refusal })
            }
            Err(_) => {
                let goodbye = open.goodbye.borrow_mut().take();
                let leads = goodbye.filter(|goodbye| goodbye.code == code::NOT_LEADER.number);
                self.redirected_to = leads.map(|goodbye| goodbye.text).filter(|address| !address.is_empty());
                Err(gone)
            }
        }
    }

    fn address(&mut self) -> Result<String, NoAnswer> {
        if let Some(address) = self.redirected_to.take() {
            return Ok(address);
        }
        let addresses = self.shards.addresses.borrow();
        let members = addresses.get(&self.group).filter(|members| !members.is_empty());
        let members = members.ok_or_else(|| NoAnswer::Nowhere(self.group.clone()))?;
        self.tries += 1;
        Ok(members[self.tries % members.len()].clone())
    }

    async fn dial(&self, address: &str) -> Result<(Secured<Stream>, Peer), HelloError> {
        let ShardClients { security, ours, .. } = &self.shards;
        hello::dial(&Network::machine(), security, address, ours, Role::Arbiter).await
    }
}

fn serve<S>(stream: S, peer: Peer) -> Open
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin + 'static,
{
    let (mut read, write) = tokio::io::split(stream);
    let link = Link::new(peer, Generation(0), write);
    let (serving, goodbye) = (link.clone(), Rc::new(RefCell::new(None)));
    let items = goodbye.clone();
    let task = tokio::task::spawn_local(async move {
        // The caller runs on this thread too, so it sees the goodbye.
        let closed = link::serve(&serving, &mut read, &mut vec![0; 4_096], &mut ResponsesOnly).await;
        if let Closed::Goodbye(refusal) = closed {
            items.replace(Some(refusal));
        }
    });
    Open { link, goodbye, serving: task.abort_handle() }
}

/// The handler of an outgoing connection, which expects only responses.
struct ResponsesOnly;

impl Handler for ResponsesOnly {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let text = format!("unexpected message kind {} from another shard", frame.meta.kind.0);
        Err(Closed::Refused { code: &code::BAD_MESSAGE, text })
    }
}
