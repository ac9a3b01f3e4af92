//! `#[view]`: parses, validates and registers live views. Otherwise a view is treated as a handler.

use darling::FromMeta;
use darling::util::SpannedValue;
use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{FnArg, Ident, ImplItemFn, Meta, Type};

use crate::expand::{Protocol, constant};
use crate::parse::{self, Block, Handler, HandlerArgs, Number};

#[derive(FromMeta, Default)]
struct ViewArgs {
    #[darling(default)]
    id: Option<SpannedValue<Number>>,
    #[darling(default)]
    authorize: Option<Ident>,
}

/// The properties that a view has in addition to those of a handler.
pub struct View {
    authorize: Option<Ident>,
    /// It takes no `&Subscriber`.
    is_shared: bool,
}

/// Removes and parses the method's `#[view]`, if it has one.
pub fn take(method: &mut ImplItemFn) -> darling::Result<Option<Handler>> {
    let Some(attr) = parse::take(&mut method.attrs, "view") else { return Ok(None) };
    let tokens = match attr.meta {
        Meta::List(list) => list.tokens,
        _ => TokenStream::new(),
    };
    let ViewArgs { id, authorize } = parse::attribute(tokens, "view")?;
    let is_shared =
        !method.sig.inputs.iter().nth(2).is_some_and(|arg| is_reference(arg, "Subscriber", false));
    let args = HandlerArgs { id, ..HandlerArgs::default() };
    Ok(Some(Handler { args, method: method.clone(), view: Some(View { authorize, is_shared }) }))
}

impl View {
    /// Returns the position of the parameter for the arguments.
    pub fn arguments_position(&self) -> usize {
        if self.is_shared { 2 } else { 3 }
    }

    /// Generates the registration of the handler at `index`.
    pub fn registration(&self, index: usize, name: &Ident) -> TokenStream {
        let register = if self.is_shared { quote!(shared_view) } else { quote!(view) };
        let rpc = constant(name);
        let authorize = match &self.authorize {
            Some(method) => quote_spanned!(method.span()=> ::core::option::Option::Some(Self::#method)),
            None => quote!(::core::option::Option::None),
        };
        quote_spanned! {name.span()=>
            handlers.#register(
                &<Self as ::linkstead::requests::Module>::DESCRIPTOR.protocols[#index],
                Self::#rpc,
                Self::#name,
                #authorize,
            );
        }
    }
}

/// Validates the parts of a view's signature that differ from a handler's.
pub fn check(block: &Block, handler: &Handler, report: &mut dyn FnMut(Span, &str)) {
    let signature = &handler.method.sig;
    if let Some(token) = signature.asyncness {
        report(token.span(), "a view only reads records, so it is a plain `fn`; remove `async`");
    }
    if !signature.inputs.iter().nth(1).is_some_and(|arg| is_reference(arg, "DbTx", true))
        || handler.request().is_none()
    {
        let text =
            "a view takes `&self`, `tx: &mut DbTx`, optionally `subscriber: &Subscriber`, and one message";
        report(signature.ident.span(), text);
    }
    if block.args.dynamic.is_on() {
        report(
            signature.ident.span(),
            "a `dynamic` module cannot have views: a subscription stays at one provider",
        );
    }
}

/// Generates `Module::VIEWS`, unless the module has no view.
pub fn list(block: &Block, protocols: &[Protocol]) -> Option<TokenStream> {
    let views = block.handlers.iter().zip(protocols).filter(|(handler, _)| handler.view.is_some());
    let ids: Vec<_> = views.map(|(_, protocol)| &protocol.id).collect();
    (!ids.is_empty()).then(|| quote!(const VIEWS: &'static [i32] = &[#(#ids),*];))
}

fn is_reference(arg: &FnArg, name: &str, is_mutable: bool) -> bool {
    let FnArg::Typed(arg) = arg else { return false };
    let Type::Reference(reference) = &*arg.ty else { return false };
    reference.mutability.is_some() == is_mutable && parse::type_name(&reference.elem) == name
}
