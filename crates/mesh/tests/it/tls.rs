//! Meshes that prove to each other who they are, and strangers at either end of a connection.

use mesh::{Env, Mesh};
use metrics_exporter_prometheus::{PrometheusBuilder, PrometheusHandle};
use net::hello::{self, HelloError, Ours, Role};
use net::tls::Security;
use net::{NetIo, Peer};
use node::Home;

use crate::certs::Authority;
use crate::net::Net;
use crate::nodes::{SECOND, at, config, env, here, id, online, room, shown, until};

/// A mesh that proves who it is.
async fn proven(net: &Net, security: Security, name: &str, port: u16, peers: &[u16]) -> Mesh {
    let env = Env { security, ..env(name, 1) };
    Mesh::start(net.clone(), Home::Here, &config(port, peers), env, ()).await.unwrap()
}

fn ours(role: Role, name: &str) -> Ours {
    Ours { cluster: "dev".into(), node: id(name), role, epoch: base::Epoch(9), worker: 0 }
}

/// What `linkstead_mesh_refused_total` counts for a cause.
fn refused(metrics: &PrometheusHandle, cause: &str) -> u64 {
    let head = format!("linkstead_mesh_refused_total{{cause=\"{cause}\"}} ");
    let text = metrics.render();
    let line = text.lines().find_map(|line| line.strip_prefix(&head));
    line.map_or(0, |count| count.parse().unwrap())
}

/// Dials a mesh with a certificate and a hello; the cause that comes of it.
async fn knock(net: &Net, port: u16, security: &Security, ours: &Ours) -> String {
    let dialled = async {
        let addr = at(port).to_string();
        let stream = net.connect(&addr).await?;
        let (mut stream, proof) = security.dial(stream, &addr, 5 * SECOND).await.map_err(HelloError::Tls)?;
        hello::offer(&mut stream, &proof, ours, &[Role::Provider]).await
    };
    told(dialled.await)
}

fn told(met: Result<Peer, HelloError>) -> String {
    match met {
        Ok(_) => "admitted".to_owned(),
        Err(HelloError::RefusedByPeer(refusal)) => wire::Code::find(refusal.code).unwrap().name.to_owned(),
        Err(error) => error.label().to_owned(),
    }
}

/// Calls go both ways between nodes whose certificates are of one authority; strangers are refused with the code of what is
/// wrong with them, are counted under it, and nobody notices.
///
/// Holds: C-10, C-40, D91, D92, BI-050, BI-051.
#[tokio::test(start_paused = true)]
async fn who_is_not_what_he_says_is_let_into_no_mesh() {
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
            // Of another authority, whatever it says.
            (
                stranger.believing(&authority, "dev", Role::Provider, "c"),
                ours(Role::Provider, "c"),
                "unknown_authority",
            ),
            // Of ours and of another role, which its hello says or denies.
            (authority.security(Role::Linkd, "c"), ours(Role::Linkd, "c"), "ROLE_VIOLATION"),
            (authority.security(Role::Arbiter, "c"), ours(Role::Provider, "c"), "ROLE_VIOLATION"),
            // Another node than its hello says: one that is there, and one that is not.
            (authority.security(Role::Provider, "c"), ours(Role::Provider, "b"), "IDENTITY_MISMATCH"),
            (authority.security(Role::Provider, "c"), ours(Role::Provider, "d"), "IDENTITY_MISMATCH"),
            (
                authority.believing(&authority, "live", Role::Provider, "c"),
                ours(Role::Provider, "c"),
                "IDENTITY_MISMATCH",
            ),
        ];
        for (security, says, cause) in &cases {
            let counted = refused(&metrics, cause);
            assert_eq!(knock(&net, 1, security, says).await, *cause, "{says:?}");
            assert_eq!(refused(&metrics, cause), counted + 1, "{cause} is counted once");
            assert_eq!((a.nodes(), a.json()["callers"].clone()), before, "{says:?} has changed something");
            both_call().await;
        }
        // One that belongs is let in by the same door.
        let game = authority.security(Role::Provider, "c");
        assert_eq!(knock(&net, 1, &game, &ours(Role::Provider, "c")).await, "admitted");
        assert_eq!(shown(&a, "b")["reconnects"], "0");
    })
    .await;
}

/// Who is dialled has to prove as much as who dials.
///
/// Holds: C-05, C-10, D91, D92, BI-051.
#[tokio::test(start_paused = true)]
async fn who_answers_in_another_ones_place_is_not_taken_for_it() {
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
        let listener = net.bind(at(2)).await.unwrap();
        let a = proven(&net, authority.security(Role::Provider, "a"), "a", 1, &[2]).await;
        for (security, says, cause) in &cases {
            let counted = refused(&metrics, cause);
            let (stream, from) = net.accept(&listener).await.unwrap();
            // A stranger takes whoever comes; what it is told is the other end's affair.
            if let Ok((mut stream, _)) = security.accept(stream, from, 5 * SECOND).await {
                let met = hello::accept(&mut stream, &hello::Proof::Simulated, says, &[Role::Provider]).await;
                assert_eq!(told(met), "admitted", "{says:?}");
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

/// Waits until a refusal is counted: nothing else tells of it.
async fn until_refused(metrics: &PrometheusHandle, cause: &str, count: u64) {
    let counted = async {
        while refused(metrics, cause) < count {
            // Sleep: the counter says nothing when it changes; the clock is not a real one.
            tokio::time::sleep(SECOND / 100).await;
        }
    };
    let within = tokio::time::timeout(5 * SECOND, counted).await;
    within.unwrap_or_else(|_| panic!("{cause} was not counted: {}", metrics.render()));
}
