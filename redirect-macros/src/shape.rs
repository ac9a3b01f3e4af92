//! Generates a message's shape: the tag, name and type of each field. Used by `#[derive(Shape)]` and
//! `#[derive(Record)]`.

use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::{ParseStream, Parser};
use syn::spanned::Spanned;
use syn::{Attribute, Data, DataEnum, DeriveInput, Error, Fields, Ident, Path, Token, Type, Variant};

use crate::errors::Errors;
use crate::former_names::{self, FormerName};
use crate::prost::{self, FieldAttr, FieldType};
use crate::record::text;

/// The `impl` of `#[derive(Shape)]`, or every mistake.
pub fn derived(item: TokenStream) -> TokenStream {
    let item: DeriveInput = match syn::parse2(item) {
        Ok(item) => item,
        Err(error) => return error.to_compile_error(),
    };
    let mut errors = Errors::default();
    let mut path = None;
    for attr in item.attrs.iter().filter(|attr| attr.path().is_ident("record")) {
        if let Err(error) = attr.parse_args_with(|input: ParseStream<'_>| of_crate(input, &mut path)) {
            errors.push(error);
        }
    }
    if !item.generics.params.is_empty() {
        errors.add(item.generics.span(), "a `Shape` type has no generic parameters: it is one message");
    }
    let written = match &item.data {
        Data::Enum(data) if is_enumeration(data) => {
            values(&item.ident, data, &root(path.as_ref()), &mut errors)
        }
        _ => implemented(&item, path.as_ref(), &mut errors),
    };
    errors.or(written)
}

fn is_enumeration(data: &DataEnum) -> bool {
    !data.variants.is_empty()
        && data.variants.iter().all(|variant| variant.discriminant.is_some() && variant.fields.is_empty())
}

/// `impl Values`, which lists the numbers and the names of an enumeration.
fn values(name: &Ident, data: &DataEnum, root: &TokenStream, errors: &mut Errors) -> TokenStream {
    let mut values = Vec::new();
    for Variant { ident, attrs, .. } in &data.variants {
        let present = ident.unraw().to_string();
        let was = earlier(attrs, &present, errors).into_iter().map(|was| was.name);
        values.push(quote!((Self::#ident as i32, &[#present #(, #was)*])));
    }

    quote! {
        #[automatically_derived]
        #[allow(deprecated)]
        impl #root::private::Values for #name {
            const VALUES: &'static [(i32, &'static [&'static str])] = &[#(#values),*];
        }
    }
}

/// With `#[derive(Shape)]` the attribute only takes `crate`, for the framework's own crates.
fn of_crate(input: ParseStream<'_>, path: &mut Option<Path>) -> syn::Result<()> {
    let name: Ident = input.call(Ident::parse_any)?;
    if name != "crate" {
        let text = format!("`{name}` is for records; a nested message takes no arguments");
        return Err(Error::new(name.span(), text));
    }
    input.parse::<Token![=]>()?;
    *path = Some(text(input)?.parse()?);
    Ok(())
}

/// Returns the path of the framework crate.
pub fn root(path: Option<&Path>) -> TokenStream {
    path.map_or_else(|| quote!(::linkstead::transactions), |path| quote!(#path))
}

/// `impl Shape`, for a struct of named or numbered fields or for the enum of a oneof.
pub fn implemented(item: &DeriveInput, path: Option<&Path>, errors: &mut Errors) -> TokenStream {
    let root = root(path);
    let lines = match &item.data {
        Data::Struct(data) => of_fields(&data.fields, &root, errors),
        Data::Enum(data) => data.variants.iter().map(|one| of_variant(one, &root, errors)).collect(),
        Data::Union(data) => {
            errors.add(data.union_token.span, "a union has no shape; a message is a struct");
            Vec::new()
        }
    };
    let name = &item.ident;
    quote! {
        #[automatically_derived]
        impl #root::Shape for #name {
            fn fields(out: &mut #root::private::Fields) {
                #(#lines)*
                let _ = out;
            }
        }
    }
}

fn of_fields(fields: &Fields, root: &TokenStream, errors: &mut Errors) -> Vec<TokenStream> {
    let mut lines = Vec::new();
    let mut next = 1;
    for (at, field) in fields.iter().enumerate() {
        let name = field.ident.as_ref().map_or_else(|| format!("_{at}"), |name| name.unraw().to_string());
        let span = field.ident.as_ref().map_or_else(|| field.ty.span(), Ident::span);
        let was = earlier(&field.attrs, &name, errors);
        match prost::read(&field.attrs, span) {
            Ok(attr) => {
                let tag = attr.tags.first().copied().unwrap_or(next);
                next = attr.tags.iter().max().copied().unwrap_or(tag).saturating_add(1);
                if attr.ty == FieldType::Oneof
                    && let Some(was) = was.first()
                {
                    let text = "a oneof has no name in the storage; put `was` on the variant of its enum";
                    errors.add(was.at, text);
                }
                lines.push(line(&attr, tag, &name, &was, &field.ty, root));
            }
            Err(error) => errors.push(error),
        }
    }
    lines
}

fn of_variant(variant: &Variant, root: &TokenStream, errors: &mut Errors) -> TokenStream {
    let span = variant.ident.span();
    let name = snake(&variant.ident.unraw().to_string());
    let was = earlier(&variant.attrs, &name, errors);
    let Some(field) = variant.fields.iter().next() else {
        let text = "an enum with a shape is a oneof: each variant holds one value; an enumeration needs none";
        errors.add(span, text);
        return TokenStream::new();
    };
    match prost::read(&variant.attrs, span) {
        Ok(attr) => match attr.tags.first() {
            Some(tag) => return line(&attr, *tag, &name, &was, &field.ty, root),
            None => errors.add(span, "a oneof variant needs a tag: `#[prost(uint64, tag = \"1\")]`"),
        },
        Err(error) => errors.push(error),
    }
    TokenStream::new()
}

/// Converts `BestScore` to `best_score`, so that a field keeps its name when it moves into a oneof.
fn snake(name: &str) -> String {
    let mut out = String::new();
    for (at, letter) in name.char_indices() {
        if letter.is_uppercase() && at > 0 {
            out.push('_');
        }
        out.extend(letter.to_lowercase());
    }
    out
}

/// Parses a field's former names.
fn earlier(attrs: &[Attribute], present: &str, errors: &mut Errors) -> Vec<FormerName> {
    let mut all = Vec::new();
    for attr in attrs.iter().filter(|attr| attr.path().is_ident("record")) {
        let read = |input: ParseStream<'_>| {
            while !input.is_empty() {
                let wrong = |at: Span| {
                    Error::new(at, "a field only takes its former name: `#[record(was = \"points\")]`")
                };
                let name: Ident = input.call(Ident::parse_any).map_err(|error| wrong(error.span()))?;
                if name != "was" {
                    return Err(wrong(name.span()));
                }
                input.parse::<Token![=]>().map_err(|_| wrong(name.span()))?;
                all.extend(former_names::names(&text(input)?));
                if !input.is_empty() {
                    input.parse::<Token![,]>()?;
                }
            }
            Ok(())
        };
        if let Err(error) = attr.meta.require_list().and_then(|list| read.parse2(list.tokens.clone())) {
            errors.push(error);
        }
    }
    let allowed = |c: u8| c.is_ascii_alphanumeric() || c == b'_';
    former_names::check(&all, present, "field", allowed, errors);
    all
}

/// One call that describes a field.
fn line(
    attr: &FieldAttr,
    tag: u32,
    name: &str,
    was: &[FormerName],
    ty: &Type,
    root: &TokenStream,
) -> TokenStream {
    let many = attr.many;
    let names = was.iter().map(|was| &was.name);
    let names = quote!(&[#name #(, #names)*]);
    let scalar = |name: &str| {
        let name = Ident::new(name, Span::call_site());
        quote!(#root::private::Scalar::#name)
    };
    // Spanned at the type, so that missing trait errors point there.
    let mut line = match &attr.ty {
        FieldType::Scalar(kind) => {
            let kind = scalar(kind);
            quote!(out.scalar(#tag, #names, #many, #kind);)
        }
        FieldType::Message => quote_spanned!(ty.span()=> out.message::<#ty>(#tag, #names, #many);),
        FieldType::Map(key, Some(value)) => {
            let (key, value) = (scalar(key), scalar(value));
            quote!(out.map(#tag, #names, #key, #value);)
        }
        FieldType::Map(key, None) => {
            let key = scalar(key);
            quote_spanned!(ty.span()=> out.map_of::<#ty>(#tag, #names, #key);)
        }
        FieldType::Oneof => quote_spanned!(ty.span()=> <#ty as #root::Shape>::fields(out);),
    };

    line.extend(enumeration(attr, root));
    line
}

/// The call that gives a field the values of its enum. `prost` reports an invalid path.
fn enumeration(attr: &FieldAttr, root: &TokenStream) -> Option<TokenStream> {
    let path: Path = syn::parse_str(attr.enumeration.as_ref()?).ok()?;
    let name = path.segments.last()?.ident.unraw().to_string();
    Some(quote! {{
        #[allow(unused_imports)]
        use #root::private::{Listed as _, Probed as _, Unknown as _};
        out.enumeration(#name, (&&&#root::private::ValuesOf::<#path>::NEW).values());
    }})
}
