//! The loads under which callgrind counts a server's instructions. One session sends in lock step, so the server's
//! batches do not depend on timing.

use anyhow::Result;
use prost::Message;

use super::bank::{Bank, Layout};
use super::game::{Ledger, PROVIDER, Transfer};
use crate::cluster::restart_under;
use crate::load::{connect, round_trip};
use crate::records::Storage;

/// Requests per write of [`forward`].
const WINDOW: u64 = 32;

/// Sends durable transfers to a provider that runs under `wrapper`, and stops it.
pub async fn transfer(wrapper: Vec<String>, count: u64) -> Result<()> {
    let mut bank = start().await?;
    let provider = &mut bank.cluster.providers[0];
    restart_under(provider, PROVIDER, wrapper).await?;
    let mut stream = connect(&bank.addrs[0], None, Some(0)).await?;
    let body = Transfer { from: 0, to: 1, request: 0 }.encode_to_vec();
    for _ in 0..count {
        round_trip(&mut stream, Ledger::TRANSFER.type_id, &body, 1).await?;
    }
    drop(stream);
    provider.terminate()?;
    provider.exited().await
}

/// Passes this many frames through a linkd that runs under `wrapper`, and stops it.
pub async fn forward(wrapper: Vec<String>, count: u64) -> Result<()> {
    let mut bank = start().await?;
    let linkd = &mut bank.linkds[0];
    restart_under(linkd, "linkd", wrapper).await?;
    linkd.routes(super::game::MODULE, 1).await?;
    let mut stream = connect(&bank.addrs[0], None, Some(0)).await?;
    for _ in 0..count / (2 * WINDOW) {
        round_trip(&mut stream, Ledger::PING.type_id, &[], WINDOW).await?;
    }
    drop(stream);
    linkd.terminate()?;
    linkd.exited().await
}

async fn start() -> Result<Bank> {
    Bank::start(&Layout { storage: Storage::Memory, providers: 1, linkds: 1, accounts: 2, settings: "" })
        .await
}
