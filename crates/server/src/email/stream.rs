//! Opens the stream to the SMTP server. The socket and its TLS come from `net`, so STARTTLS is negotiated here.

use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use lettre::transport::smtp::client::AsyncTokioStream;
use lettre::transport::smtp::extension::ClientId;
use linkstead::crates::net::machine::Stream;
use linkstead::crates::net::tls::{ClientTls, is_loopback};
use linkstead::crates::net::{Network, Secured};
use linkstead::crates::node::files;
use linkstead::embedding::BadSetting;
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, ReadBuf};

use super::{EmailToml, Security};
use crate::secret::bad;

const TLS_PORT: u16 = 465;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The most that a server may send before the handshake.
const PREFACE_BYTES_MAX: u64 = 16 * 1024;
/// Enough for a system's whole bundle.
const CA_FILE_BYTES_MAX: usize = 1024 * 1024;

pub(super) struct Dialer {
    pub server: String,
    security: Security,
    /// `None` without encryption.
    tls: Option<ClientTls>,
}

impl Dialer {
    pub fn open(toml: &EmailToml, directory: &Path) -> Result<Self, BadSetting> {
        let server = toml.server.clone();
        let parts = server.rsplit_once(':').and_then(|(host, port)| Some((host, port.parse::<u16>().ok()?)));
        let Some((host, port)) = parts.filter(|(host, port)| *port > 0 && !host.contains('/')) else {
            return Err(bad("server", "write a host and a port, as in \"smtp.example.com:587\""));
        };

        let security =
            toml.security.unwrap_or(if port == TLS_PORT { Security::Tls } else { Security::Starttls });
        if security == Security::None {
            if !is_loopback(&server) {
                return Err(bad(
                    "security",
                    "only a server on loopback may be unencrypted; use starttls or tls",
                ));
            }
            if toml.ca_file.is_some() {
                return Err(bad("ca_file", "it has no effect without encryption; remove it"));
            }
            return Ok(Self { server, security, tls: None });
        }

        let read = |path: &Path| {
            files::read(path, CA_FILE_BYTES_MAX)
                .map_err(|error| bad("ca_file", format!("{} {error}", path.display())))
        };
        let roots = toml.ca_file.as_ref().map(|path| read(&directory.join(path))).transpose()?;
        let tls = ClientTls::https(roots.as_deref(), host.trim_matches(['[', ']']));
        Ok(Self { tls: Some(tls.map_err(|error| bad("", error))?), server, security })
    }

    /// Returns a stream that begins with a greeting.
    pub async fn dial(&self, name: &ClientId) -> Result<Box<dyn AsyncTokioStream>, String> {
        linkstead::crates::node::fetch::check_destination(&self.server)?;
        let mut stream = Network::machine().connect(&self.server).await.map_err(|error| error.to_string())?;
        let Some(tls) = &self.tls else {
            return Ok(Box::new(Connection { greeting: b"", stream: Secured::Plain(stream) }));
        };

        let mut greeting = &b""[..];
        if self.security == Security::Starttls {
            request_tls(&mut stream, name).await.map_err(|why| format!("failed to start TLS: {why}"))?;
            // A server does not repeat its greeting after the handshake, and `lettre` waits for one.
            greeting = b"220 ready\r\n";
        }

        let secured = tls.connect(stream, HANDSHAKE_TIMEOUT).await;
        let stream = secured.map_err(|error| format!("{error}; check email.security and email.ca_file"))?;
        Ok(Box::new(Connection { greeting, stream }))
    }
}

/// Any plaintext after the last reply is dropped with the buffer, so it cannot count as encrypted.
async fn request_tls(stream: &mut Stream, name: &ClientId) -> io::Result<()> {
    let mut reader = BufReader::new(stream.take(PREFACE_BYTES_MAX));
    for (command, code) in [("", "220"), (&format!("EHLO {name}\r\n"), "250"), ("STARTTLS\r\n", "220")] {
        reader.get_mut().get_mut().write_all(command.as_bytes()).await?;

        // A hyphen after the code announces another line.
        let mut line = String::new();
        while line.is_empty() || line.get(3..4) == Some("-") {
            line.clear();
            if reader.read_line(&mut line).await? == 0 {
                return Err(io::ErrorKind::UnexpectedEof.into());
            }
        }
        if !line.starts_with(code) {
            return Err(io::Error::other(format!(
                "the server replied {:.200?}; check email.security",
                line.trim()
            )));
        }
    }
    Ok(())
}

struct Connection {
    /// It is read before the stream.
    greeting: &'static [u8],
    stream: Secured<Stream>,
}

impl std::fmt::Debug for Connection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Connection")
    }
}

impl AsyncTokioStream for Connection {
    fn peer_addr(&self) -> io::Result<SocketAddr> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.greeting.is_empty() {
            return Pin::new(&mut self.stream).poll_read(cx, buf);
        }
        Pin::new(&mut self.greeting).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
