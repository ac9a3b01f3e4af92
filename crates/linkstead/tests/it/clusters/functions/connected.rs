//! A provider that is connected to a control instance.

use std::sync::Arc;

use control::cluster::{Env, Invocation, TaskState};
use linkstead::embedding::Security;
use linkstead::gm::Caller;
use linkstead::serde_json::{Value, json};
use linkstead::testing::{self, Cluster, eventually};

use super::{Mint, provider};

struct Game {
    cluster: Cluster,
    control: control::cluster::Cluster,
    scope: agent::protocol::Scope,
}

async fn start_control() -> testing::Result<control::cluster::Cluster> {
    let mut config = control::Config::default();
    (config.agents, config.data_dir) = (([127, 0, 0, 1], 0).into(), "".into());
    let env = Env { cluster: "linkstead".to_owned(), node: None, security: Security::Insecure };
    Ok(control::cluster::Cluster::start(&config, env, config.open_store().await?, Arc::new(drop)).await?)
}

impl Game {
    async fn start() -> testing::Result<Self> {
        let control = start_control().await?;
        let builder = Cluster::builder(provider).set("provider.control.address", control.agent_addr());
        let cluster = builder
            .set("provider.control.env", "test")
            .set("provider.control.heartbeat", "1s")
            .start()
            .await?;
        tokio::time::timeout(testing::PATIENCE, cluster.provider(0)?.control_registered()).await?;
        Ok(Self { cluster, control, scope: agent::protocol::Scope::new("mint", "test").unwrap() })
    }

    async fn invocation(&self, id: &str, arguments: Value) -> testing::Result<Invocation> {
        let (scope, function) = (self.scope.clone(), self.control.function(&self.scope, id).await?);
        Ok(Invocation {
            scope,
            function,
            arguments,
            caller: Caller::new("mia"),
            agent: None,
            idempotency_key: None,
        })
    }
}

#[tokio::test]
async fn provider_serves_calls_and_reports_its_load() -> testing::Result {
    let game = Game::start().await?;
    let status = game.cluster.provider(0)?.status();
    assert_eq!(status["control"]["owner"], game.control.instance());
    assert!(status["tables"].to_string().contains("_bans"));
    let grant = game.invocation("coins.grant", json!({ "account": "ann", "coins": 5 })).await?;
    assert_eq!(game.control.invoke(grant).await?.result, json!({ "total": 5, "by": "mia" }));
    let ann = game.cluster.player("ann").await?;
    let is_reported = async || {
        ann.request(Mint::WORK, ()).await?;
        let sample = game.control.topology().await?.agents.pop().and_then(|agent| agent.sample);
        Ok(sample
            .is_some_and(|it| it.players == 1 && it.requests > 0 && (1..=it.p99_us).contains(&it.p50_us)))
    };
    eventually("a sample shows the player", is_reported).await
}

/// The task waits for its cancellation, and has retries left.
#[tokio::test]
async fn graceful_stop_interrupts_a_task_for_the_next_start() -> testing::Result {
    let mut game = Game::start().await?;
    let id = game.control.start_task(game.invocation("coins.count", json!({})).await?).await?.id;
    let task = async || game.control.task(&game.scope, &id).await;
    eventually("the task reports progress", async || Ok(task().await?.done == 1)).await?;
    game.cluster.restart_provider(0).await?;
    let is_retried = async || Ok(task().await.map(|it| it.attempt > 1 && it.state == TaskState::Running)?);
    eventually("the task runs again", is_retried).await?;
    game.control.cancel_task(&game.scope, &id, Caller::new("mia")).await?;
    eventually("the task is cancelled", async || Ok(task().await?.state == TaskState::Cancelled)).await
}

#[tokio::test]
async fn control_plane_of_a_file_is_ignored_in_tests() -> testing::Result {
    let control = start_control().await?;
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("linkstead.toml");
    std::fs::write(&file, format!("[provider.control]\naddress = '{}'", control.agent_addr()))?;

    let cluster = Cluster::builder(provider).config(file).start().await?;
    tokio::time::timeout(testing::PATIENCE, cluster.provider(0)?.control_registered()).await?;
    assert_eq!(cluster.provider(0)?.status()["control"], Value::Null);
    Ok(())
}
