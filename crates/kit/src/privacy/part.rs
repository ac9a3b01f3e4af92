//! Registers export and erasure, which every game has.

use std::sync::Arc;

use super::support::PrivacySupport;
use super::{Privacy, PrivacyRequests};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

handle!(Privacy, privacy of "privacy");

impl Part for Privacy {
    const NAME: &str = "privacy";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(PrivacyRequests::open);
    const SUPPORT: Step = |builder| builder.module(PrivacySupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[(PrivacyRequests::EXPORT_DATA.name, Rate::Exports)];
    const PLAYER_DATA: Option<Erasure<Self>> = None;
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
