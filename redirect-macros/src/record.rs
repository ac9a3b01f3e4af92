//! `#[derive(Record)]` and `impl_record!`: parses and validates a table's arguments, and generates the impls.

use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::ext::IdentExt;
use syn::parse::{ParseStream, Parser};
use syn::spanned::Spanned;
use syn::{Data, DeriveInput, Error, Fields, Ident, LitBool, LitInt, LitStr, Path, Token, Type};

use crate::errors::Errors;
use crate::former_names::{self, FormerName, NAME_BYTES_MAX};
use crate::index::{self, Index};
use crate::shape;

/// The arguments of `#[record(…)]`. `crate` is for the framework's own crates, which cannot depend on
/// `linkstead`.
const ARGUMENTS: &[&str] = &[
    "table",
    "id",
    "key",
    "durability",
    "history",
    "write_back",
    "erasure",
    "export",
    "was",
    "index",
    "unique",
    "removed_index",
];
const DURABILITIES: &[(&str, &str)] =
    &[("memory", "Memory"), ("grouped", "Grouped"), ("sync", "Sync"), ("outbox", "Outbox")];
const ERASURES: &[(&str, &str)] = &[("erased", "Erased"), ("kept", "Kept")];
const EXPORTS: &[(&str, &str)] = &[("shown", "Shown"), ("hidden", "Hidden")];
/// Ids from here on are reserved for the framework.
const ID_END: u32 = 1 << 31;
/// Ids from here on are used by the framework, for tables whose names begin with `_`.
const ID_OURS: u32 = 0xf000_0000;
/// The ids of `linkstead-kit`, for tables whose names begin with `kit_`.
const IDS_KIT: std::ops::RangeInclusive<u32> = 0xf100_0000..=0xf100_ffff;

/// The parsed arguments with their spans. `None` if absent or unparsable.
#[derive(Default)]
struct Arguments {
    table: Option<LitStr>,
    id: Option<(u32, Span)>,
    key: Option<Type>,
    durability: Option<LitStr>,
    history: Option<LitBool>,
    write_back: Option<LitBool>,
    /// This and the next are variants of their enums.
    erasure: Option<Ident>,
    export: Option<Ident>,
    path: Option<Path>,
    /// The table's former names.
    was: Vec<FormerName>,
    indexes: Vec<Index>,
    removed_indexes: Vec<LitStr>,
    /// The names of all given arguments, including unparsable ones.
    given: Vec<Ident>,
}

/// The two `impl`s, or every mistake.
pub fn derived(item: TokenStream) -> TokenStream {
    let item: DeriveInput = match syn::parse2(item) {
        Ok(item) => item,
        Err(error) => return error.to_compile_error(),
    };
    let mut errors = Errors::default();
    kind(&item, &mut errors);
    let mut arguments = Arguments::default();
    for attr in item.attrs.iter().filter(|attr| attr.path().is_ident("record")) {
        let read = |input: ParseStream<'_>| {
            all(input, &mut arguments, &mut errors);
            Ok(())
        };
        if let Err(error) = attr.meta.require_list().and_then(|list| read.parse2(list.tokens.clone())) {
            errors.push(error);
        }
    }
    for (noun, argument) in missing(&arguments) {
        errors.add(item.ident.span(), format!("a record's table needs {noun}: `#[record({argument})]`"));
    }
    values(&arguments, &mut errors);
    let fields = if let Data::Struct(data) = &item.data { &data.fields } else { &Fields::Unit };
    index::resolve(&mut arguments.indexes, Some(fields), &mut errors);
    let shape = match &item.data {
        Data::Struct(data)
            if item.generics.params.is_empty() && !matches!(data.fields, Fields::Unnamed(_)) =>
        {
            shape::implemented(&item, arguments.path.as_ref(), &mut errors)
        }
        // Already reported.
        _ => TokenStream::new(),
    };
    match expand(&item.ident.into(), &arguments) {
        Some(expanded) => errors.or(quote!(#expanded #shape)),
        None => errors.or(TokenStream::new()),
    }
}

/// Returns the `impl Record` of `impl_record!`, or every mistake. The message already has its shape.
pub fn declared(input: TokenStream) -> TokenStream {
    let mut errors = Errors::default();
    let mut arguments = Arguments::default();
    let read = |input: ParseStream<'_>| {
        let usage = "begin with the message: `impl_record!(Score, table = \"score\", id = 101, key = u64)`";
        let start = input.span();
        let name = input.parse::<Path>().ok().filter(|_| input.is_empty() || input.peek(Token![,]));
        let name = name.ok_or_else(|| Error::new(start, usage))?;
        input.parse::<Option<Token![,]>>()?;
        all(input, &mut arguments, &mut errors);
        Ok(name)
    };
    let name = match read.parse2(input) {
        Ok(name) => name,
        Err(error) => return error.to_compile_error(),
    };
    for (noun, argument) in missing(&arguments) {
        errors.add(name.span(), format!("a record's table needs {noun}: `{argument}`"));
    }
    values(&arguments, &mut errors);
    index::resolve(&mut arguments.indexes, None, &mut errors);
    errors.or(expand(&name, &arguments).unwrap_or_default())
}

fn kind(item: &DeriveInput, errors: &mut Errors) {
    let (name, text) = (&item.ident, "a record is a struct with named fields");
    match &item.data {
        Data::Struct(data) if matches!(data.fields, Fields::Unnamed(_)) => {
            errors.add(
                data.fields.span(),
                format!("{text}; give each field a name, and a tag with `#[prost(…)]`"),
            );
        }
        Data::Struct(_) => {}
        Data::Enum(data) => {
            let more = format!(
                "put `{name}` into one as a field: `#[prost(oneof = …)]` or `#[prost(enumeration = …)]`"
            );
            errors.add(data.enum_token.span, format!("{text}; {more}"));
        }
        Data::Union(data) => errors.add(data.union_token.span, text),
    }
    if !item.generics.params.is_empty() {
        errors.add(item.generics.span(), "a record has no generic parameters: its table holds one type");
    }
}

/// Parses `name = value, …`. After an error, parsing resumes at the next argument.
fn all(input: ParseStream<'_>, arguments: &mut Arguments, errors: &mut Errors) {
    let begins = || input.peek(Ident::peek_any) && input.peek2(Token![=]);
    while !input.is_empty() {
        if let Err(error) = one(input, arguments) {
            errors.push(error);
            while !input.is_empty() && !input.peek(Token![,]) && !begins() {
                // Parsing a token tree cannot fail.
                let _ = input.parse::<proc_macro2::TokenTree>();
            }
        }
        if input.peek(Token![,]) {
            let _ = input.parse::<Token![,]>();
        }
    }
}

fn one(input: ParseStream<'_>, arguments: &mut Arguments) -> syn::Result<()> {
    let spelled = "write each argument with its name, such as `id = 101`";
    let name: Ident = input.call(Ident::parse_any).map_err(|error| Error::new(error.span(), spelled))?;
    let word = name.to_string();
    if word != "crate" && !ARGUMENTS.contains(&word.as_str()) {
        return Err(unknown(&name, &word));
    }
    if word == "index" || word == "unique" {
        arguments.indexes.push(index::parse(input, &name)?);
        return end_of_argument(input, &word);
    }
    if word != "was" && word != "removed_index" && arguments.given.contains(&name) {
        return Err(Error::new(name.span(), format!("`{word}` is given twice")));
    }
    arguments.given.push(name.clone());
    let value = match word.as_str() {
        "id" => "a whole number",
        "key" => "a type",
        "history" | "write_back" => "true or false",
        _ => "a string literal",
    };
    input
        .parse::<Token![=]>()
        .map_err(|_| Error::new(name.span(), format!("`{word}` needs {value}: `{}`", example(&word))))?;
    match word.as_str() {
        "table" => arguments.table = Some(text(input)?),
        "durability" => arguments.durability = Some(text(input)?),
        "history" => arguments.history = Some(flag(input, &word)?),
        "write_back" => arguments.write_back = Some(flag(input, &word)?),
        "erasure" => arguments.erasure = Some(choice(input, ERASURES)?),
        "export" => arguments.export = Some(choice(input, EXPORTS)?),
        "was" => arguments.was.extend(former_names::names(&text(input)?)),
        "removed_index" => arguments.removed_indexes.push(text(input)?),
        "crate" => arguments.path = Some(text(input)?.parse()?),
        "id" => arguments.id = Some(number(input)?),
        _ => {
            let wrong =
                |error: Error| Error::new(error.span(), "write a type, without quotes, such as `key = u64`");
            arguments.key = Some(input.parse().map_err(wrong)?);
        }
    }
    end_of_argument(input, &word)
}

fn end_of_argument(input: ParseStream<'_>, word: &str) -> syn::Result<()> {
    if input.is_empty() || input.peek(Token![,]) {
        return Ok(());
    }
    Err(input.error(format!("expected a comma after the value of `{word}`")))
}

fn unknown(name: &Ident, word: &str) -> Error {
    let near = darling::Error::unknown_field_with_alts(word, ARGUMENTS).to_string();
    let known = ARGUMENTS.iter().map(|known| format!("`{known}`")).collect::<Vec<_>>().join(", ");
    let begin =
        if near.ends_with('?') { format!("{near} There") } else { format!("Unknown field: `{word}`; there") };
    Error::new(name.span(), format!("{begin} are {known}"))
}

fn example(word: &str) -> &'static str {
    match word {
        "table" => "table = \"score\"",
        "id" => "id = 101",
        "key" => "key = u64",
        "durability" => "durability = \"sync\"",
        "history" => "history = true",
        "write_back" => "write_back = true",
        "erasure" => "erasure = \"kept\"",
        "export" => "export = \"hidden\"",
        "was" => "was = \"points\"",
        "removed_index" => "removed_index = \"by_name\"",
        _ => "crate = \"tables\"",
    }
}

pub(crate) fn text(input: ParseStream<'_>) -> syn::Result<LitStr> {
    input.parse().map_err(|error: Error| Error::new(error.span(), "write a string literal"))
}

/// Parses one of two words, and returns its variant.
fn choice(input: ParseStream<'_>, choices: &[(&str, &str)]) -> syn::Result<Ident> {
    let given = text(input)?;
    match choices.iter().find(|(word, _)| *word == given.value()) {
        Some((_, variant)) => Ok(Ident::new(variant, Span::call_site())),
        None => Err(Error::new(given.span(), format!("expected {:?} or {:?}", choices[0].0, choices[1].0))),
    }
}

fn flag(input: ParseStream<'_>, word: &str) -> syn::Result<LitBool> {
    input
        .parse()
        .map_err(|error: Error| Error::new(error.span(), format!("write `{word} = true`, without quotes")))
}

fn number(input: ParseStream<'_>) -> syn::Result<(u32, Span)> {
    let wrong = |at: Span| Error::new(at, format!("write a whole number from 1 to {}", ID_END - 1));
    let literal: LitInt = input.parse().map_err(|error: Error| wrong(error.span()))?;
    let number = literal.base10_parse().map_err(|_| wrong(literal.span()))?;
    Ok((number, literal.span()))
}

/// Returns a description and an example of each required argument that is absent.
fn missing(arguments: &Arguments) -> impl Iterator<Item = (&'static str, &'static str)> {
    let required = [("table", "a name"), ("id", "a unique, permanent id"), ("key", "the type of its key")];
    let absent = required.into_iter().filter(|(word, _)| !arguments.given.iter().any(|given| given == word));
    absent.map(|(word, noun)| (noun, example(word)))
}

fn values(arguments: &Arguments, errors: &mut Errors) {
    // The framework's own tables may use reserved names and ids.
    let ours = arguments.path.is_some();
    if let Some(table) = &arguments.table {
        let name = table.value();
        let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'_';
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(allowed) {
            let text = format!("a table's name has 1 to {NAME_BYTES_MAX} letters a to z, digits and `_`");
            errors.add(table.span(), text);
        } else if name.starts_with('_') && !ours {
            errors.add(table.span(), "names that begin with `_` belong to the framework");
        }
    }
    let present = arguments.table.as_ref().map_or_else(String::new, LitStr::value);
    let allowed = |c: u8| c.is_ascii_lowercase() || c.is_ascii_digit() || c == b'_';
    former_names::check(&arguments.was, &present, "table", allowed, errors);
    if let Some((id, at)) = arguments.id
        && !((1..ID_END).contains(&id) || ours && id >= ID_OURS)
        && !(IDS_KIT.contains(&id) && present.starts_with("kit_"))
    {
        let text = format!("table id {id} belongs to the framework; take one from 1 to {}", ID_END - 1);
        errors.add(at, text);
    }
    if let (Some(history), Some(durability)) = (&arguments.history, &arguments.durability)
        && history.value
        && durability.value() == "memory"
    {
        errors.add(history.span(), "a memory-only table cannot have a history");
    }
    if let (Some(write_back), Some(durability)) = (&arguments.write_back, &arguments.durability)
        && write_back.value
        && durability.value() == "memory"
    {
        errors.add(write_back.span(), "a memory-only table is never written; remove `write_back`");
    }
    let indexes = arguments.indexes.iter().map(|index| index.name.span());
    if let Some(at) = indexes.chain(arguments.removed_indexes.iter().map(LitStr::span)).next()
        && arguments.durability.as_ref().is_some_and(|durability| durability.value() == "memory")
    {
        errors.add(at, "a memory-only table cannot have an index");
    }
    for removed in &arguments.removed_indexes {
        if arguments.indexes.iter().any(|index| index.name == removed.value()) {
            errors.add(removed.span(), "this index is also declared; a changed index needs a new name");
        }
    }
    if let Some(durability) = &arguments.durability
        && variant(durability).is_none()
    {
        let known: Vec<_> = DURABILITIES.iter().map(|(word, _)| format!("{word:?}")).collect();
        let text =
            format!("{:?} is not a durability; expected one of {}", durability.value(), known.join(", "));
        errors.add(durability.span(), text);
    }
}

fn variant(durability: &LitStr) -> Option<Ident> {
    let given = durability.value();
    let (_, variant) = DURABILITIES.iter().find(|(word, _)| *word == given)?;
    Some(Ident::new(variant, Span::call_site()))
}

/// Returns `None` if a required argument is absent, which the caller has reported.
fn expand(name: &Path, arguments: &Arguments) -> Option<TokenStream> {
    let table = arguments.table.as_ref()?;
    let key = arguments.key.as_ref()?;
    let (id, _) = arguments.id?;
    let path = shape::root(arguments.path.as_ref());
    let durability = match &arguments.durability {
        Some(durability) => variant(durability)?,
        None => Ident::new("Sync", Span::call_site()),
    };
    let history = arguments.history.as_ref().is_some_and(|history| history.value);
    let write_back = arguments.write_back.as_ref().map(|value| quote!(const WRITE_BACK: bool = #value;));
    let erasure = arguments.erasure.iter();
    let export = arguments.export.iter();
    let was: Vec<_> = arguments.was.iter().map(|was| &was.name).collect();
    let (indexes, constants) = index::expand(&arguments.indexes, name, &path);
    let removed = &arguments.removed_indexes;
    let removed = (!removed.is_empty())
        .then(|| quote!(const REMOVED_INDEXES: &'static [&'static str] = &[#(#removed),*];));
    // Spanned at the name, so that missing trait errors point there.
    let header = quote_spanned!(name.span()=> impl #path::Record for #name);
    let kept = quote_spanned!(name.span()=> #path::private::kept::<#name>());
    Some(quote! {
        #[automatically_derived]
        #header {
            type Key = #key;
            const TABLE: &'static str = #table;
            const ID: #path::TableId = #path::TableId(#id);
            const DURABILITY: #path::Durability = #path::Durability::#durability;
            const HISTORY: bool = #history;
            #write_back
            #(const ERASURE: ::core::option::Option<#path::private::Erasure> =
                ::core::option::Option::Some(#path::private::Erasure::#erasure);)*
            #(const EXPORT: ::core::option::Option<#path::private::Export> =
                ::core::option::Option::Some(#path::private::Export::#export);)*
            const WAS: &'static [&'static str] = &[#(#was),*];
            #indexes
            #removed
        }

        #constants

        const _: () = #kept;
    })
}
