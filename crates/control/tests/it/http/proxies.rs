//! The requests that reverse proxies pass on, and consoles that share a host.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::http::world::{PASSWORD, World};

#[tokio::test]
async fn credentials_of_a_proxy_are_ignored() {
    let world = World::start().await;
    for outer in ["Basic cm9vdA==", "Negotiate YWJj", "Bearer eyJhbGciOiJub25lIn0.e30."] {
        let admin = world.admin.with("authorization", outer);
        let issued = admin.post("/tokens", json!({ "name": "script" })).await.ok();
        admin.with("x-csrf-token", "").post("/logout", Value::Null).await.fails(403, "csrf");
        admin.with("x-api-token", "lst_00").get("/session").await.fails(401, "unauthenticated");
        let guest = world.guest().with("authorization", outer);
        guest.get("/session").await.fails(401, "unauthenticated");
        guest.with("x-api-token", issued["secret"].as_str().unwrap()).get("/session").await.ok();
    }
}

#[tokio::test]
async fn path_prefix_may_be_passed_on_or_removed() {
    for prefix in ["/Tools/gm", "/api"] {
        let world =
            World::with(|config| config.http.public_url = format!("https://example.com{prefix}/")).await;
        let link = world.instances[0].setup_link().unwrap();
        assert!(link.starts_with(&format!("https://example.com{prefix}/#setup=")), "{link}");
        let login = world.guest().with("origin", "https://example.com").login("root", PASSWORD).await;
        assert!(login.header("set-cookie").contains(&format!("; Path={prefix}/;")));
        for path in ["/", "/app.js", "/api/v1/session"] {
            world.admin.page(path).await.ok();
            world.admin.page(&format!("{prefix}{path}")).await.ok();
        }
        assert_eq!(world.admin.page(prefix).await.header("location"), format!("{prefix}/"));
        assert_eq!(
            world.admin.get("/openapi.json").await.ok()["servers"][0]["url"],
            format!("{prefix}/api/v1")
        );
    }
}

/// A proxy ends TLS, and no public URL is set.
#[tokio::test]
async fn login_from_an_https_page_gets_a_secure_cookie() {
    let world = World::start().await;
    for (scheme, is_secure) in [("https", true), ("http", false)] {
        let origin = format!("{scheme}://{}", world.admin.addr);
        let login = world.guest().with("origin", &origin).login("root", PASSWORD).await;
        assert_eq!(login.header("set-cookie").ends_with("; Secure"), is_secure, "{origin}");
    }
}

/// A browser keeps one cookie per name for all ports of a host.
#[tokio::test]
async fn consoles_on_one_host_keep_their_sessions() {
    let worlds = [World::start().await, World::start().await];
    let mut jar = BTreeMap::new();
    let mut clients = Vec::new();
    for world in &worlds {
        let login = world.guest().login("root", PASSWORD).await;
        for line in login.headers.get_all("set-cookie") {
            let pair = line.to_str().unwrap().split(';').next().unwrap();
            jar.insert(pair.split('=').next().unwrap().to_owned(), pair.to_owned());
        }
        clients.push(world.guest().in_session(login));
    }
    let cookies = Vec::from_iter(jar.into_values()).join("; ");
    for client in clients.iter().map(|client| client.with("cookie", &cookies)) {
        client.post("/logout", Value::Null).await.ok();
        client.get("/session").await.fails(401, "unauthenticated");
    }
}
