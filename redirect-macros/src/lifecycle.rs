//! `#[on_start]` and `#[on_stop]`: the hooks of a provider's start and shutdown.

use proc_macro2::TokenStream;
use quote::{format_ident, quote_spanned};
use syn::{ImplItemFn, ReturnType};

use crate::parse::Block;

/// The attributes. `Handlers` has a method of the same name for each.
pub const ATTRIBUTES: [&str; 2] = ["on_start", "on_stop"];

/// One function under one of the [`ATTRIBUTES`].
pub struct Hook {
    pub attribute: &'static str,
    pub method: ImplItemFn,
}

/// Generates the registrations of a block's hooks.
pub fn registrations(block: &Block) -> TokenStream {
    let registration = |Hook { attribute, method }: &Hook| {
        let (register, name) = (format_ident!("{attribute}"), &method.sig.ident);
        let ok = matches!(method.sig.output, ReturnType::Default)
            .then(|| quote_spanned!(name.span()=> ; ::core::result::Result::Ok(())));
        quote_spanned! {name.span()=>
            handlers.#register(|module, cx| async move { Self::#name(&module, &cx).await #ok });
        }
    };
    block.lifecycle.iter().map(registration).collect()
}
