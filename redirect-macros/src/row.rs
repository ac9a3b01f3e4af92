//! `#[derive(Row)]` and `#[derive(Choice)]`: the columns of a data table. `linkstead-data` reads and checks the cells.

#![allow(clippy::redundant_field_names, reason = "darling generates them")]

use darling::util::Flag;
use darling::{FromDeriveInput, FromField};
use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Data, DeriveInput, Fields, Ident, Path, Type, parse_quote};

use crate::parse::bare;

#[derive(FromDeriveInput)]
#[darling(attributes(row), supports(struct_named))]
struct Table {
    ident: Ident,
    data: darling::ast::Data<(), Column>,
    table: String,
    #[darling(multiple)]
    alias: Vec<String>,
    check: Option<Path>,
    /// For the tests of `linkstead-data`, which cannot depend on `linkstead`.
    #[darling(rename = "crate")]
    path: Option<Path>,
}

#[derive(FromField)]
#[darling(attributes(row))]
struct Column {
    ident: Option<Ident>,
    ty: Type,
    key: Flag,
    client: Flag,
    #[darling(multiple)]
    alias: Vec<String>,
    references: Option<Path>,
}

#[derive(FromDeriveInput)]
#[darling(attributes(row), supports(enum_any))]
struct Choice {
    #[darling(rename = "crate")]
    path: Option<Path>,
}

pub fn row(item: TokenStream) -> darling::Result<TokenStream> {
    let Table { ident, data, table, alias, check, path } = Table::from_derive_input(&syn::parse2(item)?)?;
    let path = path.unwrap_or_else(|| parse_quote!(::linkstead::data));
    let columns = data.take_struct().map(|fields| fields.fields).unwrap_or_default();
    let keys: Vec<_> = columns.iter().enumerate().filter(|(_, column)| column.key.is_present()).collect();
    let [(key_index, Column { ident: key, ty: key_type, .. }), ref further_keys @ ..] = keys[..] else {
        return Err(darling::Error::custom("mark at least one field with `#[row(key)]`").with_span(&ident));
    };
    let described = columns.iter().map(|column| describe(column, &path));
    let fields = columns.iter().map(|column| &column.ident);
    let indexes = 0..columns.len();
    let check =
        check.map(|rule| quote!(fn check(&self, check: &mut #path::Check<'_>) { #rule(self, check) }));
    let further_indexes = further_keys.iter().map(|(index, _)| index);
    let key_fields: Vec<_> = keys.iter().map(|(_, column)| *column).collect();
    let composite = (keys.len() > 1).then(|| composite_key(&ident, &key_fields, &path));
    let compare = composite.as_ref().map(|_| {
        let names = key_fields.iter().map(|column| &column.ident);
        quote! {
            fn compare_keys(&self, other: &Self) -> ::core::cmp::Ordering {
                ::core::cmp::Ordering::Equal #(.then_with(|| ::core::cmp::Ord::cmp(&self.#names, &other.#names)))*
            }
        }
    });
    Ok(quote! {
        #composite

        #[automatically_derived]
        impl #path::Row for #ident {
            type Key = #key_type;
            const TABLE: &'static str = #table;
            const ALIASES: &'static [&'static str] = &[#(#alias),*];
            const COLUMNS: &'static [#path::private::Column] = &[#(#described),*];
            const KEY_COLUMN: usize = #key_index;
            const FURTHER_KEY_COLUMNS: &'static [usize] = &[#(#further_indexes),*];

            fn key(&self) -> &#key_type {
                &self.#key
            }

            fn from_values(values: &[#path::private::Value]) -> ::core::option::Option<Self> {
                ::core::option::Option::Some(Self { #(#fields: #path::Field::from_value(values.get(#indexes)?)?),* })
            }

            #compare
            #check
        }
    })
}

/// Each part is borrowed as `Data::get` borrows a key, so that a `&str` finds a `String`.
fn composite_key(row: &Ident, keys: &[&Column], path: &Path) -> TokenStream {
    let parts: Vec<_> = (0..keys.len()).map(|at| format_ident!("__Part{at}")).collect();
    let positions = (0..keys.len()).map(syn::Index::from);
    let names = keys.iter().map(|column| &column.ident);
    let types = keys.iter().map(|column| &column.ty);
    quote! {
        #[automatically_derived]
        impl<'a, #(#parts: ::core::cmp::Ord + ?::core::marker::Sized),*> #path::CompositeKey<(#(&'a #parts),*)> for #row
        where
            #(#types: ::core::borrow::Borrow<#parts>),*
        {
            fn compare_parts(&self, parts: &(#(&'a #parts),*)) -> ::core::cmp::Ordering {
                ::core::cmp::Ordering::Equal #(.then_with(|| {
                    <#parts as ::core::cmp::Ord>::cmp(::core::borrow::Borrow::borrow(&self.#names), parts.#positions)
                }))*
            }
        }
    }
}

fn describe(column: &Column, path: &Path) -> TokenStream {
    let Column { ty, alias, .. } = column;
    let name = column.ident.as_ref().map(bare);
    let is_client = column.client.is_present();
    let references = match &column.references {
        Some(row) => quote!(::core::option::Option::Some(<#row as #path::Row>::TABLE)),
        None => quote!(::core::option::Option::None),
    };
    let kind = quote_spanned!(ty.span()=> <#ty as #path::Field>::KIND);
    quote!(#path::private::Column {
        name: #name, aliases: &[#(#alias),*], kind: #kind, is_client: #is_client, references: #references,
    })
}

pub fn choice(item: TokenStream) -> darling::Result<TokenStream> {
    let item: DeriveInput = syn::parse2(item)?;
    let path = Choice::from_derive_input(&item)?.path.unwrap_or_else(|| parse_quote!(::linkstead::data));
    let ident = &item.ident;
    let variants = match &item.data {
        Data::Enum(data) if data.variants.iter().all(|it| matches!(it.fields, Fields::Unit)) => {
            &data.variants
        }
        _ => return Err(darling::Error::custom("a choice has no fields; use `Json<T>`").with_span(ident)),
    };
    let idents = variants.iter().map(|variant| &variant.ident);
    let names: Vec<String> = idents.clone().map(bare).collect();
    // An implicit number would change when a variant is inserted.
    let numbers = variants.iter().map(|syn::Variant { ident, discriminant, .. }| match discriminant {
        Some(_) => quote!(::core::option::Option::Some(Self::#ident as i64)),
        None => quote!(::core::option::Option::None),
    });
    Ok(quote! {
        #[automatically_derived]
        impl #path::Field for #ident {
            const KIND: #path::private::Kind = #path::private::Kind::Choice(&[#((#names, #numbers)),*]);

            fn from_value(value: &#path::private::Value) -> ::core::option::Option<Self> {
                match value.as_str()? {
                    #(#names => ::core::option::Option::Some(Self::#idents),)*
                    _ => ::core::option::Option::None,
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistakes_name_the_remedy() {
        let error = |result: darling::Result<TokenStream>| result.unwrap_err().to_string();
        assert!(
            error(row(quote!(
                #[row(table = "a")]
                struct A {
                    id: u32,
                }
            )))
            .contains("`#[row(key)]`")
        );
        assert!(
            error(row(quote!(
                struct A {
                    #[row(key)]
                    id: u32,
                }
            )))
            .contains("table")
        );
        assert!(
            error(choice(quote!(
                enum A {
                    B(u32),
                }
            )))
            .contains("Json<T>")
        );
    }
}
