//! The function `mail.send` in a test cluster.

use linkstead::serde_json::json;
use linkstead::testing::{Cluster, Result};
use linkstead_tavern::messages::{Login, Whispered};
use linkstead_tavern::{Tavern, provider};

#[tokio::test]
async fn mail_is_stored_until_the_next_login() -> Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let send = |text: &str| cluster.call_function("mail.send", json!({ "account": "ann", "text": text }));
    for number in 0..20 {
        assert_eq!(send(&number.to_string())?.await?["delivered"], false);
    }
    assert!(send("too many")?.await.is_err_and(|failure| failure.message.starts_with("MAILBOX_FULL")));
    let ann = cluster.player("ann").await?;
    ann.request(Tavern::LOGIN, Login {}).await?;
    for number in 0..20 {
        assert_eq!(ann.expect_push::<Whispered>().await?.text, number.to_string());
    }
    ann.request(Tavern::LOGIN, Login {}).await?;
    assert_eq!(send("at once")?.await?["delivered"], true);
    assert_eq!(ann.expect_push::<Whispered>().await?.text, "at once");
    ann.expect_no_push::<Whispered>().await
}
