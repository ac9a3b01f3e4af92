//! The file's outside services, against mocks on loopback.

use std::fs;
use std::io::Write;

use axum::extract::RawQuery;
use axum::routing::get;
use axum::{Json, Router};
use linkstead::client::{Credential, Options};
use linkstead::crates::net::Tcp;
use linkstead::testing::Result;
use serde_json::json;
use tempfile::NamedTempFile;

use crate::Folder;

/// Returns the URL of a Steam and a WeChat that accept only the secret `s3cret`.
pub fn identity_provider() -> String {
    let respond = async |RawQuery(query): RawQuery| {
        let player = json!({ "params": { "result": "OK", "steamid": "7", "publisherbanned": false } });
        let is_known = query.unwrap_or_default().contains("=s3cret&");
        Json(if is_known {
            json!({ "response": player, "openid": "o1", "unionid": "u1" })
        } else {
            json!({})
        })
    };

    let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, Router::new().route("/", get(respond))).into_future());
    url
}

#[tokio::test]
async fn logins_use_their_secret() -> Result {
    let folder = Folder::new();
    // Only its owner can read a temporary file.
    let mut secret = NamedTempFile::new()?;
    secret.write_all(b"s3cret\r\n")?;
    secret.persist(folder.path("secret.txt"))?;

    let url = identity_provider();
    let text = format!(
        "name = 'game'\n[logins.steam]\napp_id = 480\nidentity = 'game'\nkey.file = 'secret.txt'\nurl = '{url}'\n\
         [logins.wechat]\napp_id = 'wx1'\nsecret.file = 'secret.txt'\nurl = '{url}'\n"
    );
    folder.write(&text);
    let cluster = folder.cluster().start().await?;
    for method in ["steam", "wechat"] {
        let options = Options::credential(&cluster.addrs(), Credential::new(method).with_secret("14aF"))
            .without_reconnect();
        let first = cluster.player_with(options.clone()).await?;
        assert_eq!(cluster.player_with(options).await?.account(), first.account());
    }
    Ok(())
}

#[tokio::test]
async fn analytics_directory_is_beside_the_file() -> Result {
    let folder = Folder::new();
    fs::write(folder.path("events"), "")?;

    let refusal = folder.refusal(&format!("{}\n[analytics]\ndirectory = 'events'", crate::template())).await;
    assert!(refusal.contains("events\" is not a directory"), "{refusal}");
    Ok(())
}
