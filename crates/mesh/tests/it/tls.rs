//! Mutual TLS in the mesh, with untrusted peers on either side of a connection.

use mesh::{Env, Mesh};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use net::Peer;
use net::hello::{self, HelloError, LocalIdentity, Role};
use net::tls::Security;
use node::Placement;
use servers::Poll;

use crate::certs::Authority;
use crate::net::Net;
use crate::nodes::{SECOND, at, config, env, here, id, online, room, shown, until};

/// Starts a mesh with a certificate.
async fn proven(net: &Net, security: Security, name: &str, port: u16, peers: &[u16]) -> Mesh {
    let env = Env { security, ..env(name, 1) };
    Mesh::start(net.network(), Placement::Here, &config(port, peers), env, ()).await.unwrap()
}

fn ours(role: Role, name: &str) -> LocalIdentity {
    LocalIdentity { cluster: "dev".into(), node: id(name), role, epoch: base::Epoch(9), worker: 0 }
}

/// Returns `linkstead_mesh_refused_total` for a cause.
fn refused(metrics: &PrometheusHandle, cause: &str) -> u64 {
    let head = format!("linkstead_mesh_refused_total{{cause=\"{cause}\"}} ");
    let text = metrics.render();
    let line = text.lines().find_map(|line| line.strip_prefix(&head));
    line.map_or(0, |count| count.parse().unwrap())
}

/// Dials a mesh with a certificate and a hello, and returns the outcome's label.
async fn try_connect(net: &Net, port: u16, security: &Security, ours: &LocalIdentity) -> String {
    let dialled = async {
        let addr = at(port).to_string();
        let stream = net.network().connect(&addr).await?;
        let (mut stream, proof) = security.dial(stream, &addr, 5 * SECOND).await.map_err(HelloError::Tls)?;
        hello::offer(&mut stream, &proof, ours, &[Role::Provider]).await
    };
    outcome(dialled.await)
}

fn outcome(met: Result<Peer, HelloError>) -> String {
    match met {
        Ok(_) => "admitted".to_owned(),
        Err(HelloError::RefusedByPeer(refusal)) => wire::Code::find(refusal.code).unwrap().name.to_owned(),
        Err(error) => error.label().to_owned(),
    }
}

/// Nodes of one CA call each other. Untrusted peers are rejected with the matching code and counted under it,
/// without affecting the others.
///
/// Holds: C-10, C-40, BI-050, BI-051.
#[tokio::test(start_paused = true)]
async fn peer_with_a_false_identity_is_rejected() {
    let recorder = PrometheusBuilder::new().build_recorder();
    let metrics = recorder.handle();
    let _measured = metrics::set_default_local_recorder(&recorder);
    here(async {
        let (net, authority, stranger) = (Net::default(), Authority::new(), Authority::new());
        let a = proven(&net, authority.security(Role::Provider, "a"), "a", 1, &[2]).await;
        let b = proven(&net, authority.security(Role::Provider, "b"), "b", 2, &[1]).await;
        let (_a, _b) = (
            a.services().register("room", room("a")).unwrap(),
            b.services().register("room", room("b")).unwrap(),
        );
        until(&a, |a| a.query("room").len() == 2).await;
        until(&b, |b| b.query("room").len() == 2).await;
        let both_call = async || {
            assert_eq!(a.call("b:room", "echo", "x", SECOND).await, Ok("b: x".to_owned()));
            assert_eq!(b.call("a:room", "echo", "x", SECOND).await, Ok("a: x".to_owned()));
        };
        both_call().await;
        let before = (a.nodes(), a.json()["callers"].clone());
        let cases = [
            // A certificate of another CA.
            (
                stranger.trusting(&authority, "dev", Role::Provider, "c"),
                ours(Role::Provider, "c"),
                "unknown_authority",
            ),
            // The right CA and the wrong role, which the hello admits or hides.
            (authority.security(Role::Linkd, "c"), ours(Role::Linkd, "c"), "ROLE_VIOLATION"),
            (authority.security(Role::Arbiter, "c"), ours(Role::Provider, "c"), "ROLE_VIOLATION"),
            // A hello that claims another node, existing or not.
            (authority.security(Role::Provider, "c"), ours(Role::Provider, "b"), "IDENTITY_MISMATCH"),
            (authority.security(Role::Provider, "c"), ours(Role::Provider, "d"), "IDENTITY_MISMATCH"),
            (
                authority.trusting(&authority, "live", Role::Provider, "c"),
                ours(Role::Provider, "c"),
                "IDENTITY_MISMATCH",
            ),
        ];
        for (security, says, cause) in &cases {
            let counted = refused(&metrics, cause);
            assert_eq!(try_connect(&net, 1, security, says).await, *cause, "{says:?}");
            assert_eq!(refused(&metrics, cause), counted + 1, "{cause} is counted once");
            assert_eq!((a.nodes(), a.json()["callers"].clone()), before, "{says:?} has changed something");
            both_call().await;
        }
        // A valid peer is accepted on the same port.
        let game = authority.security(Role::Provider, "c");
        assert_eq!(try_connect(&net, 1, &game, &ours(Role::Provider, "c")).await, "admitted");
        assert_eq!(shown(&a, "b")["reconnects"], "0");
    })
    .await;
}

/// The accepting side must authenticate too.
///
/// Holds: C-05, C-10, BI-051.
#[tokio::test(start_paused = true)]
async fn impostor_at_a_dialled_address_is_rejected() {
    let recorder = PrometheusBuilder::new().build_recorder();
    let metrics = recorder.handle();
    let _measured = metrics::set_default_local_recorder(&recorder);
    here(async {
        let (net, authority, stranger) = (Net::default(), Authority::new(), Authority::new());
        let cases = [
            (stranger.security(Role::Provider, "b"), ours(Role::Provider, "b"), "unknown_authority"),
            (authority.security(Role::Linkd, "b"), ours(Role::Linkd, "b"), "ROLE_VIOLATION"),
            (authority.security(Role::Linkd, "b"), ours(Role::Provider, "b"), "ROLE_VIOLATION"),
            (authority.security(Role::Provider, "c"), ours(Role::Provider, "b"), "IDENTITY_MISMATCH"),
        ];
        let listener = net.network().bind(at(2)).await.unwrap();
        let a = proven(&net, authority.security(Role::Provider, "a"), "a", 1, &[2]).await;
        for (security, says, cause) in &cases {
            let counted = refused(&metrics, cause);
            let (stream, from) = listener.accept().await.unwrap();
            // The impostor accepts any peer; the dialling side must reject it.
            if let Ok((mut stream, _)) = security.accept(stream, from, 5 * SECOND).await {
                let met = hello::accept(&mut stream, &hello::Proof::Simulated, says, &[Role::Provider]).await;
                assert_eq!(outcome(met), "admitted", "{says:?}");
            }
            until_refused(&metrics, cause, counted + 1).await;
            assert_eq!((a.nodes(), &a.json()["callers"]), (vec![], &0.into()), "{says:?} was adopted");
            assert_eq!(a.json()["never_reached"], serde_json::json!(["127.0.0.1:2"]));
        }
        drop(listener);
        let _b = proven(&net, authority.security(Role::Provider, "b"), "b", 2, &[]).await;
        online(&a, "b").await;
    })
    .await;
}

/// Waits until a rejection is counted, which is its only visible effect.
async fn until_refused(metrics: &PrometheusHandle, cause: &str, count: u64) {
    let check = async || if refused(metrics, cause) >= count { Ok(()) } else { Err(metrics.render()) };
    Poll::every_ms(10).within(5 * SECOND).until(&format!("{cause} is counted"), check).await;
}
