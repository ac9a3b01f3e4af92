//! `#[derive(ErrorCode)]`: numbers, names and texts of a game's errors.

use proc_macro2::{Span, TokenStream};
use quote::quote;
use syn::{Attribute, Data, DeriveInput, Expr, Fields, Ident, Lit, Meta, Variant};

use crate::errors::Errors;
use crate::parse::{Number, bare};

/// Clients ignore a longer name.
const NAME_BYTES_MAX: usize = 64;

/// One variant.
struct Code<'a> {
    variant: &'a Ident,
    number: i32,
    name: String,
    text: String,
}

pub fn derived(item: TokenStream) -> TokenStream {
    let item: DeriveInput = match syn::parse2(item) {
        Ok(item) => item,
        Err(error) => return error.to_compile_error(),
    };
    let mut errors = Errors::default();
    let Data::Enum(data) = &item.data else {
        errors.add(item.ident.span(), "`ErrorCode` is derived for an enum: `enum Refusal { NoGold = 1 }`");
        return errors.or(TokenStream::new());
    };
    if data.variants.is_empty() {
        errors.add(item.ident.span(), "the enum needs at least one code, such as `NoGold = 1`");
    }
    let codes: Vec<_> = data.variants.iter().map(|variant| code(variant, &mut errors)).collect();
    for (index, code) in codes.iter().enumerate() {
        if let Some(first) = codes[..index].iter().find(|other| other.name == code.name) {
            let text = format!("`{}` also gets the name {}; rename one", first.variant, code.name);
            errors.add(code.variant.span(), text);
        }
    }
    errors.or(expand(&item.ident, &codes))
}

fn code<'a>(variant: &'a Variant, errors: &mut Errors) -> Code<'a> {
    let (at, name) = (variant.ident.span(), upper_snake_case(&bare(&variant.ident)));
    if !matches!(variant.fields, Fields::Unit) {
        errors.add(at, "an error code has no fields; add details for the log with `Error::detailed`");
    }
    if !name.is_ascii() || name.len() > NAME_BYTES_MAX {
        errors.add(at, format!("the name {name} must be ASCII and at most {NAME_BYTES_MAX} characters"));
    }
    let number = number(variant.discriminant.as_ref().map(|(_, value)| value), at, errors);
    Code { variant: &variant.ident, number, name, text: doc(&variant.attrs) }
}

fn number(given: Option<&Expr>, at: Span, errors: &mut Errors) -> i32 {
    let number = given.and_then(|given| <Number as darling::FromMeta>::from_expr(given).ok());
    match number {
        Some(Number(0)) => errors.add(at, "0 means success; use another number"),
        Some(_) => {}
        None => errors.add(at, "clients depend on the number, so write it as a 32-bit literal: `NoGold = 1`"),
    }
    number.map_or(0, |number| number.0)
}

/// Returns the first paragraph of the doc comment, on one line.
fn doc(attrs: &[Attribute]) -> String {
    let lines = attrs.iter().filter_map(|attr| match &attr.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => Some(text.value()),
            _ => None,
        },
        _ => None,
    });
    let paragraph: Vec<_> = lines.take_while(|line| !line.trim().is_empty()).collect();
    paragraph.join(" ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Converts `NoGold` to `NO_GOLD`, and `PVPClosed` to `PVP_CLOSED`.
fn upper_snake_case(name: &str) -> String {
    let letters: Vec<char> = name.chars().collect();
    let mut out = String::new();
    for (at, letter) in letters.iter().enumerate() {
        if at > 0 && letter.is_uppercase() && letters[at - 1] != '_' {
            let ends_acronym = letters.get(at + 1).is_some_and(|next| next.is_lowercase());
            if !letters[at - 1].is_uppercase() || ends_acronym {
                out.push('_');
            }
        }
        out.extend(letter.to_uppercase());
    }
    out
}

fn expand(ty: &Ident, codes: &[Code<'_>]) -> TokenStream {
    let described = codes.iter().map(
        |Code { number, name, text, .. }| quote!(::linkstead::requests::GameCode::new(#number, #name, #text)),
    );
    let described: Vec<_> = described.collect();
    let variants: Vec<_> = codes.iter().map(|code| code.variant).collect();
    let numbers = codes.iter().map(|code| code.number);
    quote! {
        #[automatically_derived]
        impl ::linkstead::ErrorCode for #ty {
            const CODES: &'static [::linkstead::requests::GameCode] = &[#(#described),*];

            fn describe(&self) -> ::linkstead::requests::GameCode {
                match self { #(Self::#variants => #described,)* }
            }

            fn from_code(code: i32) -> ::core::option::Option<Self> {
                match code {
                    #(#numbers => ::core::option::Option::Some(Self::#variants),)*
                    _ => ::core::option::Option::None,
                }
            }
        }

        #[automatically_derived]
        impl ::core::convert::From<#ty> for ::linkstead::Error {
            fn from(code: #ty) -> Self {
                Self::detailed(&code, "")
            }
        }

        ::linkstead::failure_from_code!(#ty);
    }
}
