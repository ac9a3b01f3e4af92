//! Service discovery: subscribers find a new node without reconfiguration.

use client::{Client, Options};
use servers::Poll;
use tavern::Tavern;
use tavern::messages::Login;

use super::players::refused;
use super::world::{SERVICE_MANAGER, World, ready};

fn through(world: &World, gateway: usize, account: &str) -> Options {
    Options { addrs: vec![world.gateway(gateway).to_owned()], reconnect: None, ..world.options(account) }
}

/// Asks for a handler of the game until one answers.
async fn served(client: &Client) {
    let login = async || {
        client
            .request(Tavern::LOGIN, Login::default())
            .await
            .inspect_err(|error| assert!(refused(error), "{error}"))
    };
    Poll::every_ms(5).until("a provider responds", login).await;
}

/// Existing linkds route to a new provider and existing providers connect to a new linkd, though no
/// configuration names them.
///
/// Holds: H-13.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn new_nodes_are_discovered_by_subscribers() {
    let world = World::new();
    let mut nodes = Vec::new();
    for node in [SERVICE_MANAGER, "linkd-1"] {
        let mut process = world.start(node);
        process.wait_for(&ready(node));
        nodes.push(process);
    }
    let ann = Client::connect(through(&world, 0, "ann")).await.unwrap();
    assert!(refused(&ann.request(Tavern::LOGIN, Login::default()).await.unwrap_err()));

    nodes.push(world.start("game-1"));
    served(&ann).await;
    assert!(world.epochs().contains_key("game-1"));

    nodes.push(world.start("linkd-2"));
    let connect = async || Client::connect(through(&world, 1, "bob")).await;
    served(&Poll::every_ms(5).until("the port is open", connect).await).await;
    assert!(world.epochs().contains_key("linkd-2"));
}
