//! `#[derive(Open)]`: a constructor that takes each field from the provider's `Setup`.

use darling::FromAttributes;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Data, DeriveInput, Field, Ident};

#[derive(FromAttributes)]
#[darling(attributes(open))]
struct FieldArgs {
    with: Option<syn::Path>,
    default: darling::util::Flag,
}

pub fn derived(item: TokenStream) -> darling::Result<TokenStream> {
    let item: DeriveInput = syn::parse2(item)?;
    let name = &item.ident;
    let Data::Struct(data) = &item.data else {
        return Err(darling::Error::custom("`Open` is derived for a struct").with_span(name));
    };

    let setup = Ident::new("_setup", proc_macro2::Span::mixed_site());
    let members = data.fields.members();
    let values = data.fields.iter().map(|field| value(field, &setup)).collect::<Result<Vec<_>, _>>()?;
    let (parameters, arguments, bounds) = item.generics.split_for_impl();
    Ok(quote! {
        impl #parameters #name #arguments #bounds {
            /// Opens the tables and handles.
            ///
            /// # Errors
            ///
            /// Fails if the storage cannot be opened, or the game has not declared a part that a field needs.
            pub fn open(#setup: &::linkstead::Setup) -> ::linkstead::Result<Self> {
                ::core::result::Result::Ok(Self { #(#members: #values),* })
            }
        }

        #[automatically_derived]
        impl #parameters ::linkstead::requests::FromSetup for #name #arguments #bounds {
            fn from_setup(setup: &::linkstead::Setup) -> ::linkstead::Result<Self> {
                Self::open(setup)
            }
        }
    })
}

fn value(field: &Field, setup: &Ident) -> darling::Result<TokenStream> {
    let FieldArgs { with, default } = FieldArgs::from_attributes(&field.attrs)?;
    let ty = &field.ty;
    Ok(match (with, default.is_present()) {
        (None, false) => {
            quote_spanned!(ty.span()=> <#ty as ::linkstead::requests::FromSetup>::from_setup(#setup)?)
        }
        (None, true) => quote_spanned!(ty.span()=> ::core::default::Default::default()),
        (Some(function), false) => quote_spanned!(function.span()=> #function(#setup)?),
        (Some(function), true) => {
            return Err(darling::Error::custom("use either `with` or `default`").with_span(&function));
        }
    })
}
