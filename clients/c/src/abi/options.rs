//! The options of a client.

use super::Text;

/// The options of linkstead_connect. Set all bytes to zero, then `size` and `url`. Every other text may be null, and
/// 0 selects a default. Without `account`, `token`, `fresh_tokens` and `method`, the client continues its saved login
/// or creates a guest.
#[repr(C)]
pub struct Options {
    /// sizeof(linkstead_options), which identifies the fields that the program knows.
    pub size: usize,
    /// The limit for connecting to one address and logging in; 10 s by default.
    pub connect_timeout_ms: u32,
    /// The limit for a reply; 10 s by default.
    pub request_timeout_ms: u32,
    /// The idle time before a keep-alive; 25 s by default.
    pub keep_alive_ms: u32,
    /// The silence after a request that starts a probe of the connection; 1 s by default.
    pub probe_ms: u32,
    /// How often a first login is repeated after a temporary failure.
    pub first_login_retries_max: u32,
    /// The failed reconnects in a row after which the client closes; unlimited by default.
    pub reconnect_tries_max: u32,
    /// Starts a new session after a reconnect instead of resuming the old one.
    pub no_resume: bool,
    /// Closes the client when its connection is lost.
    pub no_reconnect: bool,
    /// Disables probes.
    pub no_probes: bool,
    /// Requests the token of each login with a TOKEN_NEEDED event, as single-use tickets require.
    pub fresh_tokens: bool,
    /// `tcp://host:port`, `tls://host:port` or `quic://host:port`, or several with the same scheme, separated by commas.
    /// QUIC falls back to TLS, and needs a library with the feature `quic`.
    pub url: Text,
    /// The only CA certificates to trust, as PEM; by default those of the operating system.
    pub ca_pem: Text,
    /// The name in the gateways' certificate; by default the host of the URLs.
    pub server_name: Text,
    /// The account, for a gateway with open, ticket or JWT authentication.
    pub account: Text,
    /// The token of that account.
    pub token: Text,
    /// The login method, such as "password", for a game that keeps its own accounts.
    pub method: Text,
    /// The name for that method.
    pub name: Text,
    /// The secret for that method.
    pub secret: Text,
    /// The one-time code for that method.
    pub code: Text,
    /// The file that keeps the login between runs. Without it, the game receives SAVE_LOGIN events.
    pub storage_path: Text,
    /// The text of the latest SAVE_LOGIN event of an earlier run, or "" in the first. A guest needs it or the file.
    pub saved_login: Text,
    /// The game's version as "a.b.c.d".
    pub app_version: Text,
    /// The device's name, for a game that allows one session per device.
    pub device: Text,
    /// The SHA-256 hash of a development cluster's temporary QUIC certificate, in hexadecimal. With it, the fallback is
    /// plaintext unless `ca_pem` or `server_name` is set.
    pub quic_hash: Text,
}
