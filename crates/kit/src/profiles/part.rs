//! Registers profiles, which every game has.

use std::sync::Arc;

use super::{ProfileRequests, ProfileSessions, Profiles};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

handle!(Profiles, profiles of "profiles");

impl Part for Profiles {
    const NAME: &str = "profiles";
    const MODULES: fn(Kit) -> Kit = |kit| {
        let constructors = kit.constructors.clone();
        let kit = kit.module(move |setup| ProfileRequests::open(setup, &constructors));
        kit.step(|builder| builder.session_hooks(ProfileSessions::open))
    };
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] =
        &[(ProfileRequests::SEARCH.name, Rate::Searches), (ProfileRequests::RENAME.name, Rate::Edits)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((0, "former_names", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
