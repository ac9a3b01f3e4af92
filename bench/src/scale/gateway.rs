//! One size of `bench scale`. The linkd and its clients have a thread each in this process, and an echo provider has its
//! own process.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result};
use base::{NodeId, hash};
use futures_util::{StreamExt, TryStreamExt, stream};
use net::hello::Role;
use net::{Network, Security};
use node::Placement;
use node::config::NodeConfig;
use serde_json::{Value, json};
use tokio::io::DuplexStream;
use tokio::sync::{Mutex, mpsc, oneshot};

use super::network::{self, CLIENT_PORT, Incoming};
use crate::acquire::resident;
use crate::cluster::POLL;
use crate::load::{self, Measured};
use crate::process::{self, cpu_time};
use crate::{ECHO, limits, parts};

/// Requests per second of all sessions together.
pub const RATE: u32 = 5_000;
const LOGINS_MAX: usize = 64;
const PIPE_BYTES: usize = 4_096;

#[derive(Debug, clap::Args)]
pub struct Plan {
    #[arg(long)]
    sessions: u32,
    #[arg(long)]
    seconds: f64,
}

/// Returns the requests' latency and the other figures.
pub async fn run(plan: &Plan) -> Result<(Measured, Value)> {
    let duration = Duration::try_from_secs_f64(plan.seconds).context("--seconds")?;
    let service_manager = process::start(process::ourselves(&["bench-part", "service-manager"], false)?)?;
    let (network, port) = network::with_client_port();
    let linkd = start_linkd(network, service_manager.addr.clone(), plan.sessions as usize).await?;
    let provider = ["bench-part", "provider", "--service-manager", &service_manager.addr];
    let provider = process::start(process::ourselves(&provider, false)?)?;
    let pids = [std::process::id(), provider.pid()];
    let each = |total: f64| (total / f64::from(plan.sessions) * 10.0).round() / 10.0;
    let cpu_us_since = |before| anyhow::Ok(cpu_time(&pids)?.saturating_sub(before).as_micros() as f64);

    // The pipes stand for the kernel's sockets, so they are not counted.
    let pipes = (0..plan.sessions).map(|_| tokio::io::duplex(PIPE_BYTES)).collect();
    let empty = [resident(pids[0])?, resident(pids[1])?];
    let before = cpu_time(&pids)?;
    let clients = Arc::new(log_in(pipes, &port).await?);
    let mut figures = json!({ "login_cpu_us": each(cpu_us_since(before)?) });

    let before = cpu_time(&pids)?;
    tokio::time::sleep(duration).await;
    figures["idle_percent"] = ((cpu_us_since(before)? / plan.seconds / 100.0).round() / 100.0).into();
    for (at, name) in ["linkd_bytes", "provider_bytes"].into_iter().enumerate() {
        figures[name] = each(resident(pids[at])?.saturating_sub(empty[at]) as f64).into();
    }

    let measured = load::on_schedule(RATE, (f64::from(RATE) * plan.seconds) as u32, |number| {
        let clients = clients.clone();
        async move {
            let client = &clients[hash::mix(number) as usize % clients.len()];
            load::round_trip(&mut *client.lock().await, ECHO, &[], 1).await.is_ok()
        }
    })
    .await;

    let before = cpu_time(&pids)?;
    drop(clients);
    POLL.try_until("the linkd has closed all sessions", async || {
        (linkd.status()["sessions"] == 0).then_some(())
    })
    .await?;
    figures["close_cpu_us"] = each(cpu_us_since(before)?).into();
    Ok((measured, figures))
}

async fn start_linkd(network: Network, service_manager: String, sessions: usize) -> Result<linkd::Linkd> {
    let node = NodeId::new("linkd-1")?;
    let config = linkd::Config {
        listen: CLIENT_PORT,
        connections_max: sessions,
        unauthed_max: sessions,
        per_address_max: 1,
        ..limits::linkd()
    };
    let (started, starting) = oneshot::channel();
    let serve = move || async move {
        let service_manager = parts::join_as(&service_manager, Role::Linkd, &node, Security::Insecure);
        let env = linkd::Env::insecure(&NodeConfig::default().cluster, node, service_manager);
        if started.send(linkd::start_over(network, &config, env).await).is_ok() {
            std::future::pending::<()>().await;
        }
    };
    Placement::Threads.run("linkd", serve, |()| {})?;
    Ok(starting.await??)
}

/// Logs each client in from an address of its own. Its first request opens the session at the provider.
async fn log_in(
    pipes: Vec<(DuplexStream, DuplexStream)>,
    port: &mpsc::Sender<Incoming>,
) -> Result<Vec<Mutex<DuplexStream>>> {
    let logins = pipes.into_iter().zip(0_u32..).map(|((mut client, server), number)| async move {
        let address = Ipv4Addr::from_bits(Ipv4Addr::LOCALHOST.to_bits() + number);
        port.send((server, (address, 1).into())).await?;
        load::log_in(&mut client, number as usize).await?;
        load::round_trip(&mut client, ECHO, &[], 1).await?;
        anyhow::Ok(Mutex::new(client))
    });
    stream::iter(logins).buffer_unordered(LOGINS_MAX).try_collect().await.context("failed to log in")
}
