//! Verifies Steam tickets with the Web API's AuthenticateUserTicket. It checks neither ownership nor VAC bans.

use std::fmt;

use linkstead::Result;
use linkstead::authentication::Credential;

use super::{Endpoint, required, subject, wrong_credential};
use crate::accounts::Verifier;

const URL: &str = "https://partner.steam-api.com/ISteamUserAuth/AuthenticateUserTicket/v1/";
const TICKET_DIGITS_MAX: usize = 5_120;

/// Verifies a ticket of `GetAuthTicketForWebApi`. A credential's `secret` is the ticket in hexadecimal. The subject
/// is the 64-bit Steam ID of the player, even for a borrowed game.
pub struct Steam {
    app_id: String,
    publisher_key: String,
    identity: String,
    endpoint: Endpoint,
}

impl fmt::Debug for Steam {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Steam").field("app_id", &self.app_id).finish_non_exhaustive()
    }
}

impl Steam {
    /// `identity` is the text that the client passes to `GetAuthTicketForWebApi`. It keeps out the tickets that a
    /// player has given to other services.
    ///
    /// # Errors
    ///
    /// The key or the identity is empty, or the system has no root certificates.
    pub fn new(app_id: u32, publisher_key: &str, identity: &str) -> Result<Self> {
        Ok(Self {
            app_id: app_id.to_string(),
            publisher_key: required("the Steam publisher key", publisher_key)?,
            identity: required("the identity of Steam tickets", identity)?,
            endpoint: Endpoint::new(URL)?,
        })
    }

    /// Replaces the URL of AuthenticateUserTicket.
    #[must_use]
    pub fn endpoint(self, endpoint: Endpoint) -> Self {
        Self { endpoint, ..self }
    }
}

impl Verifier for Steam {
    fn pin(&self) -> String {
        "Steam".to_owned()
    }

    async fn verify(&self, credential: &Credential) -> Result<String> {
        let ticket = credential.secret.as_str();
        if !(1..=TICKET_DIGITS_MAX).contains(&ticket.len())
            || !ticket.bytes().all(|byte| byte.is_ascii_hexdigit())
        {
            return Err(wrong_credential(format_args!(
                "a ticket has 1 to {TICKET_DIGITS_MAX} hexadecimal digits"
            )));
        }
        let parameters = [
            ("key", self.publisher_key.as_str()),
            ("appid", &self.app_id),
            ("ticket", ticket),
            ("identity", &self.identity),
        ];
        let reply = self.endpoint.get_json(&parameters).await?;
        if let Some(code) = reply["response"]["error"]["errorcode"].as_i64() {
            return Err(wrong_credential(format_args!("Steam refused the ticket with error {code}")));
        }
        let player = &reply["response"]["params"];
        if player["publisherbanned"] == true {
            return Err(wrong_credential("the publisher has banned the player on Steam"));
        }
        let steam_id = subject(&player["steamid"]).filter(|_| player["result"] == "OK");
        steam_id.ok_or_else(|| self.endpoint.unavailable("the response confirms no Steam ID"))
    }
}
