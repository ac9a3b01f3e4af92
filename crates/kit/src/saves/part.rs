//! Registers cloud saves.

use std::sync::Arc;

use super::support::SaveSupport;
use super::{SaveRequests, Saves};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables cloud saves.
    pub fn saves(self) -> Self {
        self.part::<Saves>()
    }
}

handle!(Saves, saves of "saves");

impl Part for Saves {
    const NAME: &str = "saves";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(SaveRequests::open);
    const SUPPORT: Step = |builder| builder.module(SaveSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] =
        &[(SaveRequests::WRITE.name, Rate::SaveWrites), (SaveRequests::READ.name, Rate::SaveReads)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((60, "saves", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
