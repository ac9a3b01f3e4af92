//! Parses attributes and signatures. `check` validates them.

use crate::fields::Field;
use crate::lifecycle::{self, Hook};
use crate::redirect::Redirect;
use darling::ast::NestedMeta;
use darling::util::{PathList, SpannedValue};
use darling::{FromMeta, Result};
use proc_macro2::{Span, TokenStream};
use syn::{Attribute, Expr, FnArg, Ident, ImplItem, ImplItemFn, ItemImpl, Meta, Path, ReturnType, Type};

/// A block under `#[module]`.
pub struct Block {
    pub item: ItemImpl,
    pub args: ModuleArgs,
    /// The module's name on the wire.
    pub name: String,
    pub handlers: Vec<Handler>,
    pub broken: Vec<ImplItemFn>,
    pub lifecycle: Vec<Hook>,
    pub recurring: Vec<crate::every::Every>,
    pub redirects: Vec<Redirect>,
    pub functions: Vec<crate::gm::Function>,
}

#[derive(FromMeta, Default)]
pub struct ModuleArgs {
    #[darling(default)]
    pub id: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub choice: Option<SpannedValue<Text>>,
    #[darling(default)]
    pub dynamic: Switch,
    #[darling(default)]
    pub movable: Switch,
    #[darling(default)]
    pub name: Option<SpannedValue<Text>>,
    #[darling(default)]
    pub pushes: PathList,
    /// A subset of `pushes`.
    #[darling(default)]
    pub sheddable: PathList,
    /// A subset of `pushes`.
    #[darling(default)]
    pub critical: PathList,
    #[darling(default)]
    pub errors: PathList,
}

#[derive(FromMeta, Default)]
pub struct HandlerArgs {
    #[darling(default)]
    pub level: Option<SpannedValue<Text>>,
    #[darling(default)]
    pub route_by: Option<SpannedValue<Field>>,
    #[darling(default)]
    pub id: Option<SpannedValue<Number>>,
    #[darling(default)]
    pub zeze: Option<SpannedValue<Text>>,
    #[darling(default)]
    pub parallel: Switch,
    #[darling(default)]
    pub notify: Switch,
    #[darling(default)]
    pub once: Option<SpannedValue<Field>>,
}

/// One function under `#[handler]` or `#[view]`.
pub struct Handler {
    pub args: HandlerArgs,
    pub method: ImplItemFn,
    pub view: Option<crate::view::View>,
}

/// An `i32` that may be negative, as protocol ids often are.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Number(pub i32);

impl FromMeta for Number {
    fn from_expr(expr: &Expr) -> Result<Self> {
        let text = quote::quote!(#expr).to_string().replace([' ', '_'], "");
        let wrong =
            || darling::Error::custom("write a whole number that fits 32 bits, such as `7`").with_span(expr);
        text.parse().map(Number).map_err(|_| wrong())
    }
}

/// A string literal.
pub struct Text(pub String);

impl FromMeta for Text {
    fn from_expr(expr: &Expr) -> Result<Self> {
        match expr {
            Expr::Lit(syn::ExprLit { lit: syn::Lit::Str(text), .. }) => Ok(Self(text.value())),
            other => Err(darling::Error::custom("write a string literal").with_span(other)),
        }
    }

    fn from_word() -> Result<Self> {
        Err(darling::Error::custom("needs a string literal, such as `level = \"normal\"`"))
    }
}

/// A flag without a value.
#[derive(Clone, Copy, Default)]
pub struct Switch(bool);

impl Switch {
    pub fn is_on(self) -> bool {
        self.0
    }
}

impl FromMeta for Switch {
    fn from_word() -> Result<Self> {
        Ok(Self(true))
    }

    fn from_expr(expr: &Expr) -> Result<Self> {
        let text = "this is a flag; write it without a value";
        Err(darling::Error::custom(text).with_span(expr))
    }
}

impl Handler {
    pub fn ident(&self) -> &Ident {
        &self.method.sig.ident
    }

    /// Its second parameter is `&mut Tx`: it is a transaction.
    pub fn is_transaction(&self) -> bool {
        match self.method.sig.inputs.iter().nth(1) {
            Some(FnArg::Typed(arg)) => is_tx(&arg.ty),
            _ => false,
        }
    }

    /// Returns the position of the parameter for the request.
    pub fn request_position(&self) -> usize {
        self.view.as_ref().map_or(2, crate::view::View::arguments_position)
    }

    /// The type of the request, if there is one.
    pub fn request(&self) -> Option<&Type> {
        match self.method.sig.inputs.iter().nth(self.request_position()) {
            Some(FnArg::Typed(arg)) => Some(&arg.ty),
            _ => None,
        }
    }

    /// The `T` of `-> Result<T>`.
    pub fn reply(&self) -> Option<&Type> {
        let ReturnType::Type(_, result) = &self.method.sig.output else { return None };
        result_arguments(result).next()
    }

    /// The `E` of `-> Result<T, E>`.
    pub fn error(&self) -> Option<&Type> {
        let ReturnType::Type(_, result) = &self.method.sig.output else { return None };
        result_arguments(result).nth(1)
    }
}

pub fn result_arguments(result: &Type) -> impl Iterator<Item = &Type> {
    let last = match result {
        Type::Path(result) => result.path.segments.last().filter(|segment| segment.ident == "Result"),
        _ => None,
    };
    let arguments = last.and_then(|last| match &last.arguments {
        syn::PathArguments::AngleBracketed(arguments) => Some(&arguments.args),
        _ => None,
    });
    arguments.into_iter().flatten().filter_map(|argument| match argument {
        syn::GenericArgument::Type(ty) => Some(ty),
        _ => None,
    })
}

impl Block {
    /// The module's number; `check` has refused a block without one.
    pub fn id(&self) -> i32 {
        self.args.id.as_ref().map_or(0, |id| id.as_ref().0)
    }

    /// Returns the span of the id.
    pub fn id_span(&self) -> Span {
        self.args.id.as_ref().map_or_else(Span::call_site, SpannedValue::span)
    }

    /// `Module.name`, from which an id is made.
    pub fn protocol(&self, of: &Ident) -> String {
        format!("{}.{}", self.name, bare(of))
    }

    /// A push's name is its type's.
    pub fn push(&self, path: &Path) -> String {
        path.segments.last().map_or_else(String::new, |segment| self.protocol(&segment.ident))
    }
}

/// `&mut Tx`.
pub fn is_tx(ty: &Type) -> bool {
    let Type::Reference(reference) = ty else { return false };
    let Type::Path(path) = &*reference.elem else { return false };
    let named = path.path.segments.last().is_some_and(|segment| segment.ident == "Tx");
    named && reference.mutability.is_some()
}

/// Without the `r#` of a raw identifier.
pub fn bare(ident: &Ident) -> String {
    let text = ident.to_string();
    text.strip_prefix("r#").map_or(text.clone(), str::to_owned)
}

/// Removes the framework's attributes from `item` and parses them. An unparsable one is reported and treated
/// as absent, so that `check` still validates the rest.
pub fn block(args: TokenStream, item: &mut ItemImpl) -> (Block, Option<syn::Error>) {
    let mut errors = darling::Error::accumulator();
    let args: ModuleArgs = errors.handle(attribute(args, "module")).unwrap_or_default();
    let (mut handlers, mut recurring, mut functions) = (Vec::new(), Vec::new(), Vec::new());
    let (mut broken, mut redirects, mut lifecycle) = (Vec::new(), Vec::new(), Vec::new());
    for entry in &mut item.items {
        let ImplItem::Fn(method) = entry else {
            errors.handle(no_function(entry));
            continue;
        };
        errors.handle(check_attributes(method));
        let (hook, handler) = (take(&mut method.attrs, "on_broken"), take(&mut method.attrs, "handler"));
        method.attrs.retain(|attr| !is(attr, "on_broken") && !is(attr, "handler"));
        if let Some(attr) = hook {
            if !matches!(attr.meta, Meta::Path(_)) {
                errors.push(darling::Error::custom("`#[on_broken]` takes no arguments").with_span(&attr));
            }
            broken.push(method.clone());
        }
        for attribute in lifecycle::ATTRIBUTES {
            let Some(attr) = take(&mut method.attrs, attribute) else { continue };
            method.attrs.retain(|attr| !is(attr, attribute));
            if !matches!(attr.meta, Meta::Path(_)) {
                let text = format!("`#[{attribute}]` takes no arguments");
                errors.push(darling::Error::custom(text).with_span(&attr));
            }
            lifecycle.push(Hook { attribute, method: method.clone() });
        }
        recurring.extend(errors.handle(crate::every::take(method)).flatten());
        functions.extend(errors.handle(crate::gm::take(method)).flatten());
        redirects.extend(errors.handle(crate::redirect::take(method)).flatten());
        handlers.extend(errors.handle(crate::view::take(method)).flatten());
        if let Some(attr) = handler {
            let tokens = match &attr.meta {
                Meta::List(list) => list.tokens.clone(),
                _ => TokenStream::new(),
            };
            let args = errors.handle(attribute(tokens, "handler")).unwrap_or_default();
            handlers.push(Handler { args, method: method.clone(), view: None });
        }
    }
    let name = args.name.as_ref().map_or_else(|| type_name(&item.self_ty), |name| name.as_ref().0.clone());
    let item = item.clone();
    let block = Block { item, args, name, handlers, broken, lifecycle, recurring, redirects, functions };
    (block, errors.finish().err().map(syn::Error::from))
}

/// Rejects the framework's attributes on items that are not functions.
fn no_function(entry: &mut ImplItem) -> Result<()> {
    let attrs = match entry {
        ImplItem::Const(item) => &mut item.attrs,
        ImplItem::Type(item) => &mut item.attrs,
        _ => return Ok(()),
    };
    match OURS.iter().find_map(|name| take(attrs, name)) {
        Some(attr) => Err(darling::Error::custom("only an `async fn` can be called").with_span(&attr)),
        None => Ok(()),
    }
}

/// The framework's attributes for functions in the block.
const OURS: &[&str] = &[
    "handler",
    "view",
    "on_broken",
    "on_start",
    "on_stop",
    "every",
    "gm_function",
    "redirect_hash",
    "redirect_all",
    "redirect_to_server",
];

fn check_attributes(method: &ImplItemFn) -> Result<()> {
    let ours: Vec<_> = method.attrs.iter().filter(|attr| OURS.iter().any(|name| is(attr, name))).collect();
    if let [_, second, ..] = ours.as_slice() {
        let text = "a function is one handler or one hook; write a second function";
        return Err(darling::Error::custom(text).with_span(second));
    }
    let under = method.attrs.iter().find(|attr| is(attr, "cfg")).filter(|_| !ours.is_empty());
    match under {
        Some(cfg) => {
            let text = "a handler can't be left out by `#[cfg]`: providers of one module would announce different \
                        protocols; put the `#[cfg]` inside it";
            Err(darling::Error::custom(text).with_span(cfg))
        }
        None => Ok(()),
    }
}

pub fn attribute<T: FromMeta>(tokens: TokenStream, what: &str) -> Result<T> {
    let list = NestedMeta::parse_meta_list(tokens).map_err(|error| {
        darling::Error::custom(format!("in `#[{what}]`: {error}")).with_span(&error.span())
    })?;
    if let Some(bare) = list.iter().find(|item| matches!(item, NestedMeta::Lit(_))) {
        let text = "write each argument with its name, such as `id = 7`";
        return Err(darling::Error::custom(text).with_span(bare));
    }
    T::from_list(&list)
}

/// Removes the attribute called `name`.
pub fn take(attrs: &mut Vec<Attribute>, name: &str) -> Option<Attribute> {
    attrs.iter().position(|attr| is(attr, name)).map(|at| attrs.remove(at))
}

/// Matches the attribute with or without a path such as `linkstead::`.
fn is(attr: &Attribute, name: &str) -> bool {
    attr.path().segments.last().is_some_and(|segment| segment.ident == name)
}

/// The last part of a type's path; empty for other types, such as `()`.
pub fn type_name(ty: &Type) -> String {
    match ty {
        Type::Path(path) => {
            path.path.segments.last().map_or_else(String::new, |segment| bare(&segment.ident))
        }
        _ => String::new(),
    }
}
