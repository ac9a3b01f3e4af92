//! Traces that no client request starts.

use std::time::Duration;

use linkstead::authentication::{AuthRequest, Authenticator};
use linkstead::identifiers::Account;
use linkstead::players::{SessionHooks, SessionInfo};
use linkstead::transactions::DbTx;
use linkstead::{Result, Tx, module, testing};

use crate::collector::{attribute, error, expect};
use crate::{note, noted, provider, traced};

struct Gate;

impl Authenticator for Gate {
    async fn authenticate(&self, request: AuthRequest) -> Result<Account> {
        Ok(request.account.unwrap())
    }
}

impl SessionHooks for Gate {
    fn login(&self, _: &mut DbTx, _: &SessionInfo) -> Result<()> {
        note("login".to_owned());
        Ok(())
    }
}

struct Bell;

#[module(id = 2)]
impl Bell {
    #[every("1h")]
    async fn ring(&self, _tx: &mut Tx) -> Result<()> {
        note("timer".to_owned());
        Ok(())
    }
}

#[tokio::test]
async fn login_trace_covers_authenticator_and_hooks() -> testing::Result {
    let game = || provider().authenticator(Gate).sessions(|_| Ok(Gate));
    let cluster = traced(game).set("linkd.auth", "module").start().await?;
    let _ann = cluster.player("ann").await?;
    let paths = ["linkd login", "linkd login > authenticate", "linkd login > attach > acquire"];
    let spans = expect(&noted("login", "trace_id"), paths).await?;
    assert!(spans.iter().all(|span| error(span).is_empty()), "{spans:?}");
    Ok(())
}

#[tokio::test]
async fn timer_starts_a_trace() -> testing::Result {
    let cluster = traced(|| provider().module(|_| Ok(Bell))).start().await?;
    cluster.advance(Duration::from_secs(3_600)).await?;
    let [timer] = expect(&noted("timer", "trace_id"), ["timer"]).await?;
    assert_eq!(attribute(&timer, "linkstead.timer"), "Bell.ring");
    Ok(())
}
