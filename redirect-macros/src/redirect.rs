//! Parses and validates `#[redirect_hash]`, `#[redirect_all]` and `#[redirect_to_server]` methods; `calls`
//! generates their code.
//!
//! The function is renamed in the block, so that it is not called by mistake on a provider that is not its
//! owner. Its original name goes to the generated caller type: `RankCalls` for `Rank`.

use darling::util::SpannedValue;
use darling::{FromMeta, Result};
use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, format_ident};
use syn::{Attribute, FnArg, Ident, ImplItemFn, Meta, Pat, ReturnType, Type};

use crate::parse::{self, Number, Switch, bare, is_tx};

/// The maximum number of groups of a method.
const GROUPS_MAX: i32 = 65_536;

/// How a call is routed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Hash,
    All,
    Server,
}

const KINDS: [(Kind, &str); 3] =
    [(Kind::Hash, "redirect_hash"), (Kind::All, "redirect_all"), (Kind::Server, "redirect_to_server")];

impl Kind {
    fn attribute(self) -> &'static str {
        KINDS.iter().find(|(kind, _)| *kind == self).map_or("", |(_, name)| name)
    }

    /// Returns the type of the routing parameter, which follows the context.
    fn route_type(self) -> &'static str {
        match self {
            Kind::Hash | Kind::All => "u32",
            Kind::Server => "ServerId",
        }
    }
}

#[derive(FromMeta, Default)]
pub struct Args {
    #[darling(default)]
    pub groups: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub serial: Option<SpannedValue<bool>>,
    #[darling(default)]
    pub timeout_ms: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub version: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub version_min: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub id: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub idempotent: Switch,
    #[darling(default)]
    pub or_other: Switch,
}

/// One function under one of the attributes.
pub struct Redirect {
    pub kind: Kind,
    pub args: Args,
    /// As it was written.
    pub method: ImplItemFn,
    /// Its new name in the block.
    pub inner: Ident,
    /// The parameters after the routing parameter, and whether each is marked `#[default]`.
    pub arguments: Vec<(FnArg, bool)>,
    /// A `#[default]` on a parameter that every call has.
    pub misplaced: Option<Attribute>,
}

/// Removes a redirect attribute from a function and renames the function.
pub fn take(method: &mut ImplItemFn) -> Result<Option<Redirect>> {
    let found =
        KINDS.into_iter().find_map(|(kind, name)| Some((kind, parse::take(&mut method.attrs, name)?)));
    let Some((kind, attr)) = found else { return Ok(None) };
    let tokens = match &attr.meta {
        Meta::List(list) => list.tokens.clone(),
        _ => TokenStream::new(),
    };
    let mut arguments = Vec::new();
    for argument in method.sig.inputs.iter_mut() {
        let defaulted = match argument {
            FnArg::Typed(typed) => parse::take(&mut typed.attrs, "default"),
            FnArg::Receiver(receiver) => parse::take(&mut receiver.attrs, "default"),
        };
        arguments.push((argument.clone(), defaulted));
    }
    let travelling = arguments.split_off(arguments.len().min(3));
    let misplaced = arguments.into_iter().find_map(|(_, defaulted)| defaulted);
    let arguments =
        travelling.into_iter().map(|(argument, defaulted)| (argument, defaulted.is_some())).collect();
    let written = method.clone();
    let inner = format_ident!("redirected_{}", bare(&method.sig.ident), span = method.sig.ident.span());
    method.sig.ident = inner.clone();
    let hidden: Attribute = syn::parse_quote!(#[doc(hidden)]);
    method.attrs.push(hidden);
    let args = parse::attribute(tokens, kind.attribute())?;
    Ok(Some(Redirect { kind, args, method: written, inner, arguments, misplaced }))
}

impl Redirect {
    pub fn ident(&self) -> &Ident {
        &self.method.sig.ident
    }

    pub fn is_transaction(&self) -> bool {
        matches!(self.method.sig.inputs.iter().nth(1), Some(FnArg::Typed(arg)) if is_tx(&arg.ty))
    }

    pub fn route(&self) -> Option<&syn::PatType> {
        match self.method.sig.inputs.iter().nth(2) {
            Some(FnArg::Typed(route)) => Some(route),
            _ => None,
        }
    }

    /// The `T` of `-> Result<T>`.
    pub fn result(&self) -> Option<&Type> {
        self.results().next()
    }

    /// The `E` of `-> Result<T, E>`.
    fn error(&self) -> Option<&Type> {
        self.results().nth(1)
    }

    fn results(&self) -> impl Iterator<Item = &Type> {
        let result = match &self.method.sig.output {
            ReturnType::Type(_, result) => Some(result),
            ReturnType::Default => None,
        };
        result.into_iter().flat_map(|result| parse::result_arguments(result))
    }

    /// Name, type and whether it may be missing.
    pub fn named(&self) -> impl Iterator<Item = (&Ident, &Type, bool)> {
        self.arguments.iter().filter_map(|(argument, defaulted)| match argument {
            FnArg::Typed(typed) => match &*typed.pat {
                Pat::Ident(name) => Some((&name.ident, &*typed.ty, *defaulted)),
                _ => None,
            },
            FnArg::Receiver(_) => None,
        })
    }
}

type Complain<'a> = &'a mut dyn FnMut(Span, String);

/// Validates a method, except for the checks that it shares with handlers.
pub fn check(redirect: &Redirect, complain: Complain<'_>) {
    let (args, kind) = (&redirect.args, redirect.kind);
    let attribute = kind.attribute();
    let at = |value: &SpannedValue<Number>| (value.as_ref().0, value.span());
    if let Some((groups, span)) = args.groups.as_ref().map(at) {
        if kind == Kind::Server {
            complain(span, format!("`#[{attribute}]` is routed by server id and has no groups"));
        } else if !(1..=GROUPS_MAX).contains(&groups) {
            complain(span, format!("`groups` is 1 to {GROUPS_MAX}"));
        }
    }
    if let Some(serial) = args.serial.as_ref().filter(|_| kind != Kind::Hash) {
        complain(
            serial.span(),
            format!("`serial` belongs to `#[redirect_hash]`; calls of `#[{attribute}]` overlap"),
        );
    }
    if args.or_other.is_on() && kind != Kind::Server {
        complain(redirect.ident().span(), "`or_other` belongs to `#[redirect_to_server]`".into());
    }
    if args.idempotent.is_on() && !redirect.is_transaction() {
        let text = "`idempotent` only applies to transactions; take `tx: &mut Tx` or drop it";
        complain(redirect.ident().span(), text.into());
    }
    if let Some((_, span)) = args.timeout_ms.as_ref().map(at).filter(|(ms, _)| !(1..=300_000).contains(ms)) {
        complain(span, "`timeout_ms` is 1 to 300000".into());
    }
    let version = args.version.as_ref().map(at);
    let least = args.version_min.as_ref().map(at);
    for (given, span) in [version, least].into_iter().flatten() {
        if !(0..=i32::from(u16::MAX)).contains(&given) {
            complain(span, "a version is 0 to 65535".into());
        }
    }
    if let Some((least, span)) = least.filter(|(least, _)| *least > version.map_or(0, |(version, _)| version))
    {
        complain(span, format!("`version_min` {least} is newer than `version`"));
    }
    signature(redirect, complain);
}

fn signature(redirect: &Redirect, complain: Complain<'_>) {
    let (kind, name) = (redirect.kind, redirect.ident());
    let wanted = kind.route_type();
    match redirect.route() {
        Some(route) if last(&route.ty) == wanted => {}
        Some(route) => {
            let text =
                format!("the first parameter after the context routes the call and must be a `{wanted}`");
            complain(span(&route.ty), text);
        }
        None => {
            let text = format!(
                "`{name}` has no routing parameter: the first one after the context must be a `{wanted}`"
            );
            complain(name.span(), text);
        }
    }
    if let Some(default) = &redirect.misplaced {
        let text = "this parameter is required; `#[default]` is only for later ones";
        complain(span(default), text.into());
    }
    if let Some(error) = redirect.error().filter(|error| last(error) != "Error") {
        let text = "a method's error type is `linkstead::Error`: write `Result<T>`, and `Error::code(…)` for your own codes";
        complain(span(error), text.into());
    }
    for (argument, _) in &redirect.arguments {
        let FnArg::Typed(typed) = argument else { continue };
        if !matches!(&*typed.pat, Pat::Ident(_)) {
            complain(span(&typed.pat), "arguments are encoded by name: give this one a plain name".into());
        }
        match &*typed.ty {
            Type::Reference(_) => {
                complain(
                    span(&typed.ty),
                    "arguments are sent to another provider: take this one by value".into(),
                );
            }
            Type::ImplTrait(_) => complain(span(&typed.ty), "name the argument's type".into()),
            _ => {}
        }
    }
    match (redirect.result(), &redirect.method.sig.output) {
        (None, ReturnType::Default) => {
            complain(
                name.span(),
                format!("`{name}` returns nothing; a method returns `Result<T>` or `Result<()>`"),
            );
        }
        (None, ReturnType::Type(_, given)) => {
            complain(span(given), "a method returns `Result<T>` or `Result<()>`".into());
        }
        (Some(Type::Reference(reference)), _) => {
            complain(span(reference), "a result is returned by value".into())
        }
        _ => {}
    }
}

pub fn span(tokens: &impl ToTokens) -> Span {
    syn::spanned::Spanned::span(tokens)
}

fn last(ty: &Type) -> String {
    parse::type_name(ty)
}
