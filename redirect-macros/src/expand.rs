//! Generates a block's items, one function each. The output is only calls and constants; the logic is in
//! `linkstead`.

use proc_macro2::{Span, TokenStream};
use quote::{format_ident, quote, quote_spanned};
use syn::Ident;

use crate::check::CHOICES;
use crate::lock::Lock;
use crate::parse::{Block, Handler, bare, type_name};
use crate::{calls, fields, lifecycle};

/// A protocol of the module: a handler, push or method.
pub struct Protocol {
    pub name: String,
    /// An `i32` expression.
    pub id: TokenStream,
    pub span: Span,
}

pub fn all(block: &Block, lock: &Lock, asserts: TokenStream) -> TokenStream {
    let parts = [
        module(block),
        constants(block),
        pushes(block),
        distinct(block),
        distinct_errors(block),
        calls::caller(block),
        asserts,
        watch(lock),
    ];
    parts.into_iter().collect()
}

/// The constant that names a handler's protocol: `SAY` for `say`.
pub fn constant(handler: &Ident) -> Ident {
    format_ident!("{}", bare(handler).to_uppercase(), span = handler.span())
}

/// Handlers in the order of the block, then pushes, then methods that other providers call.
pub fn protocols(block: &Block) -> Vec<Protocol> {
    let hashed = |name: &str| quote!(::linkstead::private::hash32(#name));
    let handlers = block.handlers.iter().map(|handler| {
        let name = block.protocol(handler.ident());
        let id = handler.args.id.as_ref().map(|id| id.as_ref().0);
        let full_name = handler.args.zeze.as_ref().map_or(&name, |zeze| &zeze.as_ref().0);
        Protocol {
            id: id.map_or_else(|| hashed(full_name), |id| quote!(#id)),
            name,
            span: handler.ident().span(),
        }
    });
    let pushes = block.args.pushes.iter().map(|path| {
        let name = block.push(path);
        let span = path.segments.last().map_or_else(Span::call_site, |segment| segment.ident.span());
        Protocol { id: hashed(&name), name, span }
    });
    let methods = block.redirects.iter().map(|redirect| {
        let name = block.protocol(redirect.ident());
        let id = redirect.args.id.as_ref().map(|id| id.as_ref().0);
        Protocol {
            id: id.map_or_else(|| hashed(&name), |id| quote!(#id)),
            name,
            span: redirect.ident().span(),
        }
    });
    handlers.chain(pushes).chain(methods).collect()
}

/// `impl Module`: the description and the table of handlers.
fn module(block: &Block) -> TokenStream {
    let ty = &block.item.self_ty;
    let (id, name) = (block.id(), &block.name);
    let choice = block.args.choice.as_ref().map_or(CHOICES[0], |choice| choice.as_ref().0.as_str());
    let dynamic = block.args.dynamic.is_on();
    let movable = block.args.movable.is_on().then(|| {
        quote!(
            const MOVABLE: bool = true;
        )
    });
    let protocols = protocols(block);
    let (handlers, rest) = protocols.split_at(block.handlers.len());
    let (pushes, methods) = rest.split_at(block.args.pushes.len());
    let (described_methods, methods) = (calls::descriptions(block, methods), calls::methods(block));
    let methods = (!block.redirects.is_empty()).then(|| {
        quote! {
            fn methods(methods: &mut ::linkstead::redirects::Methods<Self>) {
                #methods
            }
        }
    });
    let described =
        block.handlers.iter().zip(handlers).map(|(handler, protocol)| describe(handler, protocol));
    let pushed = pushes.iter().map(|Protocol { name, id, .. }| quote!((#name, #id)));
    let calls = block.handlers.iter().enumerate().map(|(index, handler)| call(index, handler));
    let broken = block.broken.first().map(|hook| {
        let hook = &hook.sig.ident;
        quote_spanned! {hook.span()=>
            handlers.broken(|module, cx| async move { Self::#hook(&module, &cx).await });
        }
    });
    let (recurring, functions) = (crate::every::registrations(block), crate::gm::registrations(block));
    let views = crate::view::list(block, handlers);
    let comments = comments(block, handlers);
    let (lifecycle, fields, errors) =
        (lifecycle::registrations(block), fields::method(block), error_codes(block));
    quote! {
        impl ::linkstead::requests::Module for #ty {
            const DESCRIPTOR: ::linkstead::requests::Descriptor = ::linkstead::requests::Descriptor {
                id: #id,
                name: #name,
                choice: #choice,
                dynamic: #dynamic,
                package: ::core::env!("CARGO_PKG_NAME"),
                protocols: &[#(#described),*],
                pushes: &[#(#pushed),*],
                methods: #described_methods,
            };

            fn handlers(handlers: &mut ::linkstead::requests::Handlers<Self>) {
                #(#calls)*
                #broken
                #lifecycle
                #recurring
                #functions
            }

            #movable
            #views
            #comments
            #errors
            #fields
            #methods
        }
    }
}

/// Generates `Module::COMMENTS`, unless no handler has a doc comment.
fn comments(block: &Block, protocols: &[Protocol]) -> Option<TokenStream> {
    let entry = |(handler, Protocol { id, .. }): (&Handler, &Protocol)| {
        let text = crate::gm::description(&handler.method.attrs);
        (!text.is_empty()).then(|| quote!((#id, #text)))
    };
    let entries: Vec<_> = block.handlers.iter().zip(protocols).filter_map(entry).collect();
    (!entries.is_empty()).then(|| quote!(const COMMENTS: &'static [(i32, &'static str)] = &[#(#entries),*];))
}

fn error_codes(block: &Block) -> Option<TokenStream> {
    let lists = block.args.errors.iter().map(|path| quote!(<#path as ::linkstead::ErrorCode>::CODES));
    (!block.args.errors.is_empty()).then(
        || quote!(const ERROR_CODES: &'static [&'static [::linkstead::requests::GameCode]] = &[#(#lists),*];),
    )
}

/// Generates checks that no number is in two of the module's error enums.
fn distinct_errors(block: &Block) -> TokenStream {
    let (mut out, errors) = (TokenStream::new(), &block.args.errors);
    for (index, second) in errors.iter().enumerate() {
        for first in &errors[..index] {
            let [a, b] = [first, second].map(|path| quote!(#path).to_string().replace(' ', ""));
            let message = format!("`{a}` and `{b}` have an error code with the same number; change one");
            out.extend(quote_spanned! {syn::spanned::Spanned::span(second)=>
                const _: () = ::core::assert!(
                    !::linkstead::private::overlap(
                        <#first as ::linkstead::ErrorCode>::CODES,
                        <#second as ::linkstead::ErrorCode>::CODES,
                    ),
                    #message,
                );
            });
        }
    }
    out
}

fn describe(handler: &Handler, Protocol { name, id, .. }: &Protocol) -> TokenStream {
    let level = match handler.args.level.as_ref().map(|level| level.as_ref().0.as_str()) {
        Some("critical_plus") => quote!(CriticalPlus),
        Some("critical") => quote!(Critical),
        Some("sheddable") => quote!(Sheddable),
        _ => quote!(Normal),
    };
    let route_by = fields::tag(handler.args.route_by.as_ref());
    let (parallel, notify) = (handler.args.parallel.is_on(), handler.args.notify.is_on());
    let (request, reply) = (handler.request(), handler.reply());
    let [request, reply] = [request, reply].map(|ty| ty.map_or_else(String::new, type_name));
    quote! {
        ::linkstead::requests::Protocol {
            id: #id, name: #name, route_by: #route_by, level: ::linkstead::requests::Level::#level,
            parallel: #parallel, notify: #notify,
            request: #request, reply: #reply,
        }
    }
}

/// Generates the registration of one handler.
fn call(index: usize, handler: &Handler) -> TokenStream {
    let name = handler.ident();
    if let Some(view) = &handler.view {
        return view.registration(index, name);
    }
    let rpc = constant(name);
    if handler.is_transaction() {
        let once = fields::tag(handler.args.once.as_ref());
        return quote_spanned! {name.span()=>
            handlers.transaction(
                &<Self as ::linkstead::requests::Module>::DESCRIPTOR.protocols[#index],
                #once,
                Self::#rpc,
                |module, mut tx, request| async move { Self::#name(&module, &mut tx, request).await },
            );
        };
    }
    quote_spanned! {name.span()=>
        handlers.request(
            &<Self as ::linkstead::requests::Module>::DESCRIPTOR.protocols[#index],
            Self::#rpc,
            |module, cx, request| async move {
                let result = Self::#name(&module, &cx, request).await;
                (cx, result)
            },
        );
    }
}

/// Typed constants for clients: `Rank::SUBMIT`.
fn constants(block: &Block) -> TokenStream {
    let ty = &block.item.self_ty;
    let module = block.id();
    let protocols = protocols(block);
    let constants = block.handlers.iter().zip(&protocols).map(|(handler, Protocol { name, id, span })| {
        let constant = constant(handler.ident());
        let (request, reply) = (handler.request(), handler.reply());
        let other = if handler.view.is_some() { "subscribe" } else { "notify" };
        let doc = format!("Protocol `{name}`, for `client.request` and `client.{other}`.");
        let once = fields::once_mark(handler, id);
        quote_spanned! {*span=>
            #[doc = #doc]
            pub const #constant: ::linkstead::requests::Rpc<#request, #reply> = ::linkstead::requests::Rpc::new(#module, #id, #name) #once;
        }
    });
    quote! {
        #[allow(dead_code)]
        impl #ty { #(#constants)* }
    }
}

fn pushes(block: &Block) -> TokenStream {
    let module = block.id();
    let protocols = protocols(block);
    let named = block.args.pushes.iter().zip(&protocols[block.handlers.len()..]);
    let impls = named.map(|(path, Protocol { name, id, span })| {
        let level = match path {
            path if block.args.sheddable.contains(path) => quote!(Sheddable),
            path if block.args.critical.contains(path) => quote!(Critical),
            _ => quote!(Normal),
        };
        quote_spanned! {*span=>
            impl ::linkstead::requests::Push for #path {
                const TYPE_ID: ::linkstead::private::TypeId = ::linkstead::private::type_id(#module, #id);
                const NAME: &'static str = #name;
                const LEVEL: ::linkstead::requests::Level = ::linkstead::requests::Level::#level;
            }
        }
    });
    impls.collect()
}

/// Generates checks for hash collisions between names; only the generated code has the hash function.
fn distinct(block: &Block) -> TokenStream {
    let protocols = protocols(block);
    let mut out = TokenStream::new();
    for (index, protocol) in protocols.iter().enumerate().skip(1) {
        let before = protocols[..index].iter().map(|other| &other.id);
        let id = &protocol.id;
        let message = format!(
            "the id of `{}` is already used by another protocol of this module; give one of them its own with `id = …`",
            protocol.name
        );
        out.extend(quote_spanned! {protocol.span=>
            const _: () = ::core::assert!(!::linkstead::private::contains(&[#(#before),*], #id), #message);
        });
    }
    out
}

/// Makes the compiler rebuild when the lock file or its environment variable changes.
fn watch(lock: &Lock) -> TokenStream {
    let Some(path) = lock.path.as_ref().and_then(|path| path.to_str()) else { return TokenStream::new() };
    quote! {
        const _: (&[u8], ::core::option::Option<&str>) =
            (::core::include_bytes!(#path), ::core::option_env!("LINKSTEAD_LOCK"));
    }
}
