//! How a rate limit appears to clients and operators.

use linkstead::authentication::Credential;
use linkstead::client::Options;
use linkstead::crates::base::Retry;
use linkstead::crates::node::telemetry;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::KitError;

use crate::world::*;

/// With a burst of one, the gateway would refuse later logins itself if it counted these as wrong credentials.
#[simulated]
async fn limited_login_is_counted_and_may_be_retried() -> testing::Result {
    let metrics = telemetry::metrics()?;
    let builder = Cluster::builder(provider).set("linkd.auth", "module");
    let builder = builder.set("linkd.auth_failures_burst", 1).set("linkd.auth_failures_per_second", 1);
    let cluster = builder.set("game.kit.rates.address_attempts_per_minute", 0).start().await?;
    for _ in 0..3 {
        let credential = Credential::new("register");
        let options = Options::credential(&cluster.addrs(), credential).without_reconnect();
        let error = cluster.player_with(options).await.expect_err("the limit is 0");
        assert!(error.is(KitError::RateLimited) && matches!(error.retry(), Retry::After(_)), "{error}");
    }
    cluster.guest().await?;

    let text = metrics.render();
    for series in [
        r#"linkstead_kit_rate_limited_total{limit="rates.address_attempts_per_minute"} "#,
        r#"linkstead_linkd_auth_failures_total{code="TOO_MANY_ATTEMPTS"} "#,
    ] {
        let count = text.lines().find_map(|line| line.strip_prefix(series)?.parse::<u64>().ok());
        assert!(count >= Some(3), "{series}: {count:?}");
    }
    Ok(())
}
