//! A way to whoever leads another group: dialled when it is needed, and found anew when it leads no more.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use base::Generation;
use net::calls::CallError;
use net::hello::{self, HelloError, Role};
use net::link::{self, Closed, Handler, Link};
use net::{NetIo, Peer, Secured};
use prost::Message;
use tokio::task::AbortHandle;
use wire::code;
use wire::hello::Refusal;
use wire::node::{Frame, Kind};

use super::Company;

/// How long a dial with its hellos may take, and an answer.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
const CALL_TIMEOUT: Duration = Duration::from_secs(2);
/// Between two tries.
pub(super) const AGAIN: Duration = Duration::from_millis(100);

/// Why there is no answer. Whether the call was heard is not known, except for `Nowhere` and `Refused`.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoAnswer {
    #[error("no member of the group {0:?} is known")]
    Nowhere(String),
    #[error("the group {group:?} refuses: {}", .refusal.text)]
    Refused { group: String, refusal: Refusal },
    #[error("whoever leads the group {0:?} can't be reached")]
    Gone(String),
}

/// See the module.
pub(super) struct Leader<N> {
    company: Company<N>,
    group: String,
    open: Option<Open>,
    /// Where one that does not lead has sent us.
    sent_on: Option<String>,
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

impl<N: NetIo> Leader<N> {
    pub fn new(company: Company<N>, group: String) -> Self {
        Self { company, group, open: None, sent_on: None, tries: 0 }
    }

    /// One try, over the connection that there is or a new one. After an error the next one goes elsewhere.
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
                        tracing::debug!(%address, %error, group = self.group, "an arbiter can't be reached");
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
                self.sent_on = leads.map(|goodbye| goodbye.text).filter(|address| !address.is_empty());
                Err(gone)
            }
        }
    }

    fn address(&mut self) -> Result<String, NoAnswer> {
        if let Some(address) = self.sent_on.take() {
            return Ok(address);
        }
        let places = self.company.places.borrow();
        let members = places.get(&self.group).filter(|members| !members.is_empty());
        let members = members.ok_or_else(|| NoAnswer::Nowhere(self.group.clone()))?;
        self.tries += 1;
        Ok(members[self.tries % members.len()].clone())
    }

    async fn dial(&self, address: &str) -> Result<(Secured<N::Stream>, Peer), HelloError> {
        let Company { net, security, ours, .. } = &self.company;
        hello::dial(net, security, address, ours, Role::Arbiter).await
    }
}

fn serve<S>(stream: S, peer: Peer) -> Open
where
    S: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin + 'static,
{
    let (mut read, write) = tokio::io::split(stream);
    let link = Link::new(peer, Generation(0), write);
    let (serving, goodbye) = (link.clone(), Rc::new(RefCell::new(None)));
    let said = goodbye.clone();
    let task = tokio::task::spawn_local(async move {
        // Whoever waits for an answer runs on this thread too, and so finds it.
        let closed = link::serve(&serving, &mut read, &mut vec![0; 4_096], &mut Deaf).await;
        if let Closed::Goodbye(refusal) = closed {
            said.replace(Some(refusal));
        }
    });
    Open { link, goodbye, serving: task.abort_handle() }
}

/// An arbiter answers others and tells them nothing by itself.
struct Deaf;

impl Handler for Deaf {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let text = format!("kind {} is not for another group", frame.meta.kind.0);
        Err(Closed::Refused { code: &code::BAD_MESSAGE, text })
    }
}
