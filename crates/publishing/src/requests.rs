//! The arguments of the operators' functions.

use release::Parts;
use schemars::JsonSchema;
use serde::Deserialize;

use crate::TABLES;
use crate::settings::Overrides;

#[derive(Deserialize, JsonSchema)]
pub struct Compare {
    #[serde(default = "tables")]
    pub(crate) subject: String,
    /// The hash of the earlier bundle. Without it, the result describes a publication of `to`.
    pub(crate) from: Option<String>,
    pub(crate) to: String,
    /// The time of that publication; by default now.
    pub(crate) at: Option<String>,
    /// The parts that it changes; by default those for which `to` was uploaded.
    pub(crate) parts: Option<Vec<String>>,
    /// Describes a rollback to that bundle instead.
    #[serde(default)]
    pub(crate) rollback: bool,
    /// The `next` of the previous page.
    #[serde(default)]
    pub(crate) skip: usize,
}

#[derive(Deserialize, JsonSchema)]
pub struct Publish {
    /// "tables", or a section of live settings.
    #[serde(default = "tables")]
    pub(crate) subject: String,
    pub(crate) hash: String,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    pub(crate) at: Option<String>,
    /// The tables to change, and "_code" for the scripts; by default those for which the bundle was uploaded.
    pub(crate) parts: Option<Vec<String>>,
    /// The `base` of `data.diff`. Only those parts change, and only if they are still as they were then.
    pub(crate) base: Option<Parts>,
    /// The names of the harms that it may do.
    #[serde(default)]
    pub(crate) accept: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Rollback {
    #[serde(default = "tables")]
    pub(crate) subject: String,
    /// By default the version before the last change of the restored parts.
    pub(crate) version: Option<u64>,
    /// The tables to restore, and "_code" for the scripts; by default all.
    pub(crate) parts: Option<Vec<String>>,
    /// Leaves the scripts as they are.
    #[serde(default)]
    pub(crate) keep_code: bool,
    /// The `base` of `data.diff`. Only those parts change, and only if they are still as they were then.
    pub(crate) base: Option<Parts>,
    /// The names of the harms that it may do.
    #[serde(default)]
    pub(crate) accept: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Set {
    /// A section of live settings, such as "game.event".
    pub(crate) subject: String,
    /// All overrides. Other keys return to their configured values.
    pub(crate) values: Overrides,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    pub(crate) at: Option<String>,
    /// The keys to change; by default all.
    pub(crate) keys: Option<Vec<String>>,
    /// The overrides that the author saw. Only the keys that differ from them change, and only if they are still as they
    /// were then.
    pub(crate) seen: Option<Overrides>,
    /// The names of the harms that it may do.
    #[serde(default)]
    pub(crate) accept: Vec<String>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Cancel {
    #[serde(default = "tables")]
    pub(crate) subject: String,
    pub(crate) number: u64,
}

#[derive(Deserialize, JsonSchema)]
pub struct BundleHash {
    /// The hash of a stored bundle of the tables.
    pub(crate) hash: String,
}

#[derive(Deserialize, JsonSchema)]
pub struct BundlePart {
    /// The hash of the whole bundle.
    pub(crate) hash: String,
    /// The size of the whole bundle.
    pub(crate) bytes: u32,
    /// The number of this part, from 0.
    pub(crate) position: u32,
    pub(crate) base64: String,
}

fn tables() -> String {
    TABLES.to_owned()
}
