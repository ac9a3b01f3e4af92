//! The arguments `index(…)` and `unique(…)` of a record: their syntax, and the constants that they generate.

use proc_macro2::TokenStream;
use quote::{format_ident, quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::ParseStream;
use syn::spanned::Spanned;
use syn::{Error, Fields, GenericArgument, Ident, Path, PathArguments, Token, Type, parenthesized, token};

use crate::errors::Errors;
use crate::former_names::NAME_BYTES_MAX;

/// The most fields of an index, which is the size of the largest tuple that is a key.
const FIELDS_MAX: usize = 4;
const INDEXES_MAX: usize = 16;
const USAGE: &str =
    "write an index as `index(by_price: item, price)` or `unique(by_name: str::to_lowercase(name))`";

/// `NAME: FIELD, … where FILTER`.
pub struct Index {
    pub name: Ident,
    is_unique: bool,
    fields: Vec<Field>,
    filter: Option<Path>,
}

/// `FIELD` or `FUNCTION(FIELD)`, with an optional `as TYPE`.
struct Field {
    name: Ident,
    normalize: Option<Path>,
    ty: Option<Type>,
}

/// Parses the parentheses after `index` or `unique`.
pub fn parse(input: ParseStream<'_>, keyword: &Ident) -> syn::Result<Index> {
    if !input.peek(token::Paren) {
        return Err(Error::new(keyword.span(), USAGE));
    }
    let inner;
    parenthesized!(inner in input);
    let index = parse_inner(&inner, keyword == "unique").map_err(|error| Error::new(error.span(), USAGE));
    // Unparsed tokens would be a second error.
    inner.parse::<TokenStream>()?;
    index
}

fn parse_inner(input: ParseStream<'_>, is_unique: bool) -> syn::Result<Index> {
    let name = input.parse()?;
    input.parse::<Token![:]>()?;
    let mut fields = vec![parse_field(input)?];
    while input.parse::<Option<Token![,]>>()?.is_some() && !input.is_empty() && !input.peek(Token![where]) {
        fields.push(parse_field(input)?);
    }
    let filter = input.parse::<Option<Token![where]>>()?.map(|_| input.parse()).transpose()?;
    if input.is_empty() { Ok(Index { name, is_unique, fields, filter }) } else { Err(input.error(USAGE)) }
}

fn parse_field(input: ParseStream<'_>) -> syn::Result<Field> {
    let path = input.call(Path::parse_mod_style)?;
    let parse_type =
        |input: ParseStream<'_>| input.parse::<Option<Token![as]>>()?.map(|_| input.parse()).transpose();
    if !input.peek(token::Paren) {
        return Ok(Field { name: path.require_ident()?.clone(), normalize: None, ty: parse_type(input)? });
    }
    let inner;
    parenthesized!(inner in input);
    let name = inner.parse()?;
    // The type may be on either side of the parenthesis.
    let ty = parse_type(&inner)?.or(parse_type(input)?);
    Ok(Field { name, normalize: Some(path), ty })
}

/// Validates the indexes, and takes their fields' types from the struct, if there is one.
pub fn resolve(indexes: &mut Vec<Index>, record: Option<&Fields>, errors: &mut Errors) {
    let mut names = Vec::new();
    for index in indexes.iter_mut() {
        let name = index.name.to_string();
        let is_allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'_';
        if name.len() > NAME_BYTES_MAX || !name.bytes().all(is_allowed) {
            errors.add(
                index.name.span(),
                format!("an index's name has 1 to {NAME_BYTES_MAX} letters a to z, digits and `_`"),
            );
        } else if names.contains(&name) {
            errors.add(index.name.span(), format!("the index `{name}` is declared twice"));
        } else if index.fields.len() > FIELDS_MAX || names.len() == INDEXES_MAX {
            errors.add(
                index.name.span(),
                format!("a table has at most {INDEXES_MAX} indexes of {FIELDS_MAX} fields each"),
            );
        }
        names.push(name);
        for field in index.fields.iter_mut().filter(|field| field.ty.is_none()) {
            let name = &field.name;
            field.ty = record
                .into_iter()
                .flatten()
                .find(|one| one.ident.as_ref() == Some(name))
                .map(|one| one.ty.clone());
            match (&field.ty, record) {
                (Some(_), _) => {}
                (None, Some(_)) => errors.add(name.span(), format!("the record has no field `{name}`")),
                (None, None) => {
                    errors.add(name.span(), format!("give the field's type, such as `{name} as String`"))
                }
            }
        }
    }
    indexes.retain(|index| {
        index.fields.len() <= FIELDS_MAX && index.fields.iter().all(|field| field.ty.is_some())
    });
}

/// Returns the item `INDEXES` of `impl Record`, and the `impl` with a constant for each index.
pub fn expand(indexes: &[Index], record: &Path, root: &TokenStream) -> (TokenStream, TokenStream) {
    if indexes.is_empty() {
        return Default::default();
    }
    let specs = indexes.iter().map(|index| index.spec(record, root));
    let constants = indexes.iter().enumerate().map(|(position, index)| {
        let constant = format_ident!("{}", index.name.to_string().to_uppercase(), span = index.name.span());
        let doc = format!("The index `{}`.", index.declaration());
        let value = index.value_type();
        let is_unique = index.is_unique;
        quote! {
            #[doc = #doc]
            #[allow(dead_code)]
            pub const #constant: #root::private::Index<Self, #value, #is_unique> = #root::private::Index::at(#position);
        }
    });
    let item = quote!(const INDEXES: &'static [#root::private::IndexSpec] = &[#(#specs),*];);
    (item, quote!(impl #record { #(#constants)* }))
}

impl Index {
    /// The stored definition. It has only the last segment of a path, so that a function can move.
    fn declaration(&self) -> String {
        let last = |path: &Path| path.segments.last().map(|last| last.ident.to_string()).unwrap_or_default();
        let fields = self.fields.iter().map(|field| match &field.normalize {
            Some(function) => format!("{}({})", last(function), field.name.unraw()),
            None => field.name.unraw().to_string(),
        });
        let kind = if self.is_unique { "unique" } else { "index" };
        let filter =
            self.filter.as_ref().map(|filter| format!(" where {}", last(filter))).unwrap_or_default();
        format!("{}={kind}({}{filter})", self.name, fields.collect::<Vec<_>>().join(", "))
    }

    fn value_type(&self) -> TokenStream {
        let types: Vec<_> = self.fields.iter().map(Field::value_type).collect();
        if let [one] = &types[..] { quote!(#one) } else { quote!((#(#types),*)) }
    }

    fn spec(&self, record: &Path, root: &TokenStream) -> TokenStream {
        let name = self.name.to_string();
        let is_unique = self.is_unique;
        let declaration = self.declaration();
        let value = self.value_type();
        let filter = self.filter.as_ref().map(|filter| quote!(#filter(record).then_some(())?;));
        let encode = self.fields.iter().map(|field| {
            let name = &field.name;
            let value = if field.optional().is_some() {
                quote!(record.#name.as_ref()?)
            } else {
                quote!(&record.#name)
            };
            // With the declared type, so that one which differs from the field's does not compile.
            let ty = field.value_type();
            quote!(<#ty as #root::Key>::encode(#value, out);)
        });
        let normalize = self.fields.iter().map(|field| {
            let ty = field.value_type();
            let normal = field.normalize.as_ref().map_or(
                quote!(::core::convert::identity),
                |function| quote_spanned!(function.span()=> |value: #ty| #function(&value)),
            );
            quote!(|value, out| #root::private::normalize::<#ty>(value, out, #normal))
        });
        quote! {
            #root::private::IndexSpec {
                name: #name,
                is_unique: #is_unique,
                declaration: #declaration,
                encode: &|record, out| {
                    let record = record.downcast_ref::<#record>()?;
                    #filter
                    #(#encode)*
                    ::core::option::Option::Some(())
                },
                fields: &[#(#normalize),*],
                describe: &#root::private::describe::<#value>,
            }
        }
    }
}

impl Field {
    /// Returns `T` if the field is an `Option<T>`.
    fn optional(&self) -> Option<&Type> {
        let Type::Path(path) = self.ty.as_ref()? else { return None };
        let last = path.path.segments.last().filter(|last| last.ident == "Option")?;
        let PathArguments::AngleBracketed(arguments) = &last.arguments else { return None };
        let GenericArgument::Type(inner) = arguments.args.first()? else { return None };
        Some(inner)
    }

    fn value_type(&self) -> Option<&Type> {
        self.optional().or(self.ty.as_ref())
    }
}
