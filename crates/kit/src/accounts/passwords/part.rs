//! Registers login with a password.

use std::sync::Arc;

use super::{PasswordRequests, Passwords};
use crate::accounts::PASSWORD;
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables [accounts](Self::accounts), and login with a name or an email address and a password.
    pub fn passwords(self) -> Self {
        self.accounts().choice("logins", PASSWORD, "").part::<Passwords>()
    }
}

handle!(Passwords);

impl Part for Passwords {
    const NAME: &str = "passwords";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(PasswordRequests::open);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (PasswordRequests::CHANGE.name, Rate::Attempts),
        (PasswordRequests::VERIFY_EMAIL.name, Rate::Attempts),
        (PasswordRequests::CHANGE_EMAIL.name, Rate::Attempts),
        (PasswordRequests::CONFIRM_EMAIL.name, Rate::Attempts),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = None;
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
