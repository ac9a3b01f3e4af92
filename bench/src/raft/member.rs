//! A member of a bare replicated key-value store, which measures the consensus layer alone, and the load on
//! its leader.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use base::{Epoch, NodeId};
use consensus::Leadership;
use net::hello::Role;
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, IgnoreFrames, Link};
use net::{Security, Tcp};
use node::Placement;
use node::config::NodeConfig;
use store::Batch;
use tokio::task::LocalSet;
use wire::code;
use wire::node::{Frame, Meta};
use wire::redirect;

use super::super::call_echo::link as open;
use super::super::limits::ANY;
use super::super::load::Measured;
use super::super::process;
use super::super::tally::{self, Pace};
use super::group::Member;

/// Key and value sizes, the same as for etcd's puts.
pub const KEY_BYTES: usize = 16;
pub const VALUE_BYTES: usize = 64;
const TIMEOUT: Duration = Duration::from_secs(10);
/// Timeout for finding the leader.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// One run of the load.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    /// The members' addresses.
    #[arg(long, value_delimiter = ',')]
    pub addr: Vec<String>,
    #[command(flatten)]
    pub pace: Pace,
}

/// A key that no other task writes, and its value.
pub fn pair(turn: &tally::Turn) -> [u8; KEY_BYTES + VALUE_BYTES] {
    let mut pair = [7; KEY_BYTES + VALUE_BYTES];
    pair[..4].copy_from_slice(&turn.task.to_be_bytes());
    // Reuse a bounded set of keys, so that store growth is not measured.
    pair[4..12].copy_from_slice(&(turn.number % 64).to_be_bytes());
    pair[KEY_BYTES..KEY_BYTES + 8].copy_from_slice(&turn.number.to_be_bytes());
    pair
}

type Leads = Rc<RefCell<Option<Leadership>>>;

struct Puts {
    link: Link,
    lead: Leads,
}

impl Handler for Puts {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let bad = |text: &str| Closed::Refused { code: &code::BAD_MESSAGE, text: text.to_owned() };
        let (key, value) = frame.body.split_at_checked(KEY_BYTES).ok_or_else(|| bad("no key"))?;
        let mut batch = Batch::default();
        batch.put(key, value);
        let (link, call, lead) = (self.link.clone(), frame.meta.call, self.lead.borrow().clone());
        tokio::task::spawn_local(async move {
            let saved = match lead {
                Some(lead) => lead.save(&batch).await.map_err(|lost| lost.to_string()),
                None => Err("this member is not the leader".to_owned()),
            };
            // The caller may have disconnected.
            let _ = match saved {
                Ok(()) => link.queue_reply(call, &[1]),
                Err(why) => link.refuse(call, &code::NOT_LEADER, why),
            };
            link.outbox.wake();
        });
        Ok(())
    }
}

/// Serves until the process ends. Prints the address it listens on.
pub async fn serve(member: &Member) -> Result<()> {
    LocalSet::new().run_until(keep(member)).await
}

async fn keep(member: &Member) -> Result<()> {
    let service = consensus::Service {
        group: "bench".to_owned(),
        port: 0,
        role: Role::Arbiter,
        cluster: NodeConfig::default().cluster,
        node: NodeId::new(&member.node)?,
        security: Security::Insecure,
    };
    let group = consensus::join(Placement::Threads, member.config(), service).await?;
    let listener = Tcp::listen(ANY)?;
    let addr = listener.local_addr()?;
    process::print_ready(&addr.to_string());
    let lead = Leads::default();
    let leads = lead.clone();
    tokio::task::spawn_local(async move {
        while let Ok(taken) = Leadership::take(&group, Epoch::NONE, addr).await {
            leads.replace(Some(taken.clone()));
            taken.over().await;
            leads.replace(None);
        }
    });
    loop {
        let (stream, _) = listener.accept().await?;
        let (link, mut read) = open(stream)?;
        let mut puts = Puts { link: link.clone(), lead: lead.clone() };
        tokio::task::spawn_local(async move {
            let mut scratch = vec![0; SCRATCH_BYTES];
            link::serve(&link, &mut read, &mut scratch, &mut puts).await;
        });
    }
}

async fn dial(addr: &str) -> Result<Link> {
    let (addr, (give, given)) = (addr.to_owned(), tokio::sync::oneshot::channel());
    let work = move || async move {
        let (link, mut read) = open(Tcp::dial(&addr).await?)?;
        // The receiver is still waiting.
        let _ = give.send(link.clone());
        let mut scratch = vec![0; SCRATCH_BYTES];
        link::serve(&link, &mut read, &mut scratch, &mut IgnoreFrames::default()).await;
        anyhow::Ok(())
    };
    Placement::Threads.run("puts-link", work, drop)?;
    given.await.context("no connection to a member")
}

async fn put(link: &Link, pair: &[u8]) -> bool {
    link.call_for_bytes(Meta::notice(redirect::CALL), &[], pair, TIMEOUT).await.is_ok()
}

/// Runs the plan on this process's runtime.
pub async fn run(plan: &Plan) -> Result<Measured> {
    let mut links = Vec::new();
    for addr in &plan.addr {
        links.push(dial(addr).await?);
    }
    let found = tokio::time::timeout(WAIT_MAX, async {
        loop {
            for link in &links {
                if put(link, &[0; KEY_BYTES]).await {
                    return link.clone();
                }
            }
        }
    });
    let Ok(link) = found.await else { bail!("timed out waiting for a leader") };
    tally::of_tasks(&plan.pace, plan.pace.window, move |turn| {
        let link = link.clone();
        async move {
            let done = put(&link, &pair(&turn)).await;
            turn.tally.note(turn.began, done);
        }
    })
    .await
}
