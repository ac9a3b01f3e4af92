//! The WebSocket upgrade: reads the HTTP request exactly to its end, validates it and responds.

use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tungstenite::handshake::machine::TryParse;
use tungstenite::handshake::server::{Request, Response, create_response, write_response};
use tungstenite::http::HeaderMap;

use super::forwarded::{self, Header};
use crate::sites::{LOCAL_PAGES, is_local_page};

/// Maximum size of the request line and headers.
pub const HEAD_BYTES_MAX: usize = 8 * 1024;
/// The end of a request's head.
const END: &[u8] = b"\r\n\r\n";
/// The origin of every WeChat mini game on iOS. No web page can have it.
const WECHAT_ORIGIN: &str = "weapp://wechat-game-runtime";

/// The allowed page origins. Other clients are not checked: those without an origin, WeChat, and those that send the
/// gateway's own address, as React Native does.
#[derive(Debug, Clone)]
pub enum Origins {
    Any,
    /// Exactly these, such as `https://game.example`.
    Only(Arc<[String]>),
}

/// The reason an upgrade was rejected. The client has received an HTTP error.
#[derive(Debug, thiserror::Error)]
pub enum Refused {
    #[error("the connection was lost during the upgrade: {0}")]
    Io(#[from] io::Error),
    #[error("the upgrade's head has more than {HEAD_BYTES_MAX} bytes")]
    TooLarge,
    #[error("not a WebSocket upgrade request: {0}")]
    NotWebSocket(String),
    #[error("a page of {0:?} may not connect; list it in linkd.websocket.origins")]
    Origin(String),
}

impl Refused {
    /// The counter's label.
    pub const fn as_str(&self) -> &'static str {
        match self {
            Refused::Io(_) => "broken",
            Refused::TooLarge => "head_too_large",
            Refused::NotWebSocket(_) => "not_websocket",
            Refused::Origin(_) => "origin",
        }
    }

    const fn status(&self) -> &'static str {
        match self {
            Refused::TooLarge => "431 Request Header Fields Too Large",
            Refused::Origin(_) => "403 Forbidden",
            Refused::Io(_) | Refused::NotWebSocket(_) => "426 Upgrade Required",
        }
    }
}

impl Origins {
    pub(crate) fn admit(&self, headers: &HeaderMap) -> Result<(), Refused> {
        let (Origins::Only(list), Some(origin)) = (self, headers.get("Origin")) else { return Ok(()) };
        let origin = origin.to_str().unwrap_or("");
        let host = headers.get("Host").and_then(|host| host.to_str().ok());
        let is_native = origin == WECHAT_ORIGIN || host.is_some_and(|host| is_own_address(origin, host));
        let allows = |entry: &String| match entry == LOCAL_PAGES {
            true => is_local_page(origin),
            false => entry.eq_ignore_ascii_case(origin),
        };
        match is_native || list.iter().any(allows) {
            true => Ok(()),
            // The origin is untrusted text, so the copy in the error is truncated.
            false => Err(Refused::Origin(origin.chars().take(100).collect())),
        }
    }
}

/// Returns whether `origin` is the address that the client has dialled. Over `http` a name does not count, because
/// another site can point its own name at the gateway (DNS rebinding). Over `https` the certificate prevents that.
fn is_own_address(origin: &str, host: &str) -> bool {
    let (authority, default_port) = match origin.split_once("://") {
        Some(("https", authority)) => (authority, ":443"),
        Some(("http", authority)) if is_ip_address(authority) => (authority, ":80"),
        _ => return false,
    };
    let [authority, host] = [authority, host].map(|it| it.strip_suffix(default_port).unwrap_or(it));
    authority.eq_ignore_ascii_case(host)
}

fn is_ip_address(authority: &str) -> bool {
    authority.parse::<SocketAddr>().is_ok() || authority.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// A valid upgrade request that has no response yet. [`refuse`] rejects it.
#[derive(Debug)]
pub struct Upgrade {
    request: Request,
    response: Response,
}

impl Upgrade {
    /// Reads and validates the request, and reads no byte beyond it.
    ///
    /// # Errors
    ///
    /// Fails if the request is invalid. The client has then received an HTTP error.
    pub async fn read<S>(stream: &mut S, origins: &Origins) -> Result<Self, Refused>
    where
        S: AsyncRead + AsyncWrite + Unpin,
    {
        match read_head(stream).await.and_then(|head| validate(&head, origins)) {
            Ok(upgrade) => Ok(upgrade),
            Err(Refused::Io(error)) => Err(error.into()),
            Err(refused) => {
                refuse(stream, refused.status(), &refused.to_string()).await?;
                Err(refused)
            }
        }
    }

    /// Returns the client's address according to the proxies' headers. Call it only if the peer itself is a
    /// trusted proxy.
    pub fn forwarded_for(&self, header: Header, is_trusted: impl Fn(IpAddr) -> bool) -> Option<SocketAddr> {
        forwarded::client(self.request.headers(), header, &is_trusted)
    }

    /// Sends the response that switches to WebSocket.
    pub async fn accept(self, stream: &mut (impl AsyncWrite + Unpin)) -> Result<(), Refused> {
        let mut out = Vec::with_capacity(200);
        write_response(&mut out, &self.response).map_err(|e| Refused::NotWebSocket(e.to_string()))?;
        stream.write_all(&out).await?;
        Ok(stream.flush().await?)
    }
}

/// Reads the request and answers it. Nothing of what follows the request is read.
pub async fn upgrade<S>(stream: &mut S, origins: &Origins) -> Result<(), Refused>
where
    S: AsyncRead + AsyncWrite + Unpin,
{
    Upgrade::read(stream, origins).await?.accept(stream).await
}

/// Rejects the upgrade with an HTTP error and closes.
pub async fn refuse<S: AsyncWrite + Unpin>(stream: &mut S, status: &str, why: &str) -> io::Result<()> {
    let (length, close) = (why.len() + 1, "Connection: close\r\nUpgrade: websocket\r\n");
    let head = format!("HTTP/1.1 {status}\r\nContent-Type: text/plain; charset=utf-8\r\n{close}");
    let answer = format!("{head}Content-Length: {length}\r\n\r\n{why}\n");
    stream.write_all(answer.as_bytes()).await?;
    stream.flush().await?;
    stream.shutdown().await
}

fn validate(head: &[u8], origins: &Origins) -> Result<Upgrade, Refused> {
    let not = |why: &dyn std::fmt::Display| Refused::NotWebSocket(why.to_string());
    let (_, request) = Request::try_parse(head)
        .map_err(|error| not(&error))?
        .ok_or_else(|| not(&"failed to parse the request's head"))?;
    let response = create_response(&request).map_err(|error| not(&error))?;
    origins.admit(request.headers())?;
    Ok(Upgrade { request, response })
}

/// Everything up to the empty line. A client waits for the answer before it sends more, so more is an error.
async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> Result<Vec<u8>, Refused> {
    let mut head = Vec::with_capacity(1024);
    loop {
        let searched = head.len().saturating_sub(END.len() - 1);
        let room = (HEAD_BYTES_MAX - head.len()) as u64;
        if room == 0 {
            return Err(Refused::TooLarge);
        }
        if (&mut *stream).take(room).read_buf(&mut head).await? == 0 {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        if let Some(end) = head[searched..].windows(END.len()).position(|window| window == END) {
            return match searched + end + END.len() == head.len() {
                true => Ok(head),
                false => {
                    Err(Refused::NotWebSocket("the client sent data before the upgrade response".into()))
                }
            };
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "GET /play HTTP/1.1\r\nHost: x\r\nConnection: keep-alive, Upgrade\r\nUpgrade: websocket\r\n\
                        Sec-WebSocket-Version: 13\r\nSec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n";

    async fn ask(request: &str, origins: &Origins) -> (Result<(), Refused>, String) {
        let (mut ours, mut theirs) = tokio::io::duplex(64 * 1024);
        theirs.write_all(request.as_bytes()).await.unwrap();
        let result = upgrade(&mut ours, origins).await;
        drop(ours);
        let mut answer = String::new();
        theirs.read_to_string(&mut answer).await.unwrap();
        (result, answer)
    }

    #[tokio::test]
    async fn upgrade_succeeds_only_from_allowed_origins() {
        let only = Origins::Only(["https://game.example".to_string()].into());
        let (result, answer) = ask(&format!("{GOOD}\r\n"), &only).await;
        assert!(result.is_ok());
        assert!(answer.starts_with("HTTP/1.1 101 "), "{answer}");
        assert!(answer.contains("s3pPLMBiTxaQ9kYGzzhZRbK+xOo="), "{answer}");
        let from = |origin: &str| format!("{GOOD}Origin: {origin}\r\n\r\n");
        assert!(ask(&from("https://GAME.example"), &only).await.0.is_ok());
        assert!(ask(&from("null"), &Origins::Any).await.0.is_ok());
        for elsewhere in ["https://evil.example", "https://game.example.evil.example", "null", ""] {
            let (result, answer) = ask(&from(elsewhere), &only).await;
            assert!(matches!(result, Err(Refused::Origin(_))), "{elsewhere}");
            assert!(answer.starts_with("HTTP/1.1 403 "), "{answer}");
        }
    }

    #[tokio::test]
    async fn native_runtimes_need_no_listed_origin() {
        let only = Origins::Only(["https://game.example".to_string()].into());
        for (host, origin, is_admitted) in [
            ("play.example", "weapp://wechat-game-runtime", true),
            ("play.example:7711", "https://Play.example:7711", true),
            ("play.example", "https://play.example:443", true),
            ("10.0.2.2:7711", "http://10.0.2.2:7711", true),
            ("[fd00::5]", "http://[fd00::5]", true),
            ("play.example:7711", "https://play.example", false),
            ("10.0.2.2:7711", "http://10.0.2.2:8080", false),
            ("rebound.example:7711", "http://rebound.example:7711", false),
            ("play.example", "https://wechat-game-runtime", false),
        ] {
            let head = GOOD.replace("Host: x", &format!("Host: {host}"));
            let (result, _) = ask(&format!("{head}Origin: {origin}\r\n\r\n"), &only).await;
            assert_eq!(result.is_ok(), is_admitted, "{origin} at {host}");
        }
    }

    #[tokio::test]
    async fn invalid_request_gets_an_http_error() {
        let cases = [
            ("GET / HTTP/1.1\r\nHost: x\r\n\r\n".to_string(), "426"),
            ("POST / HTTP/1.1\r\n\r\n".to_string(), "426"),
            ("\u{16}\u{3}\u{1}junk\r\n\r\n".to_string(), "426"),
            (format!("{GOOD}\r\n\u{1}\u{2}"), "426"),
            (format!("{GOOD}X: {}\r\n\r\n", "y".repeat(HEAD_BYTES_MAX)), "431"),
        ];
        for (request, status) in cases {
            let (result, answer) = ask(&request, &Origins::Any).await;
            assert!(result.is_err(), "{request}");
            assert!(answer.starts_with(&format!("HTTP/1.1 {status} ")), "{answer}");
        }
    }

    #[tokio::test]
    async fn a_client_that_hangs_up_in_its_request_is_gone() {
        let (mut ours, mut theirs) = tokio::io::duplex(1024);
        theirs.write_all(GOOD.as_bytes()).await.unwrap();
        drop(theirs);
        assert!(matches!(upgrade(&mut ours, &Origins::Any).await, Err(Refused::Io(_))));
    }
}
