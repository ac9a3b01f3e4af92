//! The client requests that change a password or an email address.

use linkstead::prelude::*;

use super::Passwords;
use crate::messages::{ChangeEmail, ChangePassword, Empty, VerificationCode};

/// The module `Passwords`.
pub struct PasswordRequests(Passwords);

impl PasswordRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Passwords::open(setup).map(Self)
    }
}

#[module(id = 11203, name = "Passwords", choice = "hash_account", movable)]
impl PasswordRequests {
    /// Changes the password.
    #[handler]
    async fn change(&self, cx: &Cx, request: ChangePassword) -> Result<()> {
        self.0.change(cx, &request).await
    }

    /// Sends a code that verifies the account's email address.
    #[handler]
    async fn send_verification(&self, cx: &Cx, _request: Empty) -> Result<()> {
        self.0.send_verification(cx).await
    }

    /// Verifies the email address with the code that was sent to it.
    #[handler]
    async fn verify_email(&self, cx: &Cx, request: VerificationCode) -> Result<()> {
        self.0.verify_email(cx.account(), &request.code).await
    }

    /// Starts a change of the email address, which `confirm_email` completes.
    #[handler]
    async fn change_email(&self, cx: &Cx, request: ChangeEmail) -> Result<()> {
        self.0.change_email(cx, &request).await
    }

    /// Completes the change of the email address with its code.
    #[handler]
    async fn confirm_email(&self, cx: &Cx, request: VerificationCode) -> Result<()> {
        self.0.confirm_email(cx.account(), &request.code).await
    }
}
