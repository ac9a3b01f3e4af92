//! An authenticator that issues secrets and has error codes of its own. The conformance suite covers the storage.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU32, Ordering};

use linkstead::authentication::{AuthRequest, Authenticator, Credential, Issued, Issuer, Login};
use linkstead::client::{self, LoginStorage, MemoryStorage, Options};
use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, ClusterBuilder, simulated};
use prost::Message;

#[derive(Debug, Clone, Copy, ErrorCode)]
enum DoorError {
    /// the door is locked
    Locked = 5,
}

struct Hall;

#[module(id = 9, errors(DoorError))]
impl Hall {}

/// Its accounts are `DOOR-GUEST`, and a refresh token is its account.
struct Door {
    number: u32,
    error_module: Option<i32>,
}

fn next_number() -> u32 {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

impl Issuer for Door {
    async fn log_in(&self, request: AuthRequest) -> Result<Login> {
        let account = format!("{}-{}", self.number, next_number());
        let login = Login::new(Account::new(&account).unwrap());
        match Credential::decode(request.token.expose()).unwrap().method.as_str() {
            "guest" => Ok(login.with_issued(Issued::new(account))),
            "oversized" => Ok(login.with_issued(Issued::new("x".repeat(4_096)))),
            "outage" => Err(Error::framework(&code::UNAVAILABLE, "the storage is down")),
            "malformed" => Err("not a number".to_owned().into()),
            "unknown" => Err(tables::Error::Unknown.into()),
            "bug" => panic!("as the test wants it"),
            _ => Err(Error::detailed(&DoorError::Locked, "the key is under the mat")),
        }
    }

    fn error_module(&self) -> Option<i32> {
        self.error_module
    }
}

fn cluster(error_module: Option<i32>) -> ClusterBuilder {
    let door = move || Door { number: next_number(), error_module };
    let game = move || linkstead::provider("hall").issuer(move |_| Ok(door())).module(|_| Ok(Hall));
    Cluster::builder(game).set("linkd.auth", "module")
}

async fn refusal(cluster: &Cluster, method: &str) -> client::Error {
    cluster
        .player_with(Options::credential(&cluster.addrs(), Credential::new(method)).without_reconnect())
        .await
        .unwrap_err()
}

#[simulated]
async fn error_module_passes_the_games_code_on() -> testing::Result {
    let cluster = cluster(Some(9)).start().await?;
    assert_eq!(
        refusal(&cluster, "knock").await,
        client::Error::Refused { code: 9 << 32 | 5, name: "LOCKED" }
    );
    assert_eq!(refusal(&cluster, "outage").await.code(), Some(&code::BUSY));
    assert_eq!(refusal(&cluster, "oversized").await.code(), Some(&code::AUTH_REFUSED));
    Ok(())
}

#[simulated]
async fn panic_and_unknown_commit_are_no_wrong_credential() -> testing::Result {
    let cluster = cluster(None).start().await?;
    assert_eq!(refusal(&cluster, "bug").await.code(), Some(&code::EXCEPTION));
    assert_eq!(refusal(&cluster, "unknown").await.code(), Some(&code::PROVIDER_BROKEN));
    assert_eq!(refusal(&cluster, "malformed").await.code(), Some(&code::AUTH_REFUSED));
    Ok(())
}

/// The call compiles only if the framework gives authenticators no method of that name.
#[test]
fn authenticator_may_have_its_own_log_in() {
    struct Guard;
    trait Platform {
        fn log_in(&self) {}
    }
    impl Platform for Guard {}
    impl Authenticator for Guard {
        async fn authenticate(&self, _: AuthRequest) -> Result<Account> {
            Err(DoorError::Locked.into())
        }
    }
    Guard.log_in();
}

#[simulated]
async fn game_errors_stay_hidden_without_an_error_module() -> testing::Result {
    let cluster = cluster(None).start().await?;
    assert_eq!(refusal(&cluster, "knock").await.code(), Some(&code::AUTH_REFUSED));
    assert_eq!(refusal(&cluster, "outage").await.code(), Some(&code::BUSY));
    Ok(())
}

#[simulated]
async fn unknown_error_module_fails_the_start() {
    let failure = cluster(Some(8)).start().await.err().unwrap();
    assert!(format!("{failure:?}").contains("error module 8"), "{failure:?}");
}

#[simulated]
async fn game_errors_count_as_failed_logins() -> testing::Result {
    let limited =
        cluster(Some(9)).set("linkd.auth_failures_burst", 1).set("linkd.auth_failures_per_second", 1);
    let cluster = limited.start().await?;
    let is_limited = async || Ok(refusal(&cluster, "knock").await.code() == Some(&code::TOO_MANY_ATTEMPTS));
    testing::eventually("the address is limited", is_limited).await
}

#[tokio::test]
async fn guests_spread_over_providers_and_gateways() -> testing::Result {
    let cluster = cluster(Some(9)).providers(2).linkds(2).start().await?;
    let mut routes = BTreeSet::new();
    for _ in 0..200 {
        let guest = cluster.guest().await?;
        routes.insert((guest.addr(), guest.account().split('-').next().map(str::to_owned)));
        if routes.len() == 4 {
            return Ok(());
        }
    }
    panic!("the logins took only these routes: {routes:?}");
}

#[simulated]
async fn secrets_are_saved_before_the_login_queue() -> testing::Result {
    let queued = cluster(Some(9)).set("linkd.login_queue.logins_burst", 1);
    let cluster = queued.set("linkd.login_queue.logins_per_second", 2).start().await?;
    let (sender, mut saved_when_queued) = tokio::sync::watch::channel(None);
    while !saved_when_queued.has_changed()? {
        let storage = MemoryStorage::default();
        let options = Options::guest(&cluster.addrs()).without_reconnect().storage(storage.clone());
        let sender = sender.clone();
        cluster.player_with(options.on_queued(move |_| _ = sender.send(storage.load().unwrap()))).await?;
    }
    assert!(saved_when_queued.borrow_and_update().is_some());
    Ok(())
}
