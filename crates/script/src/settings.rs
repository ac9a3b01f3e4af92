//! The section `[game.scripts]`.

use std::collections::BTreeMap;

use linkstead::embedding::BadSetting;
use linkstead::settings::{Secret, Size, Time};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::budget::Limits;
use crate::fetch::Hosts;

pub(crate) const SECTION: &str = "game.scripts";

/// The limits of scripts, and what their actions may reach.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Settings {
    /// The processor time that a script may use without waiting, 10ms to 10s. It holds one of the provider's threads meanwhile.
    pub time_max: Time,
    /// The heap of one VM, 4MiB to 1GiB.
    pub heap_max: Size,
    /// The resident memory of each Node process that runs rooms, 128MiB to 16GiB. A room that fills it alone is aborted.
    pub room_memory_max: Size,
    /// The clients' actions that run at once on a provider, each with a VM. Further ones get BUSY. Routes and services each have as many again.
    pub actions_max: usize,
    /// How long an action may take, up to 5m.
    pub action_timeout: Time,
    /// The origins that `fetch` may request, such as `https://api.example.com`.
    pub hosts: Vec<String>,
    /// The values of an action's `secret`, by name.
    pub secrets: BTreeMap<String, Secret>,
    /// Whether development also runs the rules of matches in new VMs, and makes its other checks. Unless it is set, it does.
    pub fresh_vms: Option<bool>,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            time_max: Time::millis(500),
            heap_max: Size::mib(64),
            room_memory_max: Size::mib(512),
            actions_max: 64,
            action_timeout: Time::secs(30),
            hosts: Vec::new(),
            secrets: BTreeMap::new(),
            fresh_vms: None,
        }
    }
}

impl Settings {
    pub(crate) fn check(&self) -> Result<(), BadSetting> {
        let rules = [
            ("time_max", (Time::millis(10)..=Time::secs(10)).contains(&self.time_max), "use 10ms to 10s"),
            ("heap_max", (Size::mib(4)..=Size::mib(1_024)).contains(&self.heap_max), "use 4MiB to 1GiB"),
            (
                "room_memory_max",
                (Size::mib(128)..=Size::mib(16_384)).contains(&self.room_memory_max),
                "use 128MiB to 16GiB",
            ),
            ("actions_max", (1..=10_000).contains(&self.actions_max), "use 1 to 10,000"),
            (
                "action_timeout",
                (Time::millis(10)..=Time::secs(300)).contains(&self.action_timeout),
                "use 10ms to 5m",
            ),
        ];
        match rules.into_iter().find(|(_, holds, _)| !holds) {
            Some((key, _, why)) => Err(BadSetting::new(SECTION, key, why)),
            None => Hosts::new(&self.hosts).map(drop),
        }
    }

    pub(crate) fn check_mode(&self, is_development: bool) -> Result<(), BadSetting> {
        if self.fresh_vms == Some(true) && !is_development {
            let why = "delete it, because production always reuses VMs; a new build freezes its top level";
            return Err(BadSetting::new(SECTION, "fresh_vms", why));
        }
        Ok(())
    }

    /// An empty value, as that of an unset variable, would admit every caller of a route.
    pub(crate) fn secret(&self, name: &str) -> Option<&str> {
        self.secrets.get(name).map(Secret::expose).filter(|it| !it.is_empty())
    }

    pub(crate) fn limits(&self) -> Limits {
        Limits {
            time: self.time_max.0,
            heap_bytes: self.heap_max.0 as usize,
            name: "game.scripts.time_max",
            is_counted: false,
            has_stack_reserve: false,
            last_resort: None,
        }
    }
}
