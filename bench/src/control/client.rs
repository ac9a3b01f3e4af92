//! A client of the control plane's HTTP API, with one keep-alive connection.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{self, SendRequest};
use hyper::{HeaderMap, Request};
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};

/// The scope of the benchmark's game.
pub const SCOPE: &str = "/scopes/probe/bench";

pub struct Client {
    addr: String,
    headers: Vec<(&'static str, String)>,
    pub timeout: Duration,
    connection: Option<SendRequest<Full<Bytes>>>,
}

impl Client {
    pub fn new(addr: &str, token: &str) -> Self {
        let headers = vec![("authorization", format!("Bearer {token}"))];
        Self { addr: addr.to_owned(), headers, timeout: Duration::from_secs(30), connection: None }
    }

    /// Creates the first operator, and returns an API token of that operator.
    pub async fn set_up(addr: &str, setup_token: &str) -> Result<String> {
        let mut client = Self { headers: Vec::new(), ..Self::new(addr, "") };
        let operator = json!({ "token": setup_token, "name": "bench", "password": setup_token });
        let (headers, session) = client.send("/setup", Some(&operator), None).await?;
        let cookie = headers.get("set-cookie").context("the set-up returned no cookie")?.to_str()?;
        let (cookie, csrf) =
            (cookie.split(';').next().unwrap_or_default(), session["csrf"].as_str().unwrap_or_default());
        client.headers = vec![("cookie", cookie.to_owned()), ("x-csrf-token", csrf.to_owned())];
        let (_, token) = client.send("/tokens", Some(&json!({ "name": "bench" })), None).await?;
        Ok(token["secret"].as_str().context("the reply has no token")?.to_owned())
    }

    pub async fn get(&mut self, path: &str) -> Result<Value> {
        Ok(self.send(path, None, None).await?.1)
    }

    /// Invokes a function on the provider `game-1`.
    pub async fn invoke(&mut self, function: &str, arguments: Value, key: Option<&str>) -> Result<Value> {
        let call = json!({ "arguments": arguments, "agent": "game-1" });
        Ok(self.send(&format!("{SCOPE}/functions/{function}/invoke"), Some(&call), key).await?.1)
    }

    /// Fails unless the status is 200.
    async fn send(
        &mut self,
        path: &str,
        body: Option<&Value>,
        key: Option<&str>,
    ) -> Result<(HeaderMap, Value)> {
        let mut request = Request::builder()
            .method(if body.is_some() { "POST" } else { "GET" })
            .uri(format!("/api/v1{path}"))
            .header("host", &self.addr)
            .header("content-type", "application/json");
        let headers = self.headers.iter().map(|(name, value)| (*name, value.as_str()));
        for (name, value) in headers.chain(key.map(|key| ("idempotency-key", key))) {
            request = request.header(name, value);
        }
        let request = request.body(Full::from(body.map(Value::to_string).unwrap_or_default()))?;
        let exchange = async {
            let mut connection = match self.connection.take().filter(|connection| !connection.is_closed()) {
                Some(connection) => connection,
                None => {
                    let (sender, driver) =
                        http1::handshake(TokioIo::new(net::Tcp::dial(&self.addr).await?)).await?;
                    tokio::spawn(driver);
                    sender
                }
            };
            connection.ready().await?;
            let (head, body) = connection.send_request(request).await?.into_parts();
            let body = body.collect().await?.to_bytes();
            ensure!(
                head.status == 200,
                "{path} returned {}: {}",
                head.status,
                String::from_utf8_lossy(&body)
            );
            self.connection = Some(connection);
            Ok((head.headers, serde_json::from_slice(&body)?))
        };
        tokio::time::timeout(self.timeout, exchange).await.with_context(|| format!("{path} timed out"))?
    }
}
