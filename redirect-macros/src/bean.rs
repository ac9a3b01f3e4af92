//! `#[derive(Bean)]`: Zeze's encoding of a struct, and a `prost::Message` that uses it, so that the struct can be a
//! request, reply or push.

use darling::FromMeta;
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Data, DeriveInput, Field, Fields};

use crate::errors::Errors;
use crate::parse::Number;

#[derive(FromMeta)]
struct FieldArgs {
    id: Number,
}

pub fn derived(item: TokenStream) -> TokenStream {
    let item: DeriveInput = match syn::parse2(item) {
        Ok(item) => item,
        Err(error) => return error.to_compile_error(),
    };
    let mut errors = Errors::default();
    let declared = match &item.data {
        Data::Struct(data) if !matches!(data.fields, Fields::Unnamed(_)) => &data.fields,
        _ => {
            errors.add(item.ident.span(), "`Bean` is derived for a struct with named fields");
            return errors.or(TokenStream::new());
        }
    };
    let mut fields: Vec<(u32, &Field)> = Vec::new();
    for field in declared {
        match id(field) {
            None => errors.add(field.span(), "a bean's field needs one id of 1 or more: `#[bean(id = 1)]`"),
            Some(id) if fields.iter().any(|&(other, _)| other == id) => {
                errors.add(field.span(), format!("id {id} is already used by another field"));
            }
            Some(id) => fields.push((id, field)),
        }
    }
    fields.sort_by_key(|&(id, _)| id);
    let (bean, message) = (bean(&item, &fields), message(&item));
    errors.or(quote!(#bean #message))
}

fn id(field: &Field) -> Option<u32> {
    let attrs: Vec<_> = field.attrs.iter().filter(|attr| attr.path().is_ident("bean")).collect();
    let [attr] = attrs[..] else { return None };
    u32::try_from(FieldArgs::from_meta(&attr.meta).ok()?.id.0).ok().filter(|&id| id > 0)
}

fn bean(item: &DeriveInput, fields: &[(u32, &Field)]) -> TokenStream {
    let (name, (generics, arguments, bounds)) = (&item.ident, item.generics.split_for_impl());
    let ids: Vec<_> = fields.iter().map(|(id, _)| id).collect();
    let names: Vec<_> = fields.iter().map(|(_, field)| &field.ident).collect();
    let value = |Field { ty, .. }: &Field| quote_spanned!(ty.span()=> <#ty as ::linkstead::bean::Value>);
    let values: Vec<_> = fields.iter().map(|(_, field)| value(field)).collect();
    quote! {
        #[automatically_derived]
        impl #generics ::linkstead::bean::Bean for #name #arguments #bounds {
            fn zeroed() -> Self {
                Self { #(#names: #values::zero()),* }
            }

            fn write_fields(&self, _writer: &mut ::linkstead::bean::Writer<'_>) {
                #(_writer.field(#ids, &self.#names);)*
            }

            fn read_field(
                &mut self,
                id: u32,
                kind: u8,
                reader: &mut ::linkstead::bean::Reader<'_>,
            ) -> ::core::result::Result<(), ::linkstead::bean::BeanError> {
                match id {
                    #(#ids => #values::read(reader, kind).map(|value| self.#names = value),)*
                    _ => reader.skip(kind),
                }
            }
        }
    }
}

/// Overrides the methods that handle a whole message, so that protobuf's framing of fields is never used.
fn message(item: &DeriveInput) -> TokenStream {
    let (name, (generics, arguments, bounds)) = (&item.ident, item.generics.split_for_impl());
    let (prost, bean) = (quote!(::linkstead::prost), quote!(::linkstead::bean));
    let result = quote!(::core::result::Result<(), #prost::DecodeError>);
    quote! {
        #[automatically_derived]
        impl #generics #prost::Message for #name #arguments #bounds {
            fn encode_raw(&self, buf: &mut impl #prost::bytes::BufMut) {
                buf.put_slice(&#bean::Bean::to_bytes(self));
            }

            fn encoded_len(&self) -> usize {
                #bean::Bean::to_bytes(self).len()
            }

            fn merge(&mut self, mut buf: impl #prost::bytes::Buf) -> #result {
                *self = #bean::Bean::from_bytes(&buf.copy_to_bytes(buf.remaining()))?;
                ::core::result::Result::Ok(())
            }

            fn merge_field(
                &mut self,
                _: u32,
                _: #prost::encoding::WireType,
                _: &mut impl #prost::bytes::Buf,
                _: #prost::encoding::DecodeContext,
            ) -> #result {
                ::core::result::Result::Err(#bean::BeanError::InsideProtobuf.into())
            }

            fn clear(&mut self) {
                *self = #bean::Bean::zeroed();
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_beans_are_compile_errors() {
        let cases = [
            (quote! { enum A {} }, "a struct with named fields"),
            (quote! { struct A { a: i32 } }, "needs one id"),
            (quote! { struct A { #[bean(id = 0)] a: i32 } }, "needs one id"),
            (quote! { struct A { #[bean(id = 2)] a: i32, #[bean(id = 2)] b: i32 } }, "id 2 is already used"),
        ];
        for (item, expected) in cases {
            let text = derived(item).to_string();
            assert!(text.contains("compile_error") && text.contains(expected), "{text}");
        }
    }
}
