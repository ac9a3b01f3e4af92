//! Registers seasons.

use std::sync::Arc;

use super::goods::SeasonGoods;
use super::rules::Declared;
use super::{Season, SeasonRequests, Seasons};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::leaderboards::{Board, BoardSeasons};

impl Kit {
    /// Enables leaderboards, mail and seasons, and adds a board that starts empty in each season.
    pub fn seasons(self, board: Board, season: Season) -> Self {
        let name = board.name.clone();
        // This text is stored, so it must never change.
        let choice = format!("{}, with seasons", board.order());
        let kit = self.leaderboards([board]).choice("boards", &name, &choice);
        kit.declare(Declared(name, season)).mail().part::<Seasons>()
    }

    pub(crate) fn has_season_rewards(&self, board: &str) -> bool {
        self.registry.declared().any(|Declared(name, season)| name == board && season.has_rewards())
    }

    fn with_season_check(self) -> Self {
        self.step(|builder| builder.module(SeasonGoods::open))
    }
}

handle!(Seasons, seasons of "seasons");

impl Part for Seasons {
    const NAME: &str = "seasons";
    const MODULES: fn(Kit) -> Kit =
        |kit| kit.module(|setup| Seasons::open(setup).map(SeasonRequests)).last_step(Kit::with_season_check);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[];
    /// The part `leaderboards` has the entries.
    const PLAYER_DATA: Option<Erasure<Self>> = None;
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn BoardSeasons>(it);
}
