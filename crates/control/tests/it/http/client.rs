//! An HTTP client that opens one connection per request.

use std::net::SocketAddr;

use axum::body::Body;
use axum::http::{HeaderMap, Request, Response};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper_util::rt::TokioIo;
use serde_json::{Value, json};

/// An instance's address, and the headers to send.
#[derive(Clone)]
pub struct Client {
    pub addr: SocketAddr,
    headers: Vec<(&'static str, String)>,
}

#[derive(Debug)]
pub struct Reply {
    pub status: u16,
    pub headers: HeaderMap,
    pub text: String,
    /// Null if the body is not JSON.
    pub json: Value,
}

impl Reply {
    #[track_caller]
    pub fn expect(self, status: u16) -> Value {
        assert_eq!(self.status, status, "{}", self.text);
        self.json
    }

    #[track_caller]
    pub fn ok(self) -> Value {
        self.expect(200)
    }

    #[track_caller]
    pub fn fails(self, status: u16, error: &str) {
        assert_eq!((self.status, self.json["error"].as_str()), (status, Some(error)), "{}", self.text);
    }

    pub fn header(&self, name: &str) -> &str {
        self.headers[name].to_str().unwrap()
    }
}

impl Client {
    pub fn new(addr: SocketAddr) -> Self {
        Self { addr, headers: Vec::new() }
    }

    pub fn at(&self, addr: SocketAddr) -> Self {
        Self { addr, ..self.clone() }
    }

    pub fn with(&self, name: &'static str, value: &str) -> Self {
        let mut client = self.clone();
        client.headers.retain(|(other, _)| *other != name);
        client.headers.push((name, value.to_owned()));
        client
    }

    /// Returns a client with the session that `reply` opened.
    #[track_caller]
    pub fn in_session(&self, reply: Reply) -> Self {
        assert_eq!(reply.status, 200, "{}", reply.text);
        let cookie = reply.header("set-cookie").split(';').next().unwrap();
        self.with("cookie", cookie).with("x-csrf-token", reply.json["csrf"].as_str().unwrap())
    }

    pub async fn login(&self, name: &str, password: &str) -> Reply {
        self.post("/login", json!({ "name": name, "password": password })).await
    }

    pub async fn use_link(&self, link: &str, name: &str, password: &str) -> Reply {
        let token = link.split_once("/#setup=").unwrap().1.split('&').next();
        self.post("/setup", json!({ "token": token, "name": name, "password": password })).await
    }

    /// Returns a client with a new API token of this operator, and the token's id.
    pub async fn token(&self, read_only: bool) -> (Self, String) {
        let issued = self.post("/tokens", json!({ "name": "script", "read_only": read_only })).await.ok();
        let bearer = format!("Bearer {}", issued["secret"].as_str().unwrap());
        (
            Self::new(self.addr).with("authorization", &bearer),
            issued["token"]["id"].as_str().unwrap().to_owned(),
        )
    }

    pub async fn get(&self, path: &str) -> Reply {
        self.send("GET", path, Value::Null).await
    }

    pub async fn post(&self, path: &str, body: Value) -> Reply {
        self.send("POST", path, body).await
    }

    /// Sends a request to a path below `/api/v1`.
    pub async fn send(&self, method: &str, path: &str, body: Value) -> Reply {
        read(self.open(method, &format!("/api/v1{path}"), body).await).await
    }

    pub async fn page(&self, path: &str) -> Reply {
        read(self.open("GET", path, Value::Null).await).await
    }

    pub async fn open(&self, method: &str, url: &str, body: Value) -> Response<Incoming> {
        let stream = net::Tcp::dial(&self.addr.to_string()).await.unwrap();
        let (mut sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await.unwrap();
        tokio::spawn(connection);
        let mut request = Request::builder().method(method).uri(url).header("host", self.addr.to_string());
        for (name, value) in &self.with("content-type", "application/json").headers {
            request = request.header(*name, value);
        }
        let body = if body.is_null() { Body::empty() } else { Body::from(body.to_string()) };
        sender.send_request(request.body(body).unwrap()).await.unwrap()
    }
}

pub async fn read(response: Response<Incoming>) -> Reply {
    let (head, body) = response.into_parts();
    let text = String::from_utf8(body.collect().await.unwrap().to_bytes().into()).unwrap();
    Reply {
        status: head.status.as_u16(),
        headers: head.headers,
        json: text.parse().unwrap_or_default(),
        text,
    }
}
