//! Operators call the methods and the game-master functions that a provider offers them.

mod functions;

use std::sync::Arc;

use linkstead::embedding::{Env, Linkds, MeshConfig, Running};
use linkstead::named_services::{Failure, Registration, Service};
use node::ops::{self, Ops, Readiness};
use serde_json::json;

use crate::cluster::{ANY, Directory, join_with_ops, within};
use crate::process::output;

/// A provider with a room service, and its dependencies.
struct World {
    ops: String,
    running: Running,
    _room: Registration,
    _service_manager: Directory,
}

fn room() -> Service {
    Service::new()
        .method("close", |(): ()| async { Ok(()) })
        .operable("add", |(a, b): (u64, u64)| async move { Ok(a + b) })
        .operable("echo", |any: serde_json::Value| async move { Ok(any) })
        .operable("fail", |(code, text): (i32, String)| async move {
            match code {
                0 => Ok(()),
                code => Err(Failure::new(code, text)),
            }
        })
        .operable("wait", |(): ()| async {
            std::future::pending::<()>().await;
            Ok(())
        })
}

impl World {
    async fn start() -> Self {
        Box::pin(Self::of(tavern::provider())).await
    }

    async fn of(game: linkstead::Builder) -> Self {
        let service_manager = Directory::start();
        let listener = net::Tcp::listen(ANY).unwrap();
        let ops = listener.local_addr().unwrap().to_string();
        let (node, membership, cancel) =
            join_with_ops(service_manager.addr, "game-1", "provider", ops.clone());
        let env = Env::new("test", node, Linkds::Directory(membership.clone()));
        let mesh = MeshConfig { listen: Some(ANY), ..MeshConfig::default() };
        let config = linkstead::embedding::Config {
            mesh,
            overload: linkstead::embedding::Overload::for_shared_machine(),
            ..linkstead::embedding::Config::default()
        };
        let running = within(game.start(config, env, cancel.clone())).await.unwrap();
        let room = running.nodes().register("room", room()).unwrap();
        let shown =
            Ops { shutdown: running.shutdown().clone(), readiness: Readiness::new(&[]), metrics: None };
        let operator = linkstead::embedding::Operator { status: running.reader(), directory: membership };
        tokio::spawn(ops::serve(listener, shown, Arc::new(operator), cancel));
        Self { ops, running, _room: room, _service_manager: service_manager }
    }

    /// Runs `linkstead call`.
    async fn call(&self, args: &[&str]) -> (i32, String, String) {
        self.run(&["call"], args).await
    }

    async fn run(&self, command: &[&str], args: &[&str]) -> (i32, String, String) {
        let args: Vec<_> = [command, args, &["--ops", &self.ops]].concat();
        let args: Vec<String> = args.into_iter().map(str::to_owned).collect();
        let run = move || output(&args.iter().map(String::as_str).collect::<Vec<_>>());
        let (code, out, err) = within(tokio::task::spawn_blocking(run)).await.unwrap();
        (code, out.trim().to_owned(), err.trim().to_owned())
    }
}

/// A method that is not operable is reported as not found.
#[tokio::test(flavor = "multi_thread")]
async fn operators_call_what_is_operable_and_nothing_else() {
    let world = World::start().await;
    let (code, out, err) = world.call(&["game-1:room", "add", "[9007199254740993,1]"]).await;
    assert_eq!((code, out.as_str()), (0, "9007199254740994"), "{err}");
    let (code, out, err) = world.call(&["game-1:room", "echo", "{\"b\":[1.5],\"a\":\"\"}", "--json"]).await;
    assert_eq!((code, out.as_str()), (0, r#"{"result":{"a":"","b":[1.5]}}"#), "{err}");
    let (code, out, _) = world.call(&["game-1:room", "echo"]).await;
    assert_eq!((code, out.as_str()), (0, "null"), "no arguments are null");
    let (code, out, err) = world.call(&["game-1:room", "close"]).await;
    assert_eq!((code, out.as_str()), (1, ""));
    assert!(err.starts_with("METHOD_NOT_FOUND: ") && err.contains("\"close\""), "{err}");
    let (code, _, err) = world.call(&["game-1:hall", "add", "[1,2]"]).await;
    assert!(code == 1 && err.starts_with("SERVICE_NOT_FOUND: "), "{code}: {err}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_method_s_own_code_and_text_come_unchanged() {
    let world = World::start().await;
    let (code, out, err) = world.call(&["game-1:room", "fail", "[10001,\"whom?\"]"]).await;
    assert_eq!((code, out.as_str(), err.as_str()), (1, "", "code 10001: whom?"));
    let (code, out, _) = world.call(&["game-1:room", "fail", "[10001,\"whom?\"]", "--json"]).await;
    assert_eq!((code, serde_json::from_str(&out).ok()), (1, Some(json!({ "code": 10001, "text": "whom?" }))));
    let (code, _, err) = world.call(&["game-1:room", "wait", "--timeout-ms", "50"]).await;
    assert!(code == 1 && err.starts_with("TIMEOUT: "), "{code}: {err}");
    // As between nodes.
    let nodes = world.running.nodes();
    let failed = nodes.call::<_, ()>("room", "fail", &(10_001, "whom?"), crate::process::PATIENCE).await;
    assert!(matches!(failed, Err(linkstead::Error::Game { code: 10_001, text }) if text == "whom?"));
}

/// Holds: BI-080.
#[tokio::test(flavor = "multi_thread")]
async fn invalid_call_arguments_are_usage_errors() {
    let world = World::start().await;
    for (args, part) in [
        (["game-9:room", "add", "[1,2]"], "no provider is called game-9; there are game-1"),
        (["room", "add", "[1,2]"], "game-1:room"),
        (["game-1:room", "", "[1,2]"], "METHOD"),
        (["game-1:room", "add", "[1,"], "not JSON"),
        (["game-1:room", "echo", "1e400"], "not JSON"),
        (["game-1:room", "echo", "\"\\ud800\""], "not JSON"),
        (["game-1:room", "add", "[1,2]x"], "not JSON"),
    ] {
        let (code, out, err) = world.call(&args).await;
        assert!(code == 2 && out.is_empty() && err.contains(part), "{args:?}: {code}: {err}");
    }
    for (method, arguments) in [("add", "[1]"), ("add", "[-1,2]"), ("echo", r#"{"a":1,"a":2}"#)] {
        let (code, _, err) = world.call(&["game-1:room", method, arguments]).await;
        assert!(code == 1 && err.starts_with("DECODE_ERROR: "), "{method} {arguments}: {code}: {err}");
    }
}
