//! Registers login with a password.

use std::sync::Arc;

use linkstead::prelude::*;

use super::mailer::MakeMailer;
use super::{CodePurpose, EmailText, Mailer, PasswordRequests, Passwords};
use crate::accounts::PASSWORD;
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables [accounts](Self::accounts), and login with a name or an email address and a password.
    pub fn passwords(self) -> Self {
        self.accounts().choice("logins", PASSWORD, "").part::<Passwords>()
    }

    /// Enables [passwords](Self::passwords), and sends their codes by email, unless the hook
    /// [`deliver_code`](crate::Hooks::deliver_code) delivers them. `make` builds each provider's mailer, and cannot open
    /// the kit's handles. A later call replaces the mailer.
    pub fn mailer<M: Mailer>(self, make: impl Fn(&Setup) -> Result<M> + Send + Sync + 'static) -> Self {
        let make: MakeMailer = Box::new(move |setup| Ok(Arc::new(make(setup)?)));
        self.passwords().declare(make)
    }

    /// Replaces the text of the emails that the [mailer](Self::mailer) gets for one purpose.
    pub fn email_text(self, purpose: CodePurpose, text: EmailText) -> Self {
        self.declare((purpose, text))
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
