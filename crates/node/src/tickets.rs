//! Reads ticket key files and signs tickets for tools and bots. A gateway verifies them.

use std::path::Path;

use base::Account;
use wire::ticket::{BadKey, KEY_FILE_BYTES_MAX, Signer, Ticket};

use crate::files;

/// The default validity of a ticket.
pub const LIFE_SECONDS: u64 = 300;

/// Parses a ticket key file with `parse`, ignoring a byte order mark, text before the header and `#` comments.
///
/// # Errors
///
/// Returns the cause, which names the file's content if it is another kind of key.
pub fn parse_key_file<K>(bytes: &[u8], parse: fn(&str) -> Result<K, BadKey>) -> Result<K, String> {
    let (text, mut begun) = (net::pem::text(bytes), false);
    // Ignored lines become empty, so that errors have the file's line numbers.
    let lines = text.lines().map(str::trim).map(|line| {
        begun |= line.starts_with("linkstead ticket ");
        if begun && !line.starts_with('#') { line } else { "" }
    });
    parse(&lines.collect::<Vec<_>>().join("\n")).map_err(|error| match (&error, net::pem::describe(bytes)) {
        (BadKey::Header(_), Some(found)) => {
            format!("it holds {found}, but {error}; `linkstead ticket keygen` writes a private .key and a public .pub file")
        }
        _ => error.to_string(),
    })
}

/// Reads a private key that only its owner and group may read.
///
/// # Errors
///
/// Returns the path and the cause.
pub fn read_signer(path: &Path) -> Result<Signer, String> {
    let at = |why: &dyn std::fmt::Display| format!("{}: {why}", path.display());
    let text = files::read_secret(path, KEY_FILE_BYTES_MAX).map_err(|error| at(&error))?;
    parse_key_file(text.expose(), Signer::parse).map_err(|error| at(&error))
}

/// Signs a ticket that is valid from now for `seconds`, and returns it with its text.
///
/// # Errors
///
/// Fails if a field is too long.
pub fn issue(
    signer: &Signer,
    account: Account,
    audience: &str,
    seconds: u64,
    app_main: u16,
) -> Result<(Ticket, String), String> {
    let id = net::machine::random();
    let now = crate::clock::unix_seconds();
    let ticket = Ticket {
        kid: signer.kid(),
        issued: now,
        not_before: now,
        expires: now.saturating_add(seconds),
        id,
        app_main,
        audience: audience.to_owned(),
        account,
    };
    let text = ticket.sign(signer).map_err(|error| error.to_string())?;
    Ok((ticket, text))
}

/// Issues tickets with one key for one cluster.
#[derive(Debug, Clone)]
pub struct TicketIssuer {
    signer: Signer,
    audience: String,
}

impl TicketIssuer {
    /// `audience` is the cluster's name.
    pub fn new(signer: Signer, audience: &str) -> Self {
        Self { signer, audience: audience.to_owned() }
    }

    /// Returns a new ticket for `account`, valid for one login within five minutes.
    ///
    /// # Errors
    ///
    /// Fails if the account name is invalid.
    pub fn issue(&self, account: &str) -> Result<String, String> {
        let account = Account::new(account).map_err(|error| error.to_string())?;
        issue(&self.signer, account, &self.audience, LIFE_SECONDS, 0).map(|(_, text)| text)
    }
}
