//! Registers chat.

use std::sync::Arc;

use super::support::ChatSupport;
use super::{Chat, ChatRequests, ChatSessions};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};
use crate::support::PlayerDetails;

impl Kit {
    /// Enables direct chat and rooms, and chat in guilds and parties if those are enabled.
    pub fn chat(self) -> Self {
        self.part::<Chat>()
    }
}

handle!(Chat, chat of "chat");

impl Part for Chat {
    const NAME: &str = "chat";
    const MODULES: fn(Kit) -> Kit =
        |kit| kit.module(ChatRequests::open).step(|builder| builder.session_hooks(ChatSessions::open));
    const SUPPORT: Step = |builder| builder.module(ChatSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] =
        &[(ChatRequests::SEND.name, Rate::Lines), (ChatRequests::REPORT.name, Rate::Reports)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((50, "chat", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn PlayerDetails>(it);
}
