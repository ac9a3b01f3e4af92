//! The agent port and the mesh port: roles, lazy dialling and the advertised address.

use base::{Epoch, NodeId};
use net::hello::{self, LocalIdentity, Role};
use net::tls::{Material, NODE_NAME, NodeTls};
use net::{Network, Security, Tcp};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, IsCa, KeyPair, SanType};
use serde_json::json;

use crate::cluster::harness::{Plane, call, connect, port, settings, start_agent, until};

fn issuer() -> impl Fn(Role, &str) -> Security {
    let mut params = CertificateParams::default();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let ca =
        CertifiedIssuer::self_signed(params, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap())
            .unwrap();
    move |role, node| {
        let (mut params, key) = (
            CertificateParams::new([NODE_NAME.to_owned()]).unwrap(),
            KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
        );
        let uri = format!("linkstead://dev/{}/{node}", role.as_str());
        params.subject_alt_names.push(SanType::URI(uri.try_into().unwrap()));
        let certificate = params.signed_by(&key, &ca).unwrap().pem();
        let material =
            Material::node(ca.pem().as_bytes(), certificate.as_bytes(), key.serialize_pem().as_bytes());
        Security::Tls(NodeTls::new(&material.unwrap()).unwrap())
    }
}

/// Holds: H-19, H-20.
#[tokio::test]
async fn each_port_accepts_one_role_of_one_ca() {
    let (plane, issue, foreign) = (Plane::new(), issuer(), issuer());
    let a = plane.start_with(None, issue(Role::Control, "a")).await;
    let b = plane.start_with(None, issue(Role::Control, "b")).await;
    let security = issue(Role::Provider, "game-1");
    let (agent, _game) = start_agent(agent::Settings { security, ..settings("game-1", port(&a)) });
    agent.registered().await;
    assert_eq!(b.invoke(call(&b, "grant", json!(1)).await).await.unwrap().owner, "a");

    let (mesh, agents) = (a.mesh_addr().unwrap().to_string(), a.agent_addr().to_string());
    let cases = [
        (&mesh, issue(Role::Control, "x"), Role::Control, true),
        (&mesh, issue(Role::Provider, "x"), Role::Provider, false),
        (&mesh, issue(Role::Provider, "x"), Role::Control, false),
        (&mesh, foreign(Role::Control, "x"), Role::Control, false),
        (&agents, issue(Role::Provider, "x"), Role::Provider, true),
        (&agents, issue(Role::Control, "x"), Role::Control, false),
        (&agents, issue(Role::Linkd, "x"), Role::Provider, false),
        (&agents, Security::Insecure, Role::Provider, false),
    ];
    for (case, (address, security, role, accepted)) in cases.into_iter().enumerate() {
        let node = NodeId::new("x").unwrap();
        let identity = LocalIdentity { cluster: "dev".to_owned(), node, role, epoch: Epoch(1), worker: 0 };
        let dialled = hello::dial(&Network::tcp(), &security, address, &identity, Role::Control).await;
        assert_eq!(dialled.is_ok(), accepted, "case {case}");
    }
    assert_eq!(a.warnings(), [""; 0]);
}

/// `a` advertises a port of the test, so each connection to it is seen.
///
/// Holds: H-17, H-18.
#[tokio::test]
async fn wrong_address_warns_and_is_dialled_only_for_a_call() {
    let mut plane = Plane::new();
    let b = plane.start("b").await;
    let elsewhere = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    plane.config.cluster.advertise = elsewhere.local_addr().unwrap().to_string();
    // The address is checked again once per heartbeat.
    plane.config.cluster.heartbeat = node::config::Time::secs(60);
    plane.config.cluster.lease = node::config::Time::secs(180);
    let a = plane.start("a").await;
    drop(elsewhere.accept().await.unwrap());
    let (_agent, _game) = connect("game-1", port(&a)).await;
    until("the warning", async || {
        b.topology().await.unwrap().instances[0].warnings.concat().contains("control.cluster.advertise")
    })
    .await;
    let grant = call(&b, "grant", json!(1)).await;
    assert!(futures_util::FutureExt::now_or_never(elsewhere.accept()).is_none(), "dialled without a call");
    let (error, ()) = tokio::join!(b.invoke(grant), async { drop(elsewhere.accept().await.unwrap()) });
    assert!(error.unwrap_err().message.starts_with("failed to reach provider game-1 through a"));
}

/// Holds: H-50.
#[tokio::test]
async fn single_instance_opens_no_mesh_port() {
    let mut plane = Plane::new();
    plane.config.cluster.enabled = false;
    let a = plane.start("a").await;
    let (_agent, _game) = connect("game-1", port(&a)).await;
    a.invoke(call(&a, "grant", json!(1)).await).await.unwrap();
    assert_eq!(a.mesh_addr(), None);
}
