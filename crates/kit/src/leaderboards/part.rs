//! Registers leaderboards.

use std::sync::Arc;

use super::bans::BanReview;
use super::support::BoardSupport;
use super::{Board, BoardRequests, Leaderboards};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables leaderboards, and adds boards that never start over.
    pub fn leaderboards(self, boards: impl IntoIterator<Item = Board>) -> Self {
        let add = |kit: Self, board: Board| kit.choice("boards", &board.name, board.order()).declare(board);
        boards.into_iter().fold(self, add).part::<Leaderboards>()
    }
}

handle!(Leaderboards, leaderboards of "leaderboards");

impl Part for Leaderboards {
    const NAME: &str = "leaderboards";
    const MODULES: fn(Kit) -> Kit =
        |kit| kit.module(BoardRequests::open).step(|builder| builder.session_hooks(BanReview::open));
    const SUPPORT: Step = |builder| builder.module(BoardSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (BoardRequests::TOP.name, Rate::Rankings),
        (BoardRequests::AROUND.name, Rate::Rankings),
        (BoardRequests::FRIENDS.name, Rate::Rankings),
        (BoardRequests::GUILD.name, Rate::Rankings),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((70, "leaderboards", |it| Arc::new(it.store.clone())));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
