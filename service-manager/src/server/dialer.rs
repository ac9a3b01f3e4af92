//! Checks that registered addresses accept connections. No data is sent.

use base::NodeId;
use net::Network;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use super::session::Input;

/// One address to dial.
#[derive(Debug)]
pub(super) struct Dial {
    pub node: NodeId,
    pub name: String,
    pub address: String,
}

/// Runs until the hub is gone. The core limits the concurrent dials.
pub(super) async fn run(mut dials: mpsc::Receiver<Dial>, inputs: mpsc::Sender<Input>) {
    let mut dialling = JoinSet::new();
    loop {
        tokio::select! {
            biased;
            Some(ended) = dialling.join_next() => {
                if let Err(error) = ended {
                    tracing::error!(%error, "reachability check panicked");
                }
            }
            dial = dials.recv() => match dial {
                Some(dial) => drop(dialling.spawn(try_one(dial, inputs.clone()))),
                None => return,
            },
        }
    }
}

async fn try_one(Dial { node, name, address }: Dial, inputs: mpsc::Sender<Input>) {
    let failed = Network::machine().connect(&address).await.err().map(|error| error.to_string());
    if let Some(why) = &failed {
        tracing::warn!(%node, service = name, "failed to connect to a registered service address: {why}; marking it unreachable and retrying");
    }
    // The hub may have stopped.
    let _ = inputs.send(Input::Dialled { node, name, address, failed }).await;
}
