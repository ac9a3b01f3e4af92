//! A game's error codes. Those of the framework are in [`code`](crate::code).

/// One error code of a game.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct GameCode {
    /// The number that clients receive; never 0.
    pub code: i32,
    /// The name, such as `NO_GOLD`.
    pub name: &'static str,
    /// The description.
    pub text: &'static str,
}

impl GameCode {
    /// Describes a code. Clients receive a name of up to 64 ASCII letters, digits and `_`.
    pub const fn new(code: i32, name: &'static str, text: &'static str) -> Self {
        Self { code, name, text }
    }
}

/// An enum of a game's error codes. Implemented by `#[derive(linkstead::ErrorCode)]`.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an enum of error codes",
    note = "add `#[derive(linkstead::ErrorCode)]` to it"
)]
pub trait ErrorCode: Sized {
    /// All codes, in the order of the variants.
    const CODES: &'static [GameCode];

    /// Returns this variant's number, name and text.
    fn describe(&self) -> GameCode;

    /// Returns the variant with this number.
    fn from_code(code: i32) -> Option<Self>;
}
