//! Transmit: runs an action on the provider where another player is, and pushes its result to the sender.

use std::sync::Arc;
use std::time::Duration;

use base::{Account, Epoch, LinkSid, NodeId, Role};
use node::task::Boxed;
use serde::{Deserialize, Serialize};
use wire::redirect::{ClientSession, DEPTH_MAX};
use wire::{Push, code};

use crate::api::call_context::{CallContext, CallOrigin, CallScope};
use crate::api::cx::Cx;
use crate::gateway::state::Gateways;
use crate::presence::handle::{Presence, Recipient};
use crate::presence::hooks::SessionInfo;
use crate::presence::service::Service;
use crate::redirect::Argument;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::setup::Setup;
use crate::shared::error::{Error, Result};

const TIMEOUT: Duration = Duration::from_secs(10);
const NAME_BYTES_MAX: usize = 48;

type Running = Boxed<'static, Result<()>>;
type Run<A> = Arc<dyn Fn(Cx, SessionInfo, A) -> Running + Send + Sync>;

/// An action with an argument of type `A`, which runs where its target player is. Cheap to clone; create it with
/// [`Setup::action`].
pub struct Action<A> {
    /// The name of its mesh service.
    service: Arc<str>,
    run: Run<A>,
    parts: Arc<Parts>,
}

impl<A> Clone for Action<A> {
    fn clone(&self) -> Self {
        Self { service: self.service.clone(), run: self.run.clone(), parts: self.parts.clone() }
    }
}

/// A call to the target's home.
#[derive(Serialize, Deserialize)]
struct Call<A> {
    sender: Option<Sender>,
    depth: u8,
    account: String,
    session: u64,
    argument: A,
}

#[derive(Serialize, Deserialize)]
struct Sender {
    account: String,
    linkd: String,
    epoch: u64,
    sid: u64,
    role: Option<u64>,
}

impl Setup {
    /// Registers an action for [`Action::transmit`]. `run` gets the sender's context, the target's session and the
    /// argument. Its result is pushed straight to the sender's client, so list that type in a module's `pushes`.
    ///
    /// ```
    /// use linkstead::players::Action;
    /// use linkstead::prelude::*;
    /// # #[derive(Clone, PartialEq, prost::Message)] pub struct Inspect { #[prost(uint64, tag = "1")] pub role: u64 }
    /// # #[derive(Clone, PartialEq, prost::Message)] pub struct Gear { #[prost(string, tag = "1")] pub text: String }
    ///
    /// pub struct Armoury { inspect: Action<String> }
    ///
    /// #[module(id = 4, pushes(Gear))]
    /// impl Armoury {
    ///     #[handler]
    ///     async fn inspect(&self, cx: &Cx, request: Inspect) -> Result<()> {
    ///         self.inspect.transmit(cx, linkstead::identifiers::Role(request.role), "helmet".to_owned()).await
    ///     }
    /// }
    ///
    /// linkstead::provider("game").sessions(|_| Ok(())).module(|setup| {
    ///     let inspect = setup.action("inspect", |_cx, target, slot: String| async move {
    ///         Ok(Gear { text: format!("the {slot} of {}", target.account) })
    ///     })?;
    ///     Ok(Armoury { inspect })
    /// });
    /// ```
    ///
    /// # Errors
    ///
    /// Fails without [`Builder::sessions`](crate::Builder::sessions), if the name is taken, or unless it is 1 to 48
    /// letters, digits and `_`.
    pub fn action<A, P, F>(
        &self,
        name: &str,
        run: impl Fn(Cx, SessionInfo, A) -> F + Send + Sync + 'static,
    ) -> Result<Action<A>>
    where
        A: Argument,
        P: Push,
        F: Future<Output = Result<P>> + Send + 'static,
    {
        reserve_name(&self.parts.gateways, name)?;
        let run: Run<A> = Arc::new(move |cx, target, argument| {
            let running = run(cx.clone(), target, argument);
            Box::pin(async move {
                let result = running.await?;
                // The action has run, so a sender that has left is no error. The drop is counted.
                if CallScope::of(&cx).session.is_some() {
                    let _ = cx.push(&result);
                }
                Ok(())
            })
        });
        let action = Action { service: format!("_action_{name}").into(), run, parts: self.parts.clone() };
        #[cfg(feature = "cluster")]
        if self.parts.common.config.mesh.listen.is_some() {
            let (gateways, run) = (self.parts.gateways.clone(), action.run.clone());
            let method = move |call: Call<A>| {
                let served = serve(gateways.clone(), run.clone(), call);
                async move { served.await.map_err(mesh::Failure::from) }
            };
            self.service(&action.service, mesh::Service::new().method("run", method))?;
        }
        Ok(action)
    }
}

impl<A: Argument + Clone + Sync> Action<A> {
    /// Runs the action at most once, on the home of the target's newest connected session, and waits for it for up
    /// to 10 s. If the target has just moved, it is looked up once more.
    ///
    /// # Errors
    ///
    /// - `PLAYER_OFFLINE`, or `PLAYER_MOVED` if the target moved twice: the action did not run.
    /// - The action's own error; nothing is pushed then.
    /// - `TIMEOUT`, or `NODE_OFFLINE` during the call: the outcome is unknown.
    /// - `UNAVAILABLE` if the target is on another provider and this one has no mesh.
    pub async fn transmit(&self, cx: &Cx, to: impl Into<Recipient>, argument: A) -> Result<()> {
        let (to, scope, gateways) = (to.into(), CallScope::of(cx), &self.parts.gateways);
        if scope.depth >= DEPTH_MAX {
            return Err(Error::framework(&code::LIMIT, format!("more than {DEPTH_MAX} nested calls")));
        }
        let attempt = || async {
            let Some((home, target)) = locate(gateways, to.clone()).await? else {
                return Err(Error::framework(
                    &code::PLAYER_OFFLINE,
                    format!("failed to run {}", self.service),
                ));
            };
            let call = Call {
                sender: scope.session.as_ref().map(Sender::new),
                depth: scope.depth + 1,
                account: target.account.to_string(),
                session: target.id,
                argument: argument.clone(),
            };
            self.send(home, call, scope.left(TIMEOUT)).await
        };
        at_most_twice(attempt).await
    }

    /// Returns false if the target is not at `home`.
    async fn send(&self, home: NodeId, call: Call<A>, timeout: Duration) -> Result<bool> {
        if home == self.parts.common.identity.node {
            let served =
                tokio::time::timeout(timeout, serve(self.parts.gateways.clone(), self.run.clone(), call));
            return served
                .await
                .map_err(|_| Error::framework(&code::TIMEOUT, format!("{} timed out", self.service)))?;
        }
        #[cfg(feature = "cluster")]
        {
            let (nodes, target) =
                (super::cluster::Nodes::new(self.parts.clone()), format!("{home}:{}", self.service));
            nodes.call(&target, "run", &call, timeout.max(Duration::from_millis(1))).await
        }
        #[cfg(not(feature = "cluster"))]
        Err(Error::framework(
            &code::UNAVAILABLE,
            format!("failed to reach {home}: enable the feature `cluster`"),
        ))
    }
}

/// Repeats an attempt that returns false, because it did not find its target.
async fn at_most_twice<F: Future<Output = Result<bool>>>(attempt: impl Fn() -> F) -> Result<()> {
    if attempt().await? || attempt().await? {
        return Ok(());
    }
    Err(Error::framework(&code::PLAYER_MOVED, "the target left the provider on which it was found, twice"))
}

/// Runs the action if the target is connected here, and returns whether it is.
async fn serve<A>(gateways: Arc<Gateways>, run: Run<A>, call: Call<A>) -> Result<bool> {
    let account = Account::new(&call.account)
        .map_err(|error| Error::framework(&code::DECODE_ERROR, error.to_string()))?;
    let is_target = |session: &SessionInfo| {
        session.id == call.session && session.home.as_ref() == Some(&gateways.common.identity.node)
    };
    let Some(target) = sessions(&gateways, account.into()).await?.into_iter().find(is_target) else {
        return Ok(false);
    };
    let scope =
        CallScope { session: call.sender.and_then(Sender::read), depth: call.depth, ..CallScope::default() };
    let cx = Cx::of_call(Arc::new(CallContext { from: CallOrigin::ourselves(&gateways), scope }));
    let running = run(cx, target, call.argument);
    running.await.map(|()| true)
}

async fn locate(gateways: &Arc<Gateways>, to: Recipient) -> Result<Option<(NodeId, SessionInfo)>> {
    Ok(sessions(gateways, to)
        .await?
        .into_iter()
        .rev()
        .find_map(|session| Some((session.home.clone()?, session))))
}

async fn sessions(gateways: &Arc<Gateways>, of: Recipient) -> Result<Vec<SessionInfo>> {
    let presence = Presence(gateways.clone());
    Service::of(gateways)?.db.run(|tx| presence.sessions(tx, of.clone())).await
}

fn reserve_name(gateways: &Gateways, name: &str) -> Result<()> {
    let service = Service::of(gateways)?;
    let mut names = service.actions.lock();
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    let why = if !is_plain || !(1..=NAME_BYTES_MAX).contains(&name.len()) {
        format!("use 1 to {NAME_BYTES_MAX} letters, digits and `_`")
    } else if names.iter().any(|taken| taken == name) {
        "the name is taken; register it once and clone the result".to_owned()
    } else {
        names.push(name.to_owned());
        return Ok(());
    };
    Err(Error::framework(&code::EXCEPTION, format!("failed to register action {name:?}: {why}")))
}

impl Sender {
    fn new(ClientSession { account, linkd, epoch, sid, role }: &ClientSession) -> Self {
        let role = role.map(|role| role.0);
        Self { account: account.to_string(), linkd: linkd.to_string(), epoch: epoch.0, sid: sid.0, role }
    }

    fn read(self) -> Option<ClientSession> {
        let (account, linkd) = (Account::new(&self.account).ok()?, NodeId::new(&self.linkd).ok()?);
        Some(ClientSession {
            account,
            linkd,
            epoch: Epoch(self.epoch),
            sid: LinkSid(self.sid),
            role: self.role.map(Role),
        })
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    /// Holds: Z-43.
    #[tokio::test]
    async fn moved_target_is_resolved_once_more() {
        for (moves, attempts, result) in [(0, 1, 0), (1, 2, 0), (2, 2, code::PLAYER_MOVED.result())] {
            let made = Cell::new(0);
            let ended = at_most_twice(|| std::future::ready(Ok(made.replace(made.get() + 1) >= moves))).await;
            assert_eq!((made.get(), ended.map_or_else(|error| error.result(0), |()| 0)), (attempts, result));
        }
    }
}
