//! The request fields that `once` and `route_by` refer to, by tag or by name.
//!
//! A macro cannot see the definition of a request, which is often generated from a `.proto` file. The
//! generated code therefore accesses a named field, so the compiler checks its name and type, and the provider
//! finds its tag at the start.

use darling::FromMeta;
use darling::util::SpannedValue;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{Expr, Ident};

use crate::parse::{Block, Handler, Number};

/// The value of `once` or `route_by`.
pub enum Field {
    Tag(i32),
    Name(Ident),
}

impl FromMeta for Field {
    fn from_expr(expr: &Expr) -> darling::Result<Self> {
        let wrong = || {
            let text = "write the name of a request field, such as `\"request\"`, or its tag, such as `1`";
            darling::Error::custom(text).with_span(expr)
        };
        // The compiler's suggestion for a misspelt field has no quotes.
        if let Expr::Path(path) = expr {
            return path.path.get_ident().cloned().map(Self::Name).ok_or_else(wrong);
        }
        let Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(text), .. }) = expr else {
            return Number::from_expr(expr).map(|tag| Self::Tag(tag.0)).map_err(|_| wrong());
        };
        // prost makes a raw identifier of a keyword, such as `r#type`.
        let name = text.value();
        let parsed = syn::parse_str::<Ident>(&name).or_else(|_| syn::parse_str(&format!("r#{name}")));
        let mut name = parsed.map_err(|_| wrong())?;
        name.set_span(text.span());
        Ok(Self::Name(name))
    }
}

/// Returns the tag if the field is given by tag, or else 0.
pub fn tag(field: Option<&SpannedValue<Field>>) -> u32 {
    match field.map(AsRef::as_ref) {
        Some(Field::Tag(tag)) => *tag as u32,
        _ => 0,
    }
}

/// Generates the call that marks the constant of a `once` handler, whose protocol has the ID `id`.
pub fn once_mark(handler: &Handler, id: &TokenStream) -> Option<TokenStream> {
    let field = handler.args.once.as_ref()?;
    Some(match field.as_ref() {
        Field::Tag(_) => {
            let tag = tag(Some(field));
            quote!(.with_once_tag(#tag))
        }
        Field::Name(_) => quote! {
            .with_computed_once_tag(|| {
                static TAG: ::std::sync::OnceLock<::core::primitive::u32> = ::std::sync::OnceLock::new();
                ::linkstead::private::RequestField::once_tag(&TAG, <Self as ::linkstead::requests::Module>::request_fields, #id)
            })
        },
    })
}

/// Generates `Module::request_fields`, unless no handler refers to a field.
pub fn method(block: &Block) -> Option<TokenStream> {
    let of_handler = |(index, handler): (usize, &Handler)| {
        let protocol = quote!(&<Self as ::linkstead::requests::Module>::DESCRIPTOR.protocols[#index]);
        let request = handler.request();
        let named = |function: TokenStream, name: &Ident| {
            let text = crate::parse::bare(name);
            quote_spanned! {name.span()=>
                ::linkstead::private::RequestField::#function(#protocol, #text, |request: &mut #request| &mut request.#name)
            }
        };
        let once = handler.args.once.as_ref().map(|field| match field.as_ref() {
            Field::Name(name) => named(quote!(once), name),
            Field::Tag(tag) => {
                let tag = *tag as u32;
                quote!(::linkstead::private::RequestField::once_by_tag(#protocol, #tag))
            }
        });
        let route_by = handler.args.route_by.as_ref().and_then(|field| match field.as_ref() {
            Field::Name(name) => Some(named(quote!(route_by), name)),
            Field::Tag(_) => None,
        });
        once.into_iter().chain(route_by)
    };
    let fields: Vec<_> = block.handlers.iter().enumerate().flat_map(of_handler).collect();
    (!fields.is_empty()).then(|| {
        quote! {
            fn request_fields() -> ::std::vec::Vec<::linkstead::private::RequestField> {
                ::std::vec![#(#fields),*]
            }
        }
    })
}
