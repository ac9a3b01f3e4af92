//! The tables `[stores]`, `[push]` and `[analytics]`.

use std::path::{Path, PathBuf};

use linkstead::crates::node::files;
use linkstead::embedding::BadSetting;
use linkstead_kit::Kit;
use linkstead_kit::external::OpenId;
use linkstead_kit::purchases::{AppStore, GooglePlay};
use linkstead_kit::push::Fcm;
use linkstead_kit::settings::AnalyticsSettings;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::file::Mistakes;
use crate::logins::endpoint;
use crate::secret::{FILE_BYTES_MAX, Secret, at_start, bad, of_key};

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Stores {
    /// The App Store, with its notifications at `/purchases/apple`.
    apple: Option<AppleStore>,
    /// Google Play, with its notifications at `/purchases/google`.
    google: Option<GoogleStore>,
}

impl Stores {
    pub fn is_empty(&self) -> bool {
        self.apple.is_none() && self.google.is_none()
    }

    pub fn check_services(&self, directory: &Path, mistakes: &mut Mistakes<'_>) {
        mistakes.add_below("stores.apple", self.apple.as_ref().map(|it| it.open(directory)).transpose());
        mistakes.add_below("stores.google", self.google.as_ref().map(|it| it.open(directory)).transpose());
    }

    pub fn add_to(&self, directory: &Path, mut kit: Kit) -> Kit {
        if let Some(store) = self.apple.clone() {
            let directory = directory.to_owned();
            kit = kit.purchases("apple", move |_| at_start("stores.apple", store.open(&directory)));
        }
        if let Some(store) = self.google.clone() {
            let directory = directory.to_owned();
            kit = kit.purchases("google", move |_| at_start("stores.google", store.open(&directory)));
        }
        kit
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct AppleStore {
    bundle_id: String,
    /// The path of `AppleRootCA-G3.cer`, or of certificates in PEM.
    roots: PathBuf,
}

impl AppleStore {
    fn open(&self, directory: &Path) -> Result<AppStore, BadSetting> {
        let path = directory.join(&self.roots);
        let roots = files::read(&path, FILE_BYTES_MAX);
        let roots = roots.map_err(|error| bad("roots", format!("{} {error}", path.display())))?;
        AppStore::new(&self.bundle_id, &roots).map_err(of_key(""))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct GoogleStore {
    /// The app's package name.
    package: String,
    /// The JSON key of a service account.
    key: Secret,
    /// The authenticated Pub/Sub push subscription that reports refunds.
    notifications: Option<Subscription>,
    /// Replaces the URL of the Play Developer API, for a reverse proxy.
    url: Option<String>,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Subscription {
    /// The audience of its tokens.
    audience: String,
    /// The address of its service account.
    email: String,
}

impl GoogleStore {
    fn open(&self, directory: &Path) -> Result<GooglePlay, BadSetting> {
        let Some(Subscription { audience, email }) = &self.notifications else {
            let why = "it is missing, so refunds would not arrive; create an authenticated Pub/Sub push subscription, and \
                       set its `audience` and `email` here";
            return Err(bad("notifications", why));
        };

        let store = GooglePlay::new(&self.package, &self.key.read("key", directory)?).map_err(of_key(""))?;
        let store = endpoint(self.url.as_ref())?.into_iter().fold(store, GooglePlay::endpoint);

        let tokens = OpenId::google(&[audience]).map_err(of_key("notifications.audience"))?;
        Ok(store.notifications(tokens, email))
    }
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Push {
    /// The Firebase project's ID.
    project: String,
    /// The JSON key of a service account that may send its messages.
    key: Secret,
    /// Replaces the URL of Firebase Cloud Messaging, for a reverse proxy.
    url: Option<String>,
}

impl Push {
    pub fn open(&self, directory: &Path) -> Result<Fcm, BadSetting> {
        let sender = Fcm::new(&self.project, &self.key.read("key", directory)?).map_err(of_key(""))?;
        Ok(endpoint(self.url.as_ref())?.into_iter().fold(sender, Fcm::endpoint))
    }

    pub fn add_to(&self, directory: &Path, kit: Kit) -> Kit {
        let push = self.clone();
        let directory = directory.to_owned();
        kit.push(move |_| at_start("push", push.open(&directory)))
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(crate) struct Analytics {
    /// The directory that gets a file of JSON lines for each batch.
    directory: Option<PathBuf>,
    /// The URL that gets a POST of JSON lines for each batch. It needs `https`, except on loopback.
    url: Option<String>,
    /// The header `Authorization` of those requests.
    authorization: Option<Secret>,
}

impl Analytics {
    pub fn open(&self, directory: &Path) -> Result<AnalyticsSettings, BadSetting> {
        let mut settings = AnalyticsSettings::default();
        settings.directory = self.directory.as_ref().map(|path| directory.join(path));
        settings.url.clone_from(&self.url);
        if let Some(secret) = &self.authorization {
            let text = secret.read("authorization", directory)?;
            settings.authorization =
                serde_json::from_value(text.into()).map_err(|error| bad("authorization", error))?;
        }

        settings.validate().map_err(|it| bad(it.key.rsplit('.').next().unwrap_or_default(), &it.why))?;
        Ok(settings)
    }

    /// Without its secret there is no destination, and the file's errors prevent a start.
    pub fn add_to(&self, directory: &Path, kit: Kit) -> Kit {
        self.open(directory).into_iter().fold(kit, Kit::analytics_to)
    }
}
