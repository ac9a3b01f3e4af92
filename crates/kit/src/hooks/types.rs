//! The arguments and errors of hooks that belong to one part. Each part exports its own.

use linkstead::prelude::*;

/// The errors of logins and of the modules `Accounts` and `Passwords`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum AccountError {
    /// The name, password, device secret or token is wrong.
    WrongCredential = 1_120_201,
    /// The refresh token is revoked, replaced or expired; log in with another method.
    RefreshRefused = 1_120_202,
    /// The game does not offer this login method.
    UnknownMethod = 1_120_203,
    /// The service that validates the credential is unavailable; try again later.
    VerifierUnavailable = 1_120_204,
    /// The identity belongs to another account.
    IdentityTaken = 1_120_205,
    /// The account already has an identity of this method; unlink it first.
    AlreadyLinked = 1_120_206,
    /// The account has no identity of this method.
    NotLinked = 1_120_207,
    /// This is the account's only way to log in; link another first.
    LastIdentity = 1_120_208,
    /// The account has no such device.
    NoSuchDevice = 1_120_209,
    /// The password is too short.
    PasswordTooShort = 1_120_210,
    /// The password is too long.
    PasswordTooLong = 1_120_211,
    /// The login name is not an email address.
    InvalidEmail = 1_120_212,
    /// If the email address is known and verified, a reset code has been sent to it.
    CodeSent = 1_120_213,
    /// The code is wrong, used or expired.
    WrongCode = 1_120_214,
    /// The game has no `deliver_code` hook.
    CodesUnsupported = 1_120_215,
    /// The email address is already verified.
    AlreadyVerified = 1_120_216,
    /// This change needs a recent `Accounts.prove` on the same connection.
    ProofRequired = 1_120_217,
    /// The ID token or the credential has no nonce; if the sign-in SDK cannot set one, the game needs `Nonce::Unchecked`.
    NonceMissing = 1_120_218,
    /// The game has not set this method up to revoke authorizations.
    RevocationUnsupported = 1_120_219,
}

/// A code for [`Hooks::deliver_code`](crate::Hooks::deliver_code).
#[derive(Clone)]
#[non_exhaustive]
pub struct EmailCode {
    /// The account that has the address, or is changing to it.
    pub account: Account,
    /// One address, without spaces, line breaks or separators.
    pub email: String,
    /// Eight digits. Keep them out of logs.
    pub code: String,
    /// The use of the code.
    pub purpose: CodePurpose,
}

/// The use of an [`EmailCode`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum CodePurpose {
    /// For the request `Passwords.verify_email`.
    VerifyEmail,
    /// For a login with the method `reset`.
    ResetPassword,
    /// For the request `Passwords.confirm_email`. The code goes to the new address.
    ChangeEmail,
}

/// The errors of the module `Mail`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum MailError {
    /// The inbox has no such letter; it may have expired.
    NoSuchLetter = 1_125_001,
    /// The attachments have already been granted.
    AlreadyClaimed = 1_125_002,
    /// The letter has unclaimed attachments; claim them first.
    Unclaimed = 1_125_003,
    /// The game no longer has the goods of this attachment, or cannot grant them.
    UnknownAttachment = 1_125_004,
    /// An inbox is full of letters with unclaimed attachments.
    InboxFull = 1_125_005,
    /// The list of recipients is empty or too long.
    InvalidRecipientCount = 1_125_006,
    /// The letter has too many attachments.
    TooManyAttachments = 1_125_007,
    /// Too many letters to everyone have not expired yet.
    TooManyBroadcasts = 1_125_008,
    /// The letter would expire at once, or later than the game allows.
    InvalidExpiry = 1_125_009,
}

/// A store's request for the facts about a purchase, for the hook
/// [`consumption_requested`](crate::Hooks::consumption_requested).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct ConsumptionRequest {
    /// The name under which the game has added the store. The kit sets it.
    pub store: String,
    /// The notification's ID, which a repetition has too.
    pub id: String,
    /// The transaction ID of the kit's purchase.
    pub transaction: String,
    /// The transaction ID for the reply to the store.
    pub store_transaction: String,
    /// The buyer's reason, such as `UNINTENDED_PURCHASE`, or empty.
    pub reason: String,
    /// Whether it is a test purchase.
    pub is_sandbox: bool,
    /// The store's time of the request, in Unix milliseconds.
    pub requested_ms: u64,
}

/// The result of a season or of one of its brackets, for the hook [`season_ended`](crate::Hooks::season_ended).
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct SeasonEnd {
    /// The board's name.
    pub board: String,
    /// The season's start time, in Unix milliseconds.
    pub season: u64,
    /// From 1; 0 without brackets.
    pub bracket: u32,
    /// The players of the best 32 entries, best first, without those who are banned.
    pub winners: Vec<Account>,
}

/// The content of a notification: `Notification::new("Your turn").body("Bob has moved")`.
#[derive(Clone, PartialEq, Eq, prost::Message, Shape, serde::Serialize)]
#[non_exhaustive]
pub struct Notification {
    /// The first line. It is cut after 256 bytes.
    #[prost(string, tag = "1")]
    pub title: String,
    /// The text. It is cut after 1,024 bytes.
    #[prost(string, tag = "2")]
    pub body: String,
    /// Up to 512 bytes for the game's client, such as the match to open.
    #[prost(string, tag = "3")]
    pub data: String,
    /// `default`, or the name of a sound file in the app, in up to 64 bytes. Without one, iOS is silent.
    #[prost(string, tag = "4")]
    pub sound: String,
    /// The URL that a click opens, in up to 512 bytes. A browser needs `https`, and an app opens it itself.
    #[prost(string, tag = "5")]
    pub link: String,
    /// The ID of an Android notification channel, in up to 64 bytes.
    #[prost(string, tag = "6")]
    pub channel: String,
    /// The number on the app's icon. On iOS, 0 removes it and `None` keeps it.
    #[prost(uint32, optional, tag = "7")]
    pub badge_count: Option<u32>,
}
