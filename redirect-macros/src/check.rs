//! Validates a block. All errors are reported at once, in the user's terms, each at the token to change.

use proc_macro2::Span;
use quote::ToTokens;
use syn::spanned::Spanned;
use syn::{Error, FnArg, ImplItemFn, ReturnType, Signature, Type};

use crate::fields::Field;
use crate::parse::{Block, Handler};

/// How a gateway may pick a provider.
pub const CHOICES: &[&str] = &["request", "hash_account", "hash_role", "hash_source", "feed_full", "load"];
/// Priority levels, from the last to be shed to the first.
pub const LEVELS: &[&str] = &["critical_plus", "critical", "normal", "sheddable"];
/// The largest field number of a protobuf message.
const FIELD_MAX: i32 = (1 << 29) - 1;
const PROTOCOLS_MAX: usize = 1_024;
/// The module of Zeze's role login. It is in the framework's range, but a game serves it.
const ZEZE_ROLE_MODULE: i32 = 11_013;

struct Errors(Option<Error>);

impl Errors {
    fn add(&mut self, at: impl Spanned, text: impl std::fmt::Display) {
        self.add_at(at.span(), text);
    }

    fn add_at(&mut self, at: Span, text: impl std::fmt::Display) {
        let error = Error::new(at, text);
        match &mut self.0 {
            Some(first) => first.combine(error),
            None => self.0 = Some(error),
        }
    }
}

/// Validates a block. `unread` holds the errors from `parse`.
pub fn block(block: &Block, unread: Option<Error>) -> Result<(), Error> {
    let mut errors = Errors(unread);
    shape(block, &mut errors);
    module(block, &mut errors);
    for handler in &block.handlers {
        arguments(handler, &mut errors);
        if handler.view.is_some() {
            callable(&handler.method.sig, "view", &mut errors);
            crate::view::check(block, handler, &mut |at, text| errors.add_at(at, text));
        } else {
            common(&handler.method.sig, "handler", &mut errors);
        }
        signature(handler, &mut errors);
    }
    for redirect in &block.redirects {
        common(&redirect.method.sig, "method", &mut errors);
        crate::redirect::check(redirect, &mut |at, text| errors.add_at(at, text));
    }
    for function in &block.functions {
        common(&function.method.sig, "function", &mut errors);
    }
    crate::gm::check(block, &mut |at, text| errors.add_at(at, text));
    ids(block, &mut errors);
    pushes(block, &mut errors);
    zeze_names(block, &mut errors);
    hooks(block, &mut errors);
    lifecycle(block, &mut errors);
    errors.0.map_or(Ok(()), Err)
}

fn shape(block: &Block, errors: &mut Errors) {
    let item = &block.item;
    if let Some((trait_, _)) = &item.trait_ {
        errors.add(trait_, "`#[module]` must be on an inherent `impl`, not a trait `impl`");
    }
    if !item.generics.params.is_empty() {
        errors.add(&item.generics, "a module has no generic parameters: it is announced under one id");
    }
    if !matches!(&*item.self_ty, Type::Path(_)) {
        errors.add(&item.self_ty, "a module is a named type");
    }
}

fn module(block: &Block, errors: &mut Errors) {
    let args = &block.args;
    match &args.id {
        Some(id) if id.as_ref().0 == ZEZE_ROLE_MODULE => {}
        // The gap belongs to `linkstead-kit`, which uses this macro like a game.
        Some(id) if matches!(id.as_ref().0, 0 | 10_000 | 11_000..=11_199 | 11_300..=11_999) => {
            let given = id.as_ref().0;
            let text = format!(
                "module id {given} is reserved for the framework; 0, 10000 and 11000 to 11999 are taken"
            );
            errors.add(id.span(), text);
        }
        // An unparsable id has already been reported.
        None if errors.0.is_none() => {
            let text = "a module needs an id that is unique in the cluster: `#[module(id = 7)]`";
            errors.add(Span::call_site(), text);
        }
        _ => {}
    }
    if args.dynamic.is_on() && args.movable.is_on() {
        errors.add(
            &block.item.self_ty,
            "a `dynamic` module cannot be `movable`: the game chooses its provider",
        );
    }
    if let Some(choice) = &args.choice {
        one_of(&choice.as_ref().0, CHOICES, "choice", choice.span(), errors);
    }
    if let Some(given) = &args.name {
        let name = &given.as_ref().0;
        let allowed = |c: char| c.is_alphanumeric() || matches!(c, '.' | '_');
        if name.is_empty() || name.len() > 128 || !name.chars().all(allowed) {
            errors.add(given.span(), "a module's name has 1 to 128 letters, digits, `_` or `.`");
        }
    }
    if block.handlers.len() + args.pushes.len() + block.redirects.len() > PROTOCOLS_MAX {
        errors.add(&block.item.self_ty, format!("a module has at most {PROTOCOLS_MAX} handlers and pushes"));
    }
}

fn one_of(given: &str, known: &[&str], noun: &str, at: proc_macro2::Span, errors: &mut Errors) {
    if !known.contains(&given) {
        let known: Vec<_> = known.iter().map(|word| format!("\"{word}\"")).collect();
        errors.add(at, format!("{given:?} is not a {noun}; expected one of {}", known.join(", ")));
    }
}

fn arguments(handler: &Handler, errors: &mut Errors) {
    let args = &handler.args;
    if let Some(level) = &args.level {
        one_of(&level.as_ref().0, LEVELS, "level", level.span(), errors);
    }
    let is_bad_tag = |field: &Field| matches!(field, Field::Tag(tag) if !(1..=FIELD_MAX).contains(tag));
    if let Some(field) = args.route_by.as_ref().filter(|field| is_bad_tag(field)) {
        errors.add(field.span(), "`route_by` must be the tag of a request field, 1 or more");
    }
    if let Some(field) = &args.once {
        if is_bad_tag(field) {
            let text = "`once` must be the tag of the request id field, 1 or more";
            errors.add(field.span(), text);
        }
        if !handler.is_transaction() {
            let text = "`once` stores the reply in the handler's transaction: take `tx: &mut Tx` instead of `cx: &Cx`";
            errors.add(field.span(), text);
        }
    }
}

fn signature(handler: &Handler, errors: &mut Errors) {
    let signature = &handler.method.sig;
    let name = handler.ident();
    let arguments: Vec<_> = signature.inputs.iter().skip(handler.request_position()).collect();
    match arguments.as_slice() {
        [FnArg::Typed(request)] => match &*request.ty {
            Type::Reference(reference) => {
                errors.add(reference, "a request is taken by value: it was decoded for this call alone");
            }
            Type::ImplTrait(given) => errors.add(given, "name the message's type"),
            _ => {}
        },
        [] if handler.view.is_some() => {}
        [] => errors.add(
            name,
            format!("`{name}` takes no request; write `{name}(&self, cx: &Cx, request: Message)`"),
        ),
        [_, more, ..] => errors.add(more, "a handler takes one message; put more fields into it"),
        [FnArg::Receiver(receiver)] => errors.add(receiver, "`self` comes first"),
    }
    if let Some(error) = handler.error().filter(|error| !is_named(error, "Error")) {
        let text = "a handler's error type is `linkstead::Error`: write `Result<Reply>`, and `Error::code(…)` for your own codes";
        errors.add(error, text);
    }
    match (handler.reply(), &signature.output) {
        (None, ReturnType::Default) => {
            errors.add(
                name,
                format!("`{name}` returns nothing; a handler returns `Result<Reply>` or `Result<()>`"),
            );
        }
        (None, ReturnType::Type(_, given)) => {
            errors.add(given, "a handler returns `Result<Reply>` or `Result<()>`")
        }
        (Some(reply), _) if handler.args.notify.is_on() && !is_unit(reply) => {
            let text = "a `notify` handler sends no reply: return `Result<()>` or drop `notify`";
            errors.add(reply, text);
        }
        (Some(reply), _) if matches!(reply, Type::Reference(_)) => {
            errors.add(reply, "a reply is returned by value")
        }
        _ => {}
    }
}

/// Checks the signature that handlers and hooks share: `async fn name(&self, cx: &Cx, …)`.
fn common(signature: &Signature, noun: &str, errors: &mut Errors) {
    let name = &signature.ident;
    if signature.asyncness.is_none() {
        errors.add(signature.fn_token, format!("a {noun} is an `async fn`"));
    }
    callable(signature, noun, errors);
    match signature.inputs.iter().nth(1) {
        Some(FnArg::Typed(cx)) if is_cx(&cx.ty) => {}
        Some(FnArg::Typed(tx)) if noun != "hook" && crate::parse::is_tx(&tx.ty) => {}
        Some(other) if noun != "hook" => errors
            .add(other, "the first parameter after `&self` is `cx: &Cx`, or `tx: &mut Tx` for a transaction"),
        Some(other) => errors.add(other, "the first parameter after `&self` is `cx: &Cx`"),
        None => errors.add(name, format!("`{name}` has no `cx: &Cx`")),
    }
}

/// Checks that the framework can call the function on a shared module.
fn callable(signature: &Signature, noun: &str, errors: &mut Errors) {
    let name = &signature.ident;
    if let syn::Safety::Unsafe(token) = &signature.safety {
        errors.add(token, format!("a {noun} is called by the framework, so it can't be `unsafe`"));
    }
    if !signature.generics.params.is_empty() {
        errors.add(
            &signature.generics,
            format!("a {noun} has no generic parameters: its messages are one type each"),
        );
    }
    match signature.inputs.first() {
        Some(FnArg::Receiver(receiver)) if is_shared_self(receiver) => {}
        Some(FnArg::Receiver(receiver)) => {
            let text =
                "write `&self`: many sessions call one module at once; put mutable state behind a lock";
            errors.add(receiver, text);
        }
        _ => errors.add(name, format!("`{name}` has no `&self`")),
    }
}

fn is_shared_self(receiver: &syn::Receiver) -> bool {
    receiver.to_token_stream().to_string().replace(' ', "") == "&self"
}

fn is_cx(ty: &Type) -> bool {
    let Type::Reference(reference) = ty else { return false };
    let Type::Path(path) = &*reference.elem else { return false };
    reference.mutability.is_none() && path.path.segments.last().is_some_and(|segment| segment.ident == "Cx")
}

fn is_named(ty: &Type, name: &str) -> bool {
    matches!(ty, Type::Path(path) if path.path.segments.last().is_some_and(|segment| segment.ident == name))
}

fn is_unit(ty: &Type) -> bool {
    matches!(ty, Type::Tuple(tuple) if tuple.elems.is_empty())
}

/// Checks explicit ids. Ids hashed from names are compared by the generated code, which has the hash
/// function.
fn ids(block: &Block, errors: &mut Errors) {
    let handlers = block.handlers.iter().map(|handler| (handler.ident(), &handler.args.id));
    let methods = block.redirects.iter().map(|redirect| (redirect.ident(), &redirect.args.id));
    let given = handlers.chain(methods).filter_map(|(name, id)| Some((name, id.as_ref()?)));
    let given: Vec<_> = given.collect();
    for (index, (_, id)) in given.iter().enumerate() {
        if let Some((first, _)) = given[..index].iter().find(|(_, other)| other.as_ref() == id.as_ref()) {
            errors
                .add(id.span(), format!("id {} is already used by `{first}` in this module", id.as_ref().0));
        }
    }
    for (index, handler) in block.handlers.iter().enumerate() {
        let constant = crate::expand::constant(handler.ident());
        let same = |other: &&Handler| crate::expand::constant(other.ident()) == constant;
        if let Some(first) = block.handlers[..index].iter().find(same) {
            let text =
                format!("`{}` and `{}` both get the constant `{constant}`", first.ident(), handler.ident());
            errors.add(handler.ident(), format!("{text}; rename one"));
        }
    }
}

fn zeze_names(block: &Block, errors: &mut Errors) {
    for args in block.handlers.iter().map(|handler| &handler.args) {
        let Some(name) = &args.zeze else { continue };
        if args.id.is_some() {
            errors.add(name.span(), "`zeze` and `id` both set the protocol id; remove one");
        }
        let is_part = |part: &str| !part.is_empty() && part.chars().all(|c| c.is_alphanumeric() || c == '_');
        if !name.as_ref().0.contains('.') || !name.as_ref().0.split('.').all(is_part) {
            errors.add(name.span(), "write the protocol's full name, such as `zeze = \"Game.Bag.Move\"`");
        }
    }
}

fn pushes(block: &Block, errors: &mut Errors) {
    for (index, path) in block.args.pushes.iter().enumerate() {
        if block.args.pushes[..index].contains(path) {
            errors.add(path, "this message is named twice in `pushes`");
        }
    }
    for (list, paths) in [("sheddable", &block.args.sheddable), ("critical", &block.args.critical)] {
        for path in paths.iter().filter(|path| !block.args.pushes.contains(path)) {
            errors.add(path, format!("`{list}` names a message that is not in `pushes`"));
        }
    }
    for path in block.args.critical.iter().filter(|path| block.args.sheddable.contains(path)) {
        errors.add(path, "this message is both `sheddable` and `critical`");
    }
}

fn hooks(block: &Block, errors: &mut Errors) {
    for hook in &block.broken {
        common(&hook.sig, "hook", errors);
        extra(hook, errors);
    }
    for second in block.broken.iter().skip(1) {
        errors.add(&second.sig.ident, "a module has one `#[on_broken]`");
    }
}

fn lifecycle(block: &Block, errors: &mut Errors) {
    for (index, hook) in block.lifecycle.iter().enumerate() {
        let signature = &hook.method.sig;
        common(signature, "hook", errors);
        if let Some(more) = signature.inputs.iter().nth(2) {
            errors.add(more, "a hook takes `&self` and `cx: &Cx` only");
        }
        if let ReturnType::Type(_, given) = &signature.output
            && !crate::parse::result_arguments(given).next().is_some_and(is_unit)
        {
            errors.add(given, format!("`#[{}]` returns `Result<()>` or nothing", hook.attribute));
        }
        if block.lifecycle[..index].iter().any(|other| other.attribute == hook.attribute) {
            errors.add(&signature.ident, format!("a module has one `#[{}]`", hook.attribute));
        }
    }
}

fn extra(hook: &ImplItemFn, errors: &mut Errors) {
    if let Some(more) = hook.sig.inputs.iter().nth(2) {
        errors.add(more, "a hook takes `&self` and `cx: &Cx` only");
    }
    if let ReturnType::Type(_, given) = &hook.sig.output {
        errors.add(given, "a hook returns nothing: its session has ended");
    }
}
