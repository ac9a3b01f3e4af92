//! Error codes, fields given by name, session data, interceptors and per-handler metrics.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};

use linkstead::requests::{Interceptor, Outcome, Protocol};
use linkstead::testing::simulated;
use linkstead::transactions::Table;
use linkstead::{Builder, Cx, Error, ErrorCode, Result, Tx, code, module};
use parking_lot::Mutex;

use crate::game::{Word, word};
use crate::linkd::{Gateway, pair, start, until};
use crate::transactions::Purse;

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
enum Refusal {
    /// The player has
    /// too little "gold".
    ///
    /// Not part of the text.
    NoGold = 3,
    PVPClosed = -4,
}

/// The fields are not declared in the order of their tags, and a required one is always encoded.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Order {
    #[prost(string, tag = "9")]
    pub r#type: String,
    #[prost(uint32, required, tag = "1")]
    pub always: u32,
    #[prost(uint64, optional, tag = "300")]
    pub request: Option<u64>,
    #[prost(fixed64, tag = "4")]
    pub fixed: u64,
    #[prost(sint64, tag = "5")]
    pub zigzag: i64,
}

type Log = Arc<Mutex<Vec<String>>>;

struct Nickname(String);

/// Holds its own context, and logs when it is dropped.
struct Cycle(Cx, Log);

impl Drop for Cycle {
    fn drop(&mut self) {
        self.1.lock().push(format!("dropped {}", self.0.account()));
    }
}

struct Shop {
    purses: Table<String, Purse>,
    log: Log,
}

#[module(id = 7, errors(Refusal))]
impl Shop {
    #[handler(once = "request", route_by = "type")]
    async fn order(&self, tx: &mut Tx, _order: Order) -> Result<Word> {
        let purse = self.purses.get_or_default(tx, &"till".to_owned())?;
        purse.coins += 1;
        Ok(Word { number: purse.coins as u64, ..word("") })
    }

    #[handler]
    async fn fail(&self, _cx: &Cx, how: Word) -> Result<()> {
        self.log.lock().push("handler".to_owned());
        match how.text.as_str() {
            "gold" => Err(Refusal::NoGold)?,
            "unlisted" => Err(Error::code(77, "not in the enum")),
            "io" => Err(std::io::Error::other("disk on fire"))?,
            "panic" => panic!("planned"),
            _ => Ok(()),
        }
    }

    #[handler]
    async fn rename(&self, tx: &mut Tx, name: Word) -> Result<()> {
        let before = tx.data::<Nickname>().map_or_else(String::new, |name| name.0.clone());
        tx.set_data(Nickname(before + &name.text));
        // The cache miss causes a retry.
        self.purses.get(tx, &name.text)?;
        if name.number == 1 { Err(Refusal::NoGold.into()) } else { Ok(()) }
    }

    #[handler]
    async fn whoami(&self, cx: &Cx, _request: Word) -> Result<Word> {
        let calls = cx.data_or_default::<AtomicU32>()?.fetch_add(1, Ordering::Relaxed) + 1;
        let text = cx.data::<Nickname>().map_or_else(String::new, |name| name.0.clone());
        Ok(Word { text, number: calls.into() })
    }

    #[handler]
    async fn hold(&self, cx: &Cx, _request: Word) -> Result<()> {
        cx.set_data(Cycle(cx.clone(), self.log.clone()))
    }

    #[on_broken]
    async fn gone(&self, cx: &Cx) {
        self.log.lock().push(format!("gone with data: {}", cx.data::<Cycle>().is_some()));
    }
}

fn shop() -> (Builder, Log) {
    let log = Log::default();
    let shown = log.clone();
    (linkstead::provider("shop").module(|setup| Ok(Shop { purses: setup.table()?, log })), shown)
}

#[test]
fn derived_codes_have_numbers_names_and_texts() {
    let gold = (7, 3, "NO_GOLD", "The player has too little \"gold\".");
    assert_eq!(shop().0.error_codes(), [gold, (7, -4, "PVP_CLOSED", "")]);
    assert_eq!((Refusal::from_code(-4), Refusal::from_code(4)), (Some(Refusal::PVPClosed), None));
    let error = Error::from(Refusal::NoGold);
    assert_eq!(error.to_string(), "code 3: NO_GOLD: The player has too little \"gold\".");
    assert!(error.is(Refusal::NoGold) && !error.is(Refusal::PVPClosed));
    assert_eq!(Error::detailed(&Refusal::PVPClosed, "until 9").to_string(), "code -4: PVP_CLOSED (until 9)");
}

#[simulated]
async fn refusal_names_only_a_listed_code() {
    let (_running, _gateway, mut linkd) = pair(shop().0, crate::config()).await;
    linkd.open(1, "alice", None);
    let named = &b"\xf3\x8f\xf0\x07NO_GOLD\0"[..];
    let cases = [
        ("gold", (7 << 32) | 3, named),
        ("unlisted", (7 << 32) | 77, &[0]),
        ("io", code::EXCEPTION.result(), &[0]),
    ];
    for (how, result, body) in cases {
        linkd.request(1, Shop::FAIL, 1, &word(how));
        let reply = linkd.sent().await;
        assert_eq!((reply.result(1), reply.body.as_slice()), (result, body), "{how}");
    }
}

#[test]
fn errors_of_the_api_convert_with_their_codes() {
    fn code<T, E: Into<Error>>(result: Result<T, E>) -> i64 {
        result.err().unwrap().into().result(7)
    }

    assert_eq!(code(linkstead::identifiers::Account::new("")), code::INVALID_VALUE.result());
    assert_eq!(code(<u32 as prost::Message>::decode(&b"\x08"[..])), code::DECODE_ERROR.result());
    assert_eq!(code(serde_json::from_str::<u32>("{")), code::EXCEPTION.result());
    assert_eq!(code(linkstead::scheduling::Calendar::new("never", "UTC")), code::EXCEPTION.result());
    assert_eq!(
        Error::from(linkstead::embedding::UnsavedCommits::Unwritten(1)).result(7),
        code::TIMEOUT.result()
    );
    let cursor = linkstead::transactions::DbError::Cursor { table: "items", index: "owner" };
    assert_eq!(Error::from(cursor).result(7), code::INVALID_VALUE.result());
}

/// The game's code 3 must not come back as the registry's code 3.
#[test]
fn errors_survive_the_trip_through_a_service() {
    let service = |error: Error| -> Result<(), linkstead::named_services::Failure> { Err(error)? };
    let errors = [
        Refusal::PVPClosed.into(),
        Error::code(code::DECODE_ERROR.number, "the game's own"),
        Error::code(10_001, "large"),
        Error::framework(&code::BUSY, "later"),
    ];
    for error in errors {
        assert_eq!(Error::from(service(error.clone()).unwrap_err()).to_string(), error.to_string());
    }
    assert!(Error::from(linkstead::named_services::Failure::from(Refusal::NoGold)).is(Refusal::NoGold));
    assert_eq!(
        linkstead::named_services::Failure::from(std::io::Error::other("x")).code,
        code::EXCEPTION.number
    );
}

#[simulated]
async fn named_fields_resolve_to_their_tags() {
    let (builder, gateway) = (shop().0, Gateway::new("linkd-1", 3).await);
    let tag = |rpc: base::TypeId| builder.once_tag(7, rpc.protocol().0);
    assert_eq!((tag(Shop::ORDER.type_id), tag(Shop::FAIL.type_id)), (Some(300), None));
    let _running = start(builder, crate::config(), vec![gateway.listed(1)]).await;
    let mut linkd = gateway.accept().await;
    let (_, bind, _) = linkd.introduce().await;
    let routes: Vec<_> = bind.modules[0].protocols.iter().map(|protocol| protocol.route_by).collect();
    assert_eq!(routes, [9, 0, 0, 0, 0]);
    linkd.open(1, "alice", None);
    for (request, orders) in [(5, 1), (5, 1), (6, 2)] {
        linkd.request(1, Shop::ORDER, 1, &Order { request: Some(request), ..Order::default() });
        assert_eq!(linkd.sent().await.message::<Word>().number, orders);
    }
}

struct FixedRoute;

#[module(id = 8)]
impl FixedRoute {
    #[handler(route_by = "fixed")]
    async fn order(&self, _cx: &Cx, _order: Order) -> Result<()> {
        Ok(())
    }
}

struct ZigzagId;

#[module(id = 9)]
impl ZigzagId {
    #[handler(once = "zigzag")]
    async fn order(&self, _tx: &mut Tx, _order: Order) -> Result<()> {
        Ok(())
    }
}

#[simulated]
async fn unusable_protobuf_type_fails_the_start() {
    let error = crate::lifecycle::failed(linkstead::provider("a").module(|_| Ok(FixedRoute))).await;
    assert!(
        error.contains("`route_by` of FixedRoute.order cannot use the field `fixed` of Order"),
        "{error}"
    );
    let error = crate::lifecycle::failed(linkstead::provider("a").module(|_| Ok(ZigzagId))).await;
    assert!(error.contains("`once` of ZigzagId.order") && error.contains("uint64"), "{error}");
}

/// A transaction changes the data once although it is retried, and not at all if it fails.
#[simulated]
async fn session_data_follows_commits_per_session() {
    let (_running, _gateway, mut linkd) = pair(shop().0, crate::config()).await;
    linkd.open(1, "alice", None);
    linkd.open(2, "alice", None);
    for (text, fails, name, calls) in [("a", 0, "a", 1), ("b", 1, "a", 2), ("c", 0, "ac", 3)] {
        linkd.request(1, Shop::RENAME, 1, &Word { number: fails, ..word(text) });
        linkd.request(1, Shop::WHOAMI, 2, &word(""));
        linkd.sent().await;
        assert_eq!(linkd.sent().await.message::<Word>(), Word { number: calls, ..word(name) });
    }
    linkd.request(2, Shop::WHOAMI, 1, &word(""));
    assert_eq!(linkd.sent().await.message::<Word>(), Word { number: 1, ..word("") });
}

#[simulated]
async fn session_data_is_dropped_after_on_broken() {
    let (builder, log) = shop();
    let (running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    linkd.request(1, Shop::HOLD, 1, &word(""));
    assert_eq!(linkd.sent().await.result(1), 0);
    linkd.broken(1, 0);
    until(&running, "dropped", |_| log.lock().len() == 2).await;
    assert_eq!(*log.lock(), ["gone with data: true", "dropped alice"]);
    assert!(running.cx().set_data(1u8).is_err());
}

struct Guard(&'static str, Log);

impl Interceptor for Guard {
    async fn before(&self, cx: &Cx, protocol: &Protocol) -> Result<()> {
        tokio::task::yield_now().await;
        self.1.lock().push(format!("{} before {}", self.0, protocol.name));
        if cx.account().as_str() == "banned" { Err(Refusal::PVPClosed)? } else { Ok(()) }
    }

    fn after(&self, cx: &Cx, _protocol: &Protocol, outcome: &Outcome<'_>) {
        self.1.lock().push(format!(
            "{} after {}",
            self.0,
            outcome.error.map_or(0, |error| error.result(0) as i32)
        ));
        assert_ne!(cx.account().as_str(), "clumsy");
    }
}

#[simulated]
async fn interceptors_refuse_and_see_every_outcome() {
    let (builder, log) = shop();
    let (a, b) = (Guard("a", log.clone()), Guard("b", log.clone()));
    let builder = builder.interceptor(|_| Ok(a)).interceptor(|_| Ok(b));
    let (_running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    let ran =
        |end: i32| format!("a before Shop.fail, b before Shop.fail, handler, b after {end}, a after {end}");
    let cases = [
        ("alice", "", 0, ran(0)),
        ("bob", "gold", (7 << 32) | 3, ran(3)),
        ("carol", "panic", code::EXCEPTION.result(), ran(-1)),
        ("clumsy", "", 0, ran(0)),
        (
            "banned",
            "",
            (7 << 32) | i64::from(-4i32 as u32),
            "a before Shop.fail, b after -4, a after -4".to_owned(),
        ),
    ];
    for (sid, (account, how, result, expected)) in (1..).zip(cases) {
        linkd.open(sid, account, None);
        linkd.request(sid, Shop::FAIL, 1, &word(how));
        assert_eq!(linkd.sent().await.result(1), result, "{account}");
        assert_eq!(std::mem::take(&mut *log.lock()).join(", "), expected);
    }
    // The transaction is retried, and the interceptors still run once.
    linkd.request(1, Shop::RENAME, 1, &word("x"));
    assert_eq!(linkd.sent().await.result(1), 0);
    assert_eq!(log.lock().join(", "), "a before Shop.rename, b before Shop.rename, b after 0, a after 0");
}

/// No other test uses this module, because the metrics belong to the process.
struct Measured(Table<String, Purse>);

#[module(id = 10)]
impl Measured {
    #[handler]
    async fn quick(&self, _cx: &Cx, how: Word) -> Result<()> {
        assert_ne!(how.text, "panic");
        if how.text == "fail" { Err(Refusal::NoGold)? } else { Ok(()) }
    }

    #[handler]
    async fn slow(&self, _cx: &Cx, _how: Word) -> Result<()> {
        // Sleep: the latency is the subject.
        tokio::time::sleep(std::time::Duration::from_millis(30)).await;
        Ok(())
    }

    #[handler]
    async fn read(&self, tx: &mut Tx, key: Word) -> Result<()> {
        self.0.get(tx, &key.text)?;
        Ok(())
    }
}

#[tokio::test]
async fn metrics_are_recorded_per_handler() {
    let metrics = node::telemetry::metrics().unwrap();
    let builder = linkstead::provider("measured").module(|setup| Ok(Measured(setup.table()?)));
    let (running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    let (quick, slow, read) = (Measured::QUICK, Measured::SLOW, Measured::READ);
    for (rpc, text) in [(quick, ""), (quick, "fail"), (quick, "panic"), (read, "a"), (slow, "")] {
        linkd.request(1, rpc, 1, &word(text));
        linkd.sent().await;
    }
    until(&running, "idle", |status| status["in_flight"] == 0).await;
    let page = metrics.render();
    let value = |metric: &str, labels: &str| {
        let series = format!("linkstead_handler_{metric}{{handler=\"Measured.{labels}\"}} ");
        page.lines().find_map(|line| line.strip_prefix(&series)).expect(&series).parse::<u32>().unwrap()
    };
    let row =
        |handler| ["requests_total", "errors_total", "latency_seconds_count"].map(|it| value(it, handler));
    assert_eq!(["quick", "slow", "read"].map(row), [[3, 2, 3], [1, 0, 1], [1, 0, 1]]);
    assert!(value("retries_total", "read") > 0 && value("retries_total", "quick") == 0);
    assert_eq!(["slow\",le=\"0.025", "slow\",le=\"10"].map(|it| value("latency_seconds_bucket", it)), [0, 1]);
}
