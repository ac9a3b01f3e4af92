//! Registers mail.

use std::sync::Arc;

use super::support::MailSupport;
use super::{Mail, MailRequests};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables mail. Attachments need [`Hooks::grant`](crate::Hooks::grant).
    pub fn mail(self) -> Self {
        self.part::<Mail>()
    }
}

handle!(Mail, mail of "mail");

impl Part for Mail {
    const NAME: &str = "mail";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(MailRequests::open);
    const SUPPORT: Step = |builder| builder.module(MailSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((80, "mail", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
