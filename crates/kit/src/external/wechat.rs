//! Exchanges WeChat's login codes for the player's ID. The session key and the access token are discarded.

use std::fmt;

use linkstead::Result;
use linkstead::authentication::Credential;

use super::{Endpoint, required, subject, wrong_credential};
use crate::accounts::Verifier;

const CODE_BYTES_MAX: usize = 512;
/// The errors for a code that is invalid, used, of a blocked player, missing or expired. All others concern the
/// service or the game's settings.
const REFUSALS: [i64; 5] = [40029, 40163, 40226, 41008, 42003];

/// Verifies a WeChat login code, which is the credential's `secret`. The subject is the player's OpenID.
pub struct WeChat {
    app_id: String,
    app_secret: String,
    code_parameter: &'static str,
    subject_field: &'static str,
    endpoint: Endpoint,
}

impl fmt::Debug for WeChat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WeChat").field("app_id", &self.app_id).finish_non_exhaustive()
    }
}

impl WeChat {
    /// Accepts the codes of `wx.login` in a mini game or mini program.
    ///
    /// # Errors
    ///
    /// An argument is empty, or the system has no root certificates.
    pub fn mini_game(app_id: &str, app_secret: &str) -> Result<Self> {
        Self::new(app_id, app_secret, "https://api.weixin.qq.com/sns/jscode2session", "js_code")
    }

    /// Accepts the OAuth codes of a mobile app or a website.
    ///
    /// # Errors
    ///
    /// Same as [`mini_game`](Self::mini_game).
    pub fn app(app_id: &str, app_secret: &str) -> Result<Self> {
        Self::new(app_id, app_secret, "https://api.weixin.qq.com/sns/oauth2/access_token", "code")
    }

    /// Makes the UnionID the subject, which all apps of an Open Platform account share. A login without one fails,
    /// since its OpenID would give the player a second account.
    #[must_use]
    pub fn union_id(self) -> Self {
        Self { subject_field: "unionid", ..self }
    }

    /// Replaces the URL that exchanges a code.
    #[must_use]
    pub fn endpoint(self, endpoint: Endpoint) -> Self {
        Self { endpoint, ..self }
    }

    fn new(app_id: &str, app_secret: &str, url: &str, code_parameter: &'static str) -> Result<Self> {
        Ok(Self {
            app_id: required("the WeChat app ID", app_id)?,
            app_secret: required("the WeChat app secret", app_secret)?,
            code_parameter,
            subject_field: "openid",
            endpoint: Endpoint::new(url)?,
        })
    }
}

impl Verifier for WeChat {
    fn pin(&self) -> String {
        if self.subject_field == "unionid" {
            "UnionIDs".to_owned()
        } else {
            format!("OpenIDs of {}", self.app_id)
        }
    }

    async fn verify(&self, credential: &Credential) -> Result<String> {
        if !(1..=CODE_BYTES_MAX).contains(&credential.secret.len()) {
            return Err(wrong_credential(format_args!("a code has 1 to {CODE_BYTES_MAX} bytes")));
        }
        let parameters = [
            ("appid", self.app_id.as_str()),
            ("secret", &self.app_secret),
            (self.code_parameter, &credential.secret),
            ("grant_type", "authorization_code"),
        ];
        let reply = self.endpoint.get_json(&parameters).await?;
        match reply["errcode"].as_i64().unwrap_or(0) {
            0 if reply["is_snapshotuser"] == 1 => {
                Err(wrong_credential("the code is from a page's anonymous preview"))
            }
            0 => subject(&reply[self.subject_field]).ok_or_else(|| {
                self.endpoint.unavailable(format_args!("the response has no {}", self.subject_field))
            }),
            code if REFUSALS.contains(&code) => Err(wrong_credential(format_args!("WeChat error {code}"))),
            code => Err(self.endpoint.unavailable(format_args!("WeChat error {code}"))),
        }
    }
}
