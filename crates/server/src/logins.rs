//! The table `[logins]`. A client names its method by the key, such as `google`.

use std::collections::BTreeMap;
use std::path::Path;

use linkstead::embedding::BadSetting;
use linkstead_kit::Kit;
use linkstead_kit::accounts::Verifier;
use linkstead_kit::external::{AppleRevocation, Endpoint, Nonce, OpenId, Steam, WeChat};
use schemars::JsonSchema;
use serde::Deserialize;

use crate::file::Mistakes;
use crate::secret::{Secret, at_start, of_key};

/// The kit's own methods, and the keys of this table.
const TAKEN: [&str; 11] = [
    "guest", "refresh", "password", "register", "forgot", "reset", "apple", "google", "firebase", "steam",
    "wechat",
];

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Logins {
    /// Sign in with Apple.
    apple: Option<Apple>,
    /// Sign in with Google.
    google: Option<Google>,
    /// Firebase Authentication.
    firebase: Option<Firebase>,
    /// Steam's tickets for the Web API.
    steam: Option<SteamToml>,
    /// WeChat's login codes.
    wechat: Option<WeChatToml>,
    /// Other OpenID Connect issuers, by the name of their method.
    open_id: BTreeMap<String, Issuer>,
}

/// The keys of one identity provider.
trait Login: Clone + Send + 'static {
    type Verifier: Verifier;

    fn open(&self, directory: &Path) -> Result<Self::Verifier, BadSetting>;
}

impl Logins {
    pub fn is_empty(&self) -> bool {
        matches!(self, Self { apple: None, google: None, firebase: None, steam: None, wechat: None, open_id } if open_id.is_empty())
    }

    pub fn check(&self, mistakes: &mut Mistakes<'_>) {
        for name in self.open_id.keys() {
            let is_free = (1..=32).contains(&name.len()) && !TAKEN.contains(&name.as_str());
            let why = format!("use a name of 1 to 32 bytes other than {}", TAKEN.join(", "));
            mistakes.require(is_free, &format!("logins.open_id.{name}"), why);
        }
    }

    pub fn check_services(&self, directory: &Path, mistakes: &mut Mistakes<'_>) {
        let opened = [
            ("apple", self.apple.as_ref().map(|it| it.open(directory).map(drop))),
            ("google", self.google.as_ref().map(|it| it.open(directory).map(drop))),
            ("firebase", self.firebase.as_ref().map(|it| it.open(directory).map(drop))),
            ("steam", self.steam.as_ref().map(|it| it.open(directory).map(drop))),
            ("wechat", self.wechat.as_ref().map(|it| it.open(directory).map(drop))),
        ];
        for (name, opened) in opened {
            mistakes.add_below(&format!("logins.{name}"), opened.transpose());
        }
        for (name, issuer) in &self.open_id {
            mistakes.add_below(&format!("logins.open_id.{name}"), issuer.open(directory));
        }
    }

    pub fn add_to(&self, directory: &Path, mut kit: Kit) -> Kit {
        kit = add(kit, "apple", self.apple.as_ref(), directory);
        kit = add(kit, "google", self.google.as_ref(), directory);
        kit = add(kit, "firebase", self.firebase.as_ref(), directory);
        kit = add(kit, "steam", self.steam.as_ref(), directory);
        kit = add(kit, "wechat", self.wechat.as_ref(), directory);
        self.open_id.iter().fold(kit, |kit, (name, issuer)| add(kit, name, Some(issuer), directory))
    }
}

fn add(kit: Kit, name: &str, login: Option<&impl Login>, directory: &Path) -> Kit {
    let Some(login) = login.cloned() else { return kit };
    let table = format!("logins.{name}");
    let directory = directory.to_owned();

    kit.verifier(name, move |_| at_start(&table, login.open(&directory)))
}

/// Returns the endpoint of the key `url`, if it is set.
pub(crate) fn endpoint(url: Option<&String>) -> Result<Option<Endpoint>, BadSetting> {
    url.map(|url| Endpoint::new(url).map_err(of_key("url"))).transpose()
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum NonceToml {
    /// The token's nonce is the SHA-256 of the credential's code.
    #[default]
    Sha256,
    /// It equals the code.
    Plain,
    /// It is ignored, for a sign-in SDK that cannot set one.
    Unchecked,
}

impl From<NonceToml> for Nonce {
    fn from(nonce: NonceToml) -> Self {
        match nonce {
            NonceToml::Sha256 => Self::Sha256,
            NonceToml::Plain => Self::Plain,
            NonceToml::Unchecked => Self::Unchecked,
        }
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Apple {
    /// The bundle IDs and Services IDs.
    audiences: Vec<String>,
    #[serde(default)]
    nonce: NonceToml,
    /// The key that revokes a player's tokens before an erasure.
    revocation: Option<Revocation>,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Revocation {
    team_id: String,
    key_id: String,
    /// The `.p8` file.
    key: Secret,
    /// The redirect URI of each Services ID.
    #[serde(default)]
    redirect_uris: BTreeMap<String, String>,
}

impl Login for Apple {
    type Verifier = OpenId;

    fn open(&self, directory: &Path) -> Result<OpenId, BadSetting> {
        let verifier = OpenId::apple(&self.audiences).map_err(of_key("audiences"))?.nonce(self.nonce.into());
        let Some(Revocation { team_id, key_id, key, redirect_uris }) = &self.revocation else {
            return Ok(verifier);
        };

        let key = key.read("revocation.key", directory)?;
        let revocation = AppleRevocation::new(team_id, key_id, &key).map_err(of_key("revocation"))?;
        Ok(verifier
            .revocation(redirect_uris.iter().fold(revocation, |it, (id, uri)| it.redirect_uri(id, uri))))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Google {
    /// The client IDs.
    audiences: Vec<String>,
    #[serde(default)]
    nonce: NonceToml,
}

impl Login for Google {
    type Verifier = OpenId;

    fn open(&self, _: &Path) -> Result<OpenId, BadSetting> {
        Ok(OpenId::google(&self.audiences).map_err(of_key("audiences"))?.nonce(self.nonce.into()))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Firebase {
    /// The project's ID.
    project: String,
}

impl Login for Firebase {
    type Verifier = OpenId;

    fn open(&self, _: &Path) -> Result<OpenId, BadSetting> {
        OpenId::firebase(&self.project).map_err(of_key("project"))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Issuer {
    /// The claim `iss`.
    issuer: String,
    /// The accepted values of the claim `aud`.
    audiences: Vec<String>,
    /// The `jwks_uri` of the issuer's discovery document.
    keys_url: String,
    #[serde(default)]
    nonce: NonceToml,
}

impl Login for Issuer {
    type Verifier = OpenId;

    fn open(&self, _: &Path) -> Result<OpenId, BadSetting> {
        let keys = Endpoint::new(&self.keys_url).map_err(of_key("keys_url"))?;
        Ok(OpenId::new(&self.issuer, &self.audiences, keys).map_err(of_key(""))?.nonce(self.nonce.into()))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct SteamToml {
    app_id: u32,
    /// The text that the client passes to `GetAuthTicketForWebApi`.
    identity: String,
    /// The publisher's Web API key.
    key: Secret,
    /// Replaces Steam's URL, for a reverse proxy.
    url: Option<String>,
}

impl Login for SteamToml {
    type Verifier = Steam;

    fn open(&self, directory: &Path) -> Result<Steam, BadSetting> {
        let key = self.key.read("key", directory)?;
        let verifier = Steam::new(self.app_id, &key, &self.identity).map_err(of_key(""))?;
        Ok(endpoint(self.url.as_ref())?.into_iter().fold(verifier, Steam::endpoint))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct WeChatToml {
    #[serde(default)]
    kind: WeChatKind,
    app_id: String,
    /// The app's secret.
    secret: Secret,
    /// Whether a player is identified by the UnionID instead of the OpenID. Choose before the first release.
    #[serde(default)]
    union_id: bool,
    /// Replaces WeChat's URL, for a reverse proxy.
    url: Option<String>,
}

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum WeChatKind {
    /// The codes of `wx.login`.
    #[default]
    MiniGame,
    /// The OAuth codes of a mobile app or a website.
    App,
}

impl Login for WeChatToml {
    type Verifier = WeChat;

    fn open(&self, directory: &Path) -> Result<WeChat, BadSetting> {
        let secret = self.secret.read("secret", directory)?;
        let verifier = match self.kind {
            WeChatKind::MiniGame => WeChat::mini_game(&self.app_id, &secret),
            WeChatKind::App => WeChat::app(&self.app_id, &secret),
        };

        let verifier = verifier.map_err(of_key(""))?;
        let verifier = if self.union_id { verifier.union_id() } else { verifier };
        Ok(endpoint(self.url.as_ref())?.into_iter().fold(verifier, WeChat::endpoint))
    }
}
