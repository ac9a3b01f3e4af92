//! A mesh whose owner lists its peers, as a control instance does.

use base::Epoch;
use mesh::{Mesh, State};
use wire::code;

use crate::net::Net;
use crate::nodes::{SECOND, at, here, id, online, room, start, state, until};

fn assign(mesh: &Mesh, peers: &[(&str, u64, u16)]) {
    mesh.set_peers(peers.iter().map(|(name, epoch, port)| (id(name), Epoch(*epoch), at(*port).to_string())));
}

#[tokio::test(start_paused = true)]
async fn assigned_peer_is_called_until_it_is_removed() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[]).await;
        let b = start(&net, "b", 1, 2, &[]).await;
        let _room = b.services().register("room", room("b")).unwrap();
        let call = async || a.call::<_, String>("b:room", "echo", "x", SECOND).await;
        assert_eq!(call().await.unwrap_err().code(), code::NODE_NOT_FOUND.number);

        assign(&a, &[("b", 1, 2)]);
        until(&a, |a| a.query("room") == [id("b")]).await;
        assert_eq!(call().await, Ok("b: x".to_owned()));

        assign(&a, &[]);
        b.stop().await;
        until(&a, |a| state(a, "b") == Some(State::Removed)).await;
        assert_eq!(call().await.unwrap_err().code(), code::NODE_REMOVED.number);
    })
    .await;
}

#[tokio::test(start_paused = true)]
async fn restarted_peer_is_found_at_its_new_address() {
    here(async {
        let net = Net::default();
        let a = start(&net, "a", 1, 1, &[]).await;
        let _old = start(&net, "b", 1, 2, &[]).await;
        assign(&a, &[("b", 1, 2)]);
        online(&a, "b").await;

        net.partition(at(2));
        let new = start(&net, "b", 2, 3, &[]).await;
        let _room = new.services().register("room", room("new")).unwrap();
        assign(&a, &[("b", 2, 3)]);
        until(&a, |a| a.query("room") == [id("b")]).await;
        assert_eq!(a.call("b:room", "echo", "x", SECOND).await, Ok("new: x".to_owned()));
    })
    .await;
}
