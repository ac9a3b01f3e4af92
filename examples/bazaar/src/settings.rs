//! The bazaar's own settings: the `[game]` section of the configuration.

use linkstead::settings::Time;

/// The `[game]` section.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Settings {
    /// How long a finished parcel can still be queried.
    pub parcel_retention: Time,
}

impl Default for Settings {
    fn default() -> Self {
        Self { parcel_retention: Time::secs(60) }
    }
}
