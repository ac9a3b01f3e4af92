//! The two providers of `bench redirect`: one that serves a method, and one that calls it.

use std::time::Duration;

use anyhow::{Context, Result};
use base::{NodeId, ServerId};
use clap::{Args, ValueEnum};
use linkstead::embedding::{Env, Linkds, MeshConfig, Running};
use linkstead::named_services::NodeState;
use linkstead::{Cx, module};
use net::hello::Role;
use node::Directory;
use servers::Poll;
use tokio_util::sync::CancellationToken;

use super::limits::{self, ANY};
use super::load::Measured;
use super::parts::TlsOptions;
use super::process;
use super::tally::{self, Pace, Turn};

/// Groups of the methods.
pub const GROUPS: u32 = 128;
const SERVER: u32 = 1;
/// Timeout for the providers to connect.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// The service manager's address and the provider's TLS settings.
#[derive(Debug, Clone, Args)]
pub struct JoinOptions {
    #[arg(long)]
    pub service_manager: String,
    #[command(flatten)]
    pub proof: TlsOptions,
}

/// One run of the load.
#[derive(Debug, Clone, Args)]
pub struct Plan {
    #[arg(value_enum)]
    pub shape: Shape,
    #[command(flatten)]
    pub join: JoinOptions,
    #[command(flatten)]
    pub pace: Pace,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Shape {
    /// Each call in flight uses its own hash.
    Hash,
    /// The same, addressed by server ID.
    Server,
    /// One call to all partitions at a time.
    All,
}

struct Callee {
    server: ServerId,
}

#[module(id = 901)]
impl Callee {
    #[redirect_hash(groups = 128)]
    async fn hash(&self, _cx: &Cx, _hash: u32, value: u64) -> linkstead::Result<u64> {
        Ok(value)
    }

    #[redirect_to_server]
    async fn server(&self, _cx: &Cx, server: ServerId, value: u64) -> linkstead::Result<u64> {
        if server == self.server { Ok(value) } else { Ok(0) }
    }

    #[redirect_all(groups = 128)]
    async fn all(&self, _cx: &Cx, _group: u32, value: u64) -> linkstead::Result<u64> {
        Ok(value)
    }
}

/// The module of the calling provider.
struct Caller;

#[module(id = 902)]
impl Caller {}

/// The provider that serves, until its process is killed.
pub async fn serve(join: &JoinOptions) -> Result<()> {
    let game = linkstead::provider("callee").module(|setup| Ok(Callee { server: setup.server_id() }));
    let (_running, _) = start(join, "game-1", SERVER, game).await?;
    process::print_ready("");
    std::future::pending().await
}

async fn start(
    join: &JoinOptions,
    name: &str,
    server_id: u32,
    game: linkstead::Builder,
) -> Result<(Running, Directory)> {
    let security = join.proof.security_of(Role::Provider, name)?;
    let node = NodeId::new(name)?;
    let service_manager =
        super::parts::join_as(&join.service_manager, Role::Provider, &node, security.clone());
    let cluster = node::config::NodeConfig::default().cluster;
    let env = Env { security, ..Env::new(&cluster, node, Linkds::Directory(service_manager.clone())) };
    let mesh = MeshConfig { listen: Some(ANY), ..MeshConfig::default() };
    let config = linkstead::embedding::Config { server_id, mesh, ..limits::provider() };
    let running = game.start(config, env, CancellationToken::new()).await.context("a provider")?;
    Ok((running, service_manager))
}

/// Runs the plan on this process's runtime.
pub async fn run(plan: &Plan) -> Result<Measured> {
    let (give, given) = std::sync::mpsc::channel();
    let game = linkstead::provider("caller").module(move |setup| {
        let _ = give.send(setup.redirect::<Callee>());
        Ok(Caller)
    });
    let (running, _service_manager) = start(&plan.join, "game-2", SERVER + 1, game).await?;
    let calls = given.recv()?;
    let check = async || {
        let is_online = running.nodes().list().iter().any(|node| node.state == NodeState::Online);
        if is_online { Ok(()) } else { Err(running.status()) }
    };
    Poll::every_ms(5).within(WAIT_MAX).try_until("the two providers connect", check).await?;
    let tasks = if plan.shape == Shape::All { 1 } else { plan.pace.window };
    let (shape, cx) = (plan.shape, running.cx());
    tally::of_tasks(&plan.pace, tasks, move |turn| call(shape, calls.clone(), cx.clone(), turn)).await
}

/// Calls once, and notes each answer.
async fn call(shape: Shape, calls: CalleeCalls, cx: Cx, turn: Turn) {
    let value = u64::from(u32::MAX) + turn.number;
    let note = |answer: linkstead::Result<u64>| {
        turn.tally.note(turn.began, answer.is_ok_and(|answer| answer == value));
    };
    match shape {
        Shape::Hash => note(calls.hash(&cx, turn.task, value).await),
        Shape::Server => note(calls.server(&cx, ServerId(SERVER), value).await),
        Shape::All => {
            let mut answers = calls.all(&cx, value);
            while let Some((_, answer)) = answers.next().await {
                note(answer);
            }
        }
    }
}
