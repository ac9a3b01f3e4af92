//! `linkstead function` reaches the functions that the console has, without a control plane.

use std::time::Duration;

use linkstead::gm::GmCall;
use linkstead::prelude::*;
use node::admin::{Client, FunctionCall};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::World;
use crate::cluster::within;

#[derive(Clone, Default)]
struct Tools {
    has_started: CancellationToken,
    was_cancelled: CancellationToken,
}

#[derive(serde::Deserialize, schemars::JsonSchema)]
struct Wipe {
    #[schemars(range(max = 9))]
    shelf: u32,
}

#[module(id = 901)]
impl Tools {
    /// Empties a shelf.
    #[gm_function(id = "tools.wipe", risk = "danger")]
    async fn wipe(&self, _cx: &Cx, wipe: Wipe, call: &GmCall) -> Result<Value> {
        if wipe.shelf == 0 {
            return Err(Error::code(10_001, "no such shelf"));
        }
        let reason = &call.caller().reason;
        Ok(json!({ "shelf": wipe.shelf, "by": call.operator(), "reason": reason, "key": call.key() }))
    }

    /// Runs until it is cancelled.
    #[gm_function(id = "tools.wait", risk = "write", task)]
    async fn wait(&self, _cx: &Cx, call: &GmCall) -> Result<()> {
        self.has_started.cancel();
        call.cancelled().await;
        self.was_cancelled.cancel();
        Ok(())
    }

    /// Has the id of a built-in function.
    #[gm_function(id = "zone.list", risk = "read")]
    async fn zones(&self, _cx: &Cx) -> Result<String> {
        Ok("the game's".to_owned())
    }
}

impl World {
    async fn with_tools(tools: Tools) -> Self {
        Box::pin(Self::of(tavern::provider().module(move |_| Ok(tools)))).await
    }

    /// Runs `linkstead function call`.
    async fn call_function(&self, args: &[&str]) -> (i32, String, String) {
        self.run(&["function", "call"], args).await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn list_has_the_functions_of_the_console() {
    let world = World::with_tools(Tools::default()).await;
    let (code, out, err) = world.run(&["function", "list"], &["--json"]).await;
    assert_eq!(code, 0, "{err}");
    let listed: Vec<linkstead::gm::Function> = serde_json::from_str(&out).unwrap();
    let ids =
        |all: &[linkstead::gm::Function]| Vec::from_iter(all.iter().map(|function| function.id.clone()));
    let mut wanted = ids(&world.running.functions());
    // Only the ops port has these.
    wanted.extend(["about", "load", "scan", "scan_reverse"].map(|name| format!("rehearsal.{name}")));
    wanted.sort();
    assert_eq!(ids(&listed), wanted);

    let (_, out, _) = world.run(&["function", "list"], &[]).await;
    let line = out.lines().find(|line| line.starts_with("tools.wipe ")).unwrap();
    assert!(line.ends_with("  danger  Empties a shelf."), "{line}");
}

/// The function gets the operator, the reason and a key of its own for each call.
#[tokio::test(flavor = "multi_thread")]
async fn danger_function_runs_without_an_approval() {
    let world = World::with_tools(Tools::default()).await;
    let mut keys = Vec::new();
    for _ in 0..2 {
        let args = ["tools.wipe", r#"{"shelf":3}"#, "--reason", "mould", "--json"];
        let (code, out, err) = world.call_function(&args).await;
        assert_eq!(code, 0, "{err}");
        let mut result = serde_json::from_str::<Value>(&out).unwrap()["result"].take();
        keys.push(result["key"].take());
        assert_eq!(result, json!({ "shelf": 3, "by": "127.0.0.1", "reason": "mould", "key": null }));
    }
    assert_ne!(keys[0], keys[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn bad_calls_fail_with_their_cause() {
    let world = World::with_tools(Tools::default()).await;
    for (args, wanted, part) in [
        (["tools.wipe", r#"{"shelf":10}"#], 1, "`shelf`: it must be at most 9"),
        (["tools.wipe", r#"{"shelf":1,"all":true}"#], 1, "unknown field"),
        (["tools.wipe", "[1]"], 1, "expected a JSON object"),
        (["tools.wipe", "{"], 2, "not JSON"),
        (["tools.wipe", "--node=game-9"], 2, "no provider is called game-9"),
        (["tools.sweep", "{}"], 2, "no provider has a function"),
    ] {
        let (code, out, err) = world.call_function(&[args[0], args[1], "--reason=mould"]).await;
        assert!(code == wanted && out.is_empty() && err.contains(part), "{args:?}: {code}: {err}");
    }

    let (code, _, err) = world.call_function(&["tools.wipe", r#"{"shelf":1}"#]).await;
    assert!(code == 1 && err.contains("give --reason"), "{code}: {err}");

    let args = ["tools.wipe", r#"{"shelf":0}"#, "--reason=mould", "--json"];
    let (code, out, _) = world.call_function(&args).await;
    let failure = json!({ "code": 10_001, "text": "no such shelf" });
    assert_eq!((code, serde_json::from_str(&out).ok()), (1, Some(failure)));
}

#[tokio::test(flavor = "multi_thread")]
async fn task_is_cancelled_at_its_time_limit() {
    let tools = Tools::default();
    let world = World::with_tools(tools.clone()).await;
    let (code, _, err) = world.call_function(&["tools.wait", "--timeout", "50ms"]).await;
    assert!(code == 1 && err.contains("timed out"), "{code}: {err}");
    within(tools.was_cancelled.cancelled()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn task_that_a_stop_interrupts_is_a_failure() {
    let tools = Tools::default();
    let world = World::with_tools(tools.clone()).await;
    let stop = async {
        within(tools.has_started.cancelled()).await;
        world.running.shutdown().stop();
    };
    let ((code, out, err), ()) = tokio::join!(world.call_function(&["tools.wait"]), stop);
    assert!(code != 0 && out.is_empty(), "{code}: {out}{err}");
}

/// Commands such as `zone list` depend on the result of the built-in function.
#[tokio::test(flavor = "multi_thread")]
async fn commands_reach_a_replaced_builtin_function() {
    let world = World::with_tools(Tools::default()).await;
    assert_eq!(world.call_function(&["zone.list"]).await.1, r#""the game's""#);

    let mut client = Client::connect(&world.ops).await.unwrap();
    let call = FunctionCall::builtin("zone.list", &json!({}), Duration::from_secs(30));
    assert_eq!(client.call_function(call).await.unwrap(), Ok("[]".to_owned()));
}
