//! Collects compile errors, so that all of them are reported at once.

use proc_macro2::{Span, TokenStream};
use syn::Error;

/// The errors collected so far.
#[derive(Default)]
pub struct Errors(Option<Error>);

impl Errors {
    pub fn add(&mut self, at: Span, text: impl std::fmt::Display) {
        self.push(Error::new(at, text));
    }

    pub fn push(&mut self, error: Error) {
        match &mut self.0 {
            Some(first) => first.combine(error),
            None => self.0 = Some(error),
        }
    }

    /// Returns the errors, or `written` if there are none.
    pub fn or(self, written: TokenStream) -> TokenStream {
        self.0.map_or(written, |error| error.to_compile_error())
    }
}
