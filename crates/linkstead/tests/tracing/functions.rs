//! The trace of a control call that one instance forwards to another.

use std::net::SocketAddr;

use control::cluster::Env;
use control::{Config, Instance, Store};
use linkstead::embedding::{Security, Tcp};
use linkstead::identifiers::NodeId;
use linkstead::serde_json::{Value, json};
use linkstead::testing;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use super::collector::{attribute, expect};
use super::{builder, noted};

async fn instance(name: &str, store: &Store) -> testing::Result<Instance> {
    let (mut config, any) = (Config::default(), SocketAddr::from(([127, 0, 0, 1], 0)));
    (config.http.listen, config.agents, config.cluster.listen) = (any, any, any);
    (config.cluster.enabled, config.cluster.advertise) = (true, any.to_string());
    let env =
        Env { cluster: "linkstead".to_owned(), node: NodeId::new(name).ok(), security: Security::Insecure };
    Ok(Box::pin(Instance::start_on(&config, env, store.clone())).await?)
}

/// Returns the head and the body of a successful response.
async fn post(to: &Instance, path: &str, headers: &str, body: Value) -> testing::Result<(String, Value)> {
    let (addr, body, mut response) = (to.http_addr().to_string(), body.to_string(), String::new());
    let mut stream = Tcp::dial(&addr).await?;
    let request = format!(
        "POST /api/v1{path} HTTP/1.1\r\nhost: {addr}\r\nconnection: close\r\ncontent-type: application/json\r\n\
         content-length: {}\r\n{headers}\r\n{body}",
        body.len()
    );
    stream.write_all(request.as_bytes()).await?;
    stream.read_to_string(&mut response).await?;
    assert!(response.starts_with("HTTP/1.1 200"), "{response}");
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    Ok((head.to_owned(), body.parse()?))
}

/// Creates the first operator, and returns the headers of its session.
async fn log_in(instance: &Instance) -> testing::Result<String> {
    let link = instance.setup_link().unwrap();
    let token = link.split_once("#setup=").unwrap().1.split('&').next();
    let setup = json!({ "token": token, "name": "mia", "password": "correct horse battery" });
    let (head, session) = post(instance, "/setup", "", setup).await?;
    let cookie = head.split_once("set-cookie: ").unwrap().1.split(';').next().unwrap();
    Ok(format!("cookie: {cookie}\r\nx-csrf-token: {}\r\n", session["csrf"].as_str().unwrap()))
}

/// The second call joins a trace that another system has started.
#[tokio::test]
async fn one_trace_covers_the_hop_and_the_function() -> testing::Result {
    let store = Store::memory()?;
    let (owner, entry) = (instance("owner", &store).await?, instance("entry", &store).await?);
    let cluster = builder().set("provider.control.address", owner.agent_addr()).start().await?;
    cluster.provider(0)?.control_registered().await;
    let (session, foreign) = (log_in(&entry).await?, "4bf92f3577b34da6a3ce929d0e0e4736");
    let joined = format!("{session}traceparent: 00-{foreign}-00f067aa0ba902b7-01\r\n");
    for (headers, root) in [(&session, "control call"), (&joined, "? > control call")] {
        post(&entry, "/scopes/relay/linkstead/functions/tally.reset/invoke", headers, json!({})).await?;
        let forward = format!("{root} > control forward");
        let delivery = format!("{forward} > control delivery");
        let function = format!("{delivery} > tally.reset");
        let paths = [root, &forward, &delivery, &function, &format!("{function} > flush")];
        let [spans @ .., _] = expect(&noted("function", "trace_id"), paths).await?;
        assert_eq!(attribute(&spans[0], "linkstead.operator"), "mia");
        assert_eq!(
            spans.map(|span| attribute(&span, "linkstead.node")),
            ["entry", "entry", "owner", "game-1"]
        );
    }
    assert_eq!(noted("function", "trace_id"), foreign);
    Ok(())
}
