//! `#[match_defaults]`: the items that an `impl Match` leaves out. A trait cannot give defaults to its types, or to
//! methods that need the state to be a message.

use proc_macro2::TokenStream;
use quote::ToTokens;
use syn::{Error, Ident, ImplItem, ItemImpl, parse_quote};

pub fn expand(args: TokenStream, item: TokenStream) -> syn::Result<TokenStream> {
    if !args.is_empty() {
        return Err(Error::new_spanned(args, "`#[match_defaults]` has no arguments"));
    }
    let mut block: ItemImpl = syn::parse2(item)?;
    if block.trait_.is_none() {
        return Err(Error::new_spanned(block.self_ty, "`#[match_defaults]` must be on `impl Match for …`"));
    }

    // One format's snapshot may well decode in another, as a wrong state.
    let has = |method: &str| block.items.iter().filter_map(name).any(|it| it == method);
    if has("snapshot") != has("restore") {
        return Err(Error::new_spanned(block.self_ty, "write both `snapshot` and `restore`, or neither"));
    }

    for default in defaults().items {
        if !block.items.iter().any(|item| name(item) == name(&default)) {
            block.items.push(default);
        }
    }
    Ok(block.into_token_stream())
}

fn defaults() -> ItemImpl {
    parse_quote! {
        impl Match for State {
            type Setup = ();
            type Reply = ();
            type External = ();
            type Event = ();
            type Summary = ();

            fn init(
                _: &mut ::linkstead::arena::Context<Self>,
                _: Self::Setup,
                _: &[::linkstead::arena::Seat],
            ) -> ::core::result::Result<Self, ::std::string::String> {
                ::core::result::Result::Ok(::core::default::Default::default())
            }

            fn tick(&mut self, _: &mut ::linkstead::arena::Context<Self>) {}

            fn snapshot(&self) -> ::std::vec::Vec<u8> {
                ::linkstead::prost::Message::encode_to_vec(self)
            }

            fn restore(snapshot: &[u8]) -> ::core::result::Result<Self, ::std::string::String> {
                ::linkstead::prost::Message::decode(snapshot).map_err(|error| ::std::string::ToString::to_string(&error))
            }
        }
    }
}

fn name(item: &ImplItem) -> Option<&Ident> {
    match item {
        ImplItem::Type(alias) => Some(&alias.ident),
        ImplItem::Fn(method) => Some(&method.sig.ident),
        _ => None,
    }
}
