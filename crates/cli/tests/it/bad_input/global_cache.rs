//! Invalid provider input to a global cache process, while a well-behaved provider keeps working.

use base::{Epoch, NodeId};
use net::Security;
use net::calls::CallError;
use net::hello::{LocalIdentity, Role};
use wire::cache::{self, Reduced, Refused, mode};
use wire::node::Kind;

use super::client::Got;
use super::table::After::{self, Closed, Open};
use super::table::{GROWN_KIB_MAX, Table};
use crate::bad_input::measured;
use crate::holder::{FromCache, Holder};
use crate::process::{Process, addr_after};

/// Records that one provider may hold here.
const HELD: u64 = 1_000;
/// Records acquired in a flood.
const FLOOD: u64 = 200_000;
/// Acquires sent before their responses are read.
const AT_ONCE: u64 = 1_000;

/// The global cache, and a neighbour that holds a record and acquires others during each input.
struct Fixture {
    process: Process,
    addr: String,
    neighbour: Holder,
    asked: u64,
}

async fn dial(addr: &str, node: &str, epoch: u64) -> Holder {
    let node = NodeId::new(node).unwrap();
    let ours =
        LocalIdentity { cluster: "test".into(), node, role: Role::Provider, epoch: Epoch(epoch), worker: 0 };
    Holder::dial(addr, &Security::Insecure, &ours).await.unwrap()
}

impl Fixture {
    async fn start(service_manager: std::net::SocketAddr) -> Self {
        let (service_manager, held) = (
            format!("node.service_manager=[\"{service_manager}\"]"),
            format!("global_cache.held_max={HELD}"),
        );
        let sets = [
            "global_cache.listen=127.0.0.1:0",
            "node.ops=127.0.0.1:0",
            "node.insecure=true",
            "node.cluster=test",
            // However long a busy machine takes for a row.
            "global_cache.eviction=120s",
            &service_manager,
            &held,
        ];
        let mut args = vec!["global-cache", "--profile", "dev"];
        sets.iter().for_each(|set| args.extend(["--set", set]));
        let mut process = Process::spawn(measured(&args));
        let addr = addr_after(&process.wait_for("global-cache ready"), "providers on ");
        let mut neighbour = dial(&addr, "neighbour", 1).await;
        neighbour.login().await.unwrap();
        neighbour.modify(1, b"its own").await;
        Self { process, addr, neighbour, asked: 1 }
    }

    /// A logged-in provider.
    async fn holder(&self, epoch: u64) -> Holder {
        let holder = dial(&self.addr, "hostile", epoch).await;
        holder.login().await.unwrap();
        holder
    }

    /// The process's resident memory.
    fn kib(&self) -> i64 {
        super::resident_kib(self.process.id())
    }

    /// Checks that the neighbour keeps its lease and can acquire records.
    async fn neighbour_is_served(&mut self) {
        self.asked += 1;
        let (asked, key) = (self.asked, format!("another {}", self.asked % 8));
        self.neighbour.renew().await.unwrap();
        assert_eq!(self.neighbour.modify(asked, key.as_bytes()).await.mode, mode::MODIFY);
    }

    async fn row(
        &mut self,
        table: &mut Table,
        (id, input): (&str, &str),
        expected: (&str, After),
        got: impl Future<Output = Got>,
    ) {
        let before = self.kib();
        let got = got.await;
        self.neighbour_is_served().await;
        table.measured(id, input, expected, &got, (self.kib() - before, GROWN_KIB_MAX));
    }
}

/// Why the connection was closed.
async fn over(holder: Holder) -> Got {
    let why = super::world::within(holder.ended).await.unwrap();
    Got::closed_with(why)
}

/// The input gets no response and the session continues.
async fn ignored(mut holder: Holder) -> Got {
    match holder.renew().await {
        // Anything received before the renewal's response was caused by the input.
        Ok(_) => {
            let received = match tokio::time::timeout(std::time::Duration::ZERO, holder.try_receive()).await {
                Err(_) => "nothing".to_owned(),
                Ok(receive) => format!("{receive:?}"),
            };
            Got { code: received, after: Open }
        }
        Err(CallError::Broken) => over(holder).await,
        Err(error) => Got { code: error.code().name.to_owned(), after: Open },
    }
}

/// A request is answered, and the session goes on.
async fn answered(holder: &mut Holder) -> Got {
    let code = match holder.receive().await {
        FromCache::Deny(code) => code.to_owned(),
        FromCache::Grant(_) => "answered".to_owned(),
        other => format!("{other:?}"),
    };
    let after = if holder.renew().await.is_ok() { Open } else { Closed };
    Got { code, after }
}

pub async fn run(table: &mut Table, service_manager: std::net::SocketAddr) {
    let mut fixture = Fixture::start(service_manager).await;
    logins(table, &mut fixture).await;
    requests(table, &mut fixture).await;
    flood(table, &mut fixture).await;
    messages(table, &mut fixture).await;
    fixture.neighbour.reduced(b"its own", 1, mode::INVALID);
    assert_eq!(
        fixture.holder(9).await.modify(1, b"its own").await.mode,
        mode::MODIFY,
        "it was held all the time"
    );
}

async fn logins(table: &mut Table, fixture: &mut Fixture) {
    for (input, kind) in [("Acquire", cache::ACQUIRE), ("Renew", cache::RENEW), ("Reassert", cache::REASSERT)]
    {
        let early = dial(&fixture.addr, "hostile", 1).await;
        early.say(kind, &[], &[]);
        let input = format!("{input} before Login");
        fixture.row(table, ("BI-081", &input), ("NOT_LOGGED_IN", Closed), over(early)).await;
    }
    let mut newest = fixture.holder(5).await;
    newest.modify(1, b"held").await;
    let former = dial(&fixture.addr, "hostile", 4).await;
    let login = async {
        let refused = former.login().await.unwrap_err();
        Got { code: refused.code().name.to_owned(), after: over(former).await.after }
    };
    fixture.row(table, ("BI-083", "a login with a stale epoch"), ("STALE_EPOCH", Closed), login).await;
    assert!(newest.renew().await.is_ok(), "the living one has its session");
}

async fn requests(table: &mut Table, fixture: &mut Fixture) {
    for want in [0, 3, 255] {
        let mut holder = fixture.holder(5).await;
        holder.ask(1, want, b"a record");
        let input = format!("Acquire in mode {want}");
        fixture.row(table, ("BI-084", &input), ("BAD_STATE", Open), answered(&mut holder)).await;
    }
    for (input, bytes) in [("of 0 bytes", 0), ("of 1,025 bytes", 1_025), ("of 64 KiB", u16::MAX)] {
        let holder = fixture.holder(5).await;
        let body = [&[0; 17][..], &bytes.to_le_bytes(), &vec![7; bytes.into()]].concat();
        holder.say(cache::ACQUIRE, &[], &body);
        fixture
            .row(table, ("BI-085", &format!("a key {input}")), ("KEY_INVALID", Closed), over(holder))
            .await;
    }
    for (input, kind, body) in [
        ("half an Acquire", cache::ACQUIRE, &[1, 2, 3][..]),
        ("half a Reassert", cache::REASSERT, &[1, 2, 3]),
        ("a Reduced without its head", cache::REDUCED, &[]),
        ("a message of unknown kind", Kind(99), &[]),
    ] {
        let holder = fixture.holder(5).await;
        holder.say(kind, &[], body);
        fixture.row(table, ("BI-085", input), ("BAD_MESSAGE", Closed), over(holder)).await;
    }
    let mut lender = dial(&fixture.addr, "lender", 1).await;
    lender.login().await.unwrap();
    lender.modify(1, b"theirs").await;
    let mut holder = fixture.holder(5).await;
    holder.ask(1, mode::SHARE, b"theirs");
    holder.ask(1, mode::MODIFY, b"theirs");
    let conflict = ("BI-089", "the same request id for something else");
    fixture.row(table, conflict, ("ID_CONFLICT", Open), answered(&mut holder)).await;
}

async fn flood(table: &mut Table, fixture: &mut Fixture) {
    let mut holder = fixture.holder(6).await;
    let (mut granted, mut code) = (0, "answered");
    let asks = async {
        for first in (0..FLOOD).step_by(AT_ONCE as usize) {
            for n in first..first + AT_ONCE {
                holder.ask(n, mode::MODIFY, format!("flood {n}").as_bytes());
            }
            for _ in 0..AT_ONCE {
                match holder.receive().await {
                    FromCache::Grant(_) => granted += 1,
                    FromCache::Deny(denied) => code = denied,
                    other => panic!("{other:?}"),
                }
            }
        }
        let after = if holder.renew().await.is_ok() { Open } else { Closed };
        Got { code: code.to_owned(), after }
    };
    fixture.row(table, ("BI-086", "200,000 records for one provider"), ("QUOTA", Open), asks).await;
    table.demand(granted == HELD, || format!("BI-086: {granted} records were granted of {HELD}"));
}

/// Messages about grants that are late, duplicated, another provider's or nonexistent.
async fn messages(table: &mut Table, fixture: &mut Fixture) {
    let mut holder = fixture.holder(7).await;
    let held = holder.modify(1, b"lent").await;
    drop(holder);
    let own = cache::record(b"lent");
    let reduced = |record, seq, to| Reduced { record, seq, to, flushed: 1 }.encode();
    for (id, input, head) in [
        ("BI-088", "a release of a record that it never held", reduced(cache::record(b"its own"), 1, 0)),
        ("BI-088", "a release of an unknown record", reduced(7, 1, 0)),
        ("BI-087", "Reduced under a larger number than was given", reduced(own, u64::MAX, 0)),
        ("BI-087", "Reduced to more than it has", reduced(own, held.seq, mode::MODIFY)),
        ("BI-087", "Reduced without a Reduce", reduced(own, held.seq, mode::SHARE)),
        ("BI-087", "Reduced a second time", reduced(own, held.seq, mode::SHARE)),
    ] {
        let holder = fixture.holder(7).await;
        holder.say(cache::REDUCED, &head, &[]);
        fixture.row(table, (id, input), ("nothing", Open), ignored(holder)).await;
    }
    let holder = fixture.holder(7).await;
    holder.say(cache::REDUCED, &reduced(own, held.seq, 9), &[]);
    fixture
        .row(table, ("BI-087", "Reduced to a mode that is none"), ("BAD_MESSAGE", Closed), over(holder))
        .await;
    let holder = fixture.holder(7).await;
    holder.say(cache::REFUSED, &Refused { record: own, seq: held.seq, until_ms: u32::MAX }.encode(), &[]);
    fixture.row(table, ("BI-087", "Refused without a Reduce"), ("nothing", Open), ignored(holder)).await;
    // The neighbour ignores the Reduce, so the waiter times out.
    let mut holder = fixture.holder(7).await;
    holder.ask(2, mode::MODIFY, b"its own");
    let silent = ("BI-087", "Reduce that is never answered");
    fixture.row_for_the_silent(table, silent, answered(&mut holder)).await;
}

impl Fixture {
    /// Like [`row`](Self::row), for an input that sends the neighbour a Reduce.
    async fn row_for_the_silent(
        &mut self,
        table: &mut Table,
        (id, input): (&str, &str),
        got: impl Future<Output = Got>,
    ) {
        let before = self.kib();
        let got = got.await;
        let FromCache::Reduce(_) = self.neighbour.receive().await else { panic!("no Reduce arrived") };
        self.neighbour_is_served().await;
        table.measured(id, input, ("TIMEOUT", Open), &got, (self.kib() - before, GROWN_KIB_MAX));
    }
}
