//! Traces, from a test cluster to a receiver that decodes OTLP. It is a separate executable because the exporter
//! is global.

#![cfg(test)]

mod collector;
mod functions;
mod logins_and_timers;

use std::collections::BTreeMap;

use collector::{attribute, error, expect};
use linkstead::crates::node::trace::Scope;
use linkstead::identifiers::ServerId;
use linkstead::testing::{self, Cluster, ClusterBuilder};
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Error, Result, Tx, module};
use parking_lot::Mutex;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "tally", id = 1, key = String, durability = "sync")]
struct Tally {
    #[prost(uint32, tag = "1")]
    count: u32,
}

/// The fields that a log line would carry, by the label of the code that noted them.
static LOGGED: Mutex<BTreeMap<String, BTreeMap<&str, String>>> = Mutex::new(BTreeMap::new());

fn note(label: String) {
    LOGGED.lock().insert(label, Scope::current().log_fields().collect());
}

fn noted(label: &str, field: &str) -> String {
    LOGGED.lock()[label][field].clone()
}

struct Relay {
    calls: RelayCalls,
    tallies: Table<String, Tally>,
}

#[module(id = 1)]
impl Relay {
    #[handler]
    async fn relay(&self, cx: &Cx, server: u32) -> Result<()> {
        note(format!("{} before", cx.account()));
        self.calls.count(cx, ServerId(server)).await?;
        note(format!("{} after", cx.account()));
        Ok(())
    }

    #[redirect_to_server(idempotent)]
    async fn count(&self, tx: &mut Tx, _server: ServerId) -> Result<()> {
        let account = tx.account().to_string();
        note(format!("{account} callee"));
        self.tallies.get_or_default(tx, &account)?.count += 1;
        if account == "refused" { Err(Error::code(3, "not today")) } else { Ok(()) }
    }

    #[handler]
    async fn poll(&self, _cx: &Cx, _: ()) -> Result<()> {
        note("poll".to_owned());
        Err(linkstead::arena::Refusal::Queued.into())
    }

    #[gm_function(id = "tally.reset", risk = "write")]
    async fn reset(&self, tx: &mut Tx) -> Result<()> {
        note("function".to_owned());
        Ok(self.tallies.put(tx, &"all".to_owned(), Tally::default())?)
    }
}

fn provider() -> Builder {
    linkstead::provider("relay")
        .module(|setup| Ok(Relay { calls: setup.redirect::<Relay>(), tallies: setup.table()? }))
}

fn builder() -> ClusterBuilder {
    traced(provider)
}

fn traced(game: fn() -> Builder) -> ClusterBuilder {
    Cluster::builder(game)
        .set("node.tracing.endpoint", &*collector::ENDPOINT)
        .set("node.tracing.sample_ratio", 1)
}

const HANDLER: &str = "linkd request > Relay.relay";
const CALLEE: &str = "linkd request > Relay.relay > redirect > Relay.count";

/// One of the two calls is local to the player's provider, and the other crosses the mesh.
#[tokio::test]
async fn one_trace_covers_linkd_to_flush() -> testing::Result {
    let cluster = builder().providers(2).start().await?;
    let (ann, mut traces) = (cluster.player("ann").await?, Vec::new());
    for server in [1, 2] {
        ann.request(Relay::RELAY, server).await?;
        let trace = noted("ann before", "trace_id");
        let (acquire, flush) = (format!("{CALLEE} > acquire"), format!("{CALLEE} > flush"));
        let spans = expect(&trace, ["linkd request", HANDLER, CALLEE, &acquire, &flush]).await?;
        assert!(spans.iter().all(|span| error(span).is_empty()), "{spans:?}");
        let [root, handler, callee, acquire, flush] = &spans;
        assert_eq!(attribute(root, "linkstead.provider"), attribute(handler, "linkstead.node"));
        assert_eq!(attribute(callee, "linkstead.node"), format!("game-{server}"));
        assert_eq!(attribute(acquire, "linkstead.tables"), "tally");
        assert!(root.end_time_unix_nano > flush.start_time_unix_nano);
        for label in ["ann before", "ann callee", "ann after"] {
            assert_eq!(noted(label, "trace_id"), trace);
            assert_eq!(noted(label, "session"), attribute(handler, "linkstead.session"));
        }
        traces.push(trace);
    }
    assert_ne!(traces[0], traces[1]);
    Ok(())
}

#[tokio::test]
async fn refusal_marks_each_span_that_returns_it() -> testing::Result {
    let cluster = builder().start().await?;
    assert!(cluster.player("refused").await?.request(Relay::RELAY, 1).await.is_err());
    let paths = ["linkd request", HANDLER, &format!("{HANDLER} > redirect"), CALLEE];
    let [root, spans @ ..] = expect(&noted("refused before", "trace_id"), paths).await?;
    assert_eq!(attribute(&root, "linkstead.result"), ((1_i64 << 32) | 3).to_string());
    assert!(spans.iter().all(|span| error(span).contains("not today")), "{spans:?}");
    Ok(())
}

/// It also prints the process's attributes, for the next test.
#[tokio::test]
async fn poll_of_a_queued_player_is_no_error() -> testing::Result {
    let cluster = builder().start().await?;
    assert!(cluster.player("ann").await?.request(Relay::POLL, ()).await.is_err());
    let spans = expect(&noted("poll", "trace_id"), ["linkd request", "linkd request > Relay.poll"]).await?;
    assert!(spans.iter().all(|span| error(span).is_empty()), "{spans:?}");

    let keys = ["service.name", "service.version", "team"];
    println!(
        "{:?}",
        keys.map(|key| collector::text_of(&collector::RESOURCE.lock(), key).unwrap_or_default())
    );
    Ok(())
}

#[test]
fn environment_names_and_describes_the_service() {
    let output = std::process::Command::new(std::env::current_exe().unwrap())
        .args(["poll_of_a_queued_player", "--nocapture"])
        .env("OTEL_SERVICE_NAME", "shop")
        .env("OTEL_RESOURCE_ATTRIBUTES", "service.name=other, service.version=7,team=live%2Cops")
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains(r#"["shop", "7", "live,ops"]"#), "{output:?}");
}

/// The exporter reads the variable once, so each value needs a process. It sends uncompressed instead of `zstd`.
#[test]
fn spans_arrive_with_any_compression_setting() {
    for name in ["gzip", "zstd", "none"] {
        let mut test = std::process::Command::new(std::env::current_exe().unwrap());
        let output = test.arg("refusal_marks_each_span").env(collector::COMPRESSION, name).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{name}: {output:?}");
    }
}

#[tokio::test]
async fn bad_settings_name_their_key() {
    for (key, value) in [("endpoint", "localhost:4318"), ("sample_ratio", "2"), ("ca", "ca.pem")] {
        let key = format!("node.tracing.{key}");
        let error = builder().set(&key, value).start().await.err().unwrap().to_string();
        assert!(error.contains(&format!("{key}: ")), "{error}");
    }
}
