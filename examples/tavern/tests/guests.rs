//! Reaching a guest on any provider of a test cluster: `mail.send` and `whois`.

use linkstead::serde_json::json;
use linkstead::testing::{Cluster, Result, simulated};
use linkstead_tavern::messages::{Login, Visit, Whispered, Whois};
use linkstead_tavern::{Tavern, provider};

#[simulated]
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

#[tokio::test]
async fn whois_finds_guests_of_every_provider() -> Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    let mut homes = std::collections::BTreeSet::new();
    for account in (0..12).map(|number| format!("guest-{number}")) {
        let guest = cluster.player(&account).await?;
        guest.request(Tavern::LOGIN, Login {}).await?;
        homes.extend(cluster.provider_of(&guest));
        ann.request(Tavern::WHOIS, Whois { account: account.clone() }).await?;
        assert_eq!(ann.expect_push::<Visit>().await?.account, account);
    }
    assert_eq!(homes.len(), 2);
    let absent = ann.request(Tavern::WHOIS, Whois { account: "eve".into() }).await;
    assert!(absent.is_err_and(|error| error.code() == Some(&linkstead::code::PLAYER_OFFLINE)));
    Ok(())
}
