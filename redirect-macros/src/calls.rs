//! Generates the code of redirect methods: their descriptions, registration and caller type. Generated names
//! never collide with the game's.

use darling::util::SpannedValue;
use proc_macro2::{Span, TokenStream};
use quote::{ToTokens, format_ident, quote, quote_spanned};
use syn::{Ident, Pat, Type};

use crate::expand::Protocol;
use crate::parse::{self, Block, Number};
use crate::redirect::{Kind, Redirect, span};

/// The type that calls the module.
fn calls(block: &Block) -> Ident {
    format_ident!("{}Calls", parse::type_name(&block.item.self_ty))
}

/// The description of each method, for the module's.
pub fn descriptions(block: &Block, known: &[Protocol]) -> TokenStream {
    let described = block.redirects.iter().zip(known).map(|(redirect, Protocol { name, id, .. })| {
        let args = &redirect.args;
        let number = |value: &Option<SpannedValue<Number>>| value.as_ref().map(|value| value.as_ref().0);
        let groups = number(&args.groups).map_or_else(
            || quote!(::linkstead::private::GROUPS),
            |groups| (groups as u32).into_token_stream(),
        );
        let way = match redirect.kind {
            Kind::Hash => {
                let serial = args.serial.as_ref().is_none_or(|serial| **serial);
                quote!(Hash { groups: #groups, serial: #serial })
            }
            Kind::All => quote!(All { groups: #groups }),
            Kind::Server => {
                let or_other = args.or_other.is_on();
                quote!(Server { or_other: #or_other })
            }
        };
        let version = number(&args.version).unwrap_or(0) as u16;
        let version_min = number(&args.version_min).map_or(version, |least| least as u16);
        let timeout = number(&args.timeout_ms).map_or_else(
            || quote!(::linkstead::private::TIMEOUT),
            |ms| {
                let ms = ms as u64;
                quote!(::core::time::Duration::from_millis(#ms))
            },
        );
        let (transaction, idempotent) = (redirect.is_transaction(), args.idempotent.is_on());
        quote! {
            ::linkstead::redirects::Method {
                id: #id, name: #name, way: ::linkstead::redirects::RedirectMode::#way,
                version: #version, version_min: #version_min, timeout: #timeout,
                transaction: #transaction, idempotent: #idempotent,
            }
        }
    });
    quote!(&[#(#described),*])
}

/// Returns a hygienic identifier, which cannot collide with a game's argument.
fn ours(name: &str) -> Ident {
    Ident::new(name, Span::mixed_site())
}

/// Generates the registration of each method.
pub fn methods(block: &Block) -> TokenStream {
    let [module, context, route, arguments] = ["module", "context", "route", "arguments"].map(ours);
    let each = block.redirects.iter().enumerate().map(|(index, redirect)| {
        let (inner, span) = (&redirect.inner, redirect.ident().span());
        let fields = redirect.named().map(|(name, ty, defaulted)| {
            let default = defaulted.then(|| quote!(#[serde(default)]));
            quote!(#default #name: #ty,)
        });
        let names: Vec<_> = redirect.named().map(|(name, ..)| name).collect();
        let at = match redirect.kind {
            Kind::Server => quote!(::linkstead::private::server(#route)),
            _ => quote!(#route),
        };
        let (add, taken, pass) = if redirect.is_transaction() {
            (quote!(transaction), quote!(mut #context), quote!(&mut #context))
        } else {
            (quote!(plain), quote!(#context), quote!(&#context))
        };
        quote_spanned! {span=>
            {
                #[derive(::linkstead::private::serde::Deserialize)]
                #[serde(crate = "::linkstead::private::serde")]
                struct __Arguments { #(#fields)* }
                methods.#add(
                    &<Self as ::linkstead::requests::Module>::DESCRIPTOR.methods[#index],
                    |#module, #taken, #route, #arguments: __Arguments| async move {
                        let __Arguments { #(#names),* } = #arguments;
                        Self::#inner(&#module, #pass, #at, #(#names),*).await
                    },
                );
            }
        }
    });
    each.collect()
}

/// The type that calls the module, with one function per method.
pub fn caller(block: &Block) -> TokenStream {
    if block.redirects.is_empty() {
        return TokenStream::new();
    }
    let (ty, calls, name) = (&block.item.self_ty, calls(block), &block.name);
    let doc = format!(
        "Calls the methods of `{name}`, wherever they run. Get it from `setup.redirect::<{name}>()`."
    );
    let functions =
        block.redirects.iter().enumerate().map(|(index, redirect)| function(block, index, redirect));
    let travels = block.redirects.iter().flat_map(|redirect| {
        let types = redirect.named().map(|(_, ty, _)| ty).chain(redirect.result());
        types.map(|ty| quote_spanned!(span(ty)=> let _ = travels::<#ty>;)).collect::<Vec<_>>()
    });
    quote! {
        #[doc = #doc]
        #[derive(Clone)]
        pub struct #calls(::linkstead::redirects::Calls);

        impl ::linkstead::redirects::Redirected for #ty {
            type Calls = #calls;

            fn calls(calls: ::linkstead::redirects::Calls) -> #calls {
                #calls(calls)
            }
        }

        #[allow(dead_code)]
        impl #calls { #(#functions)* }

        const _: () = {
            const fn travels<T: ::linkstead::redirects::Argument>() {}
            #(#travels)*
        };
    }
}

fn function(block: &Block, index: usize, redirect: &Redirect) -> TokenStream {
    let (ty, name, span) = (&block.item.self_ty, redirect.ident(), redirect.ident().span());
    let docs = redirect.method.attrs.iter().filter(|attr| attr.path().is_ident("doc"));
    let vis = &redirect.method.vis;
    let vis = match vis {
        syn::Visibility::Inherited => quote!(pub),
        vis => vis.to_token_stream(),
    };
    let (names, types): (Vec<_>, Vec<_>) = redirect.named().map(|(name, ty, _)| (name, ty)).unzip();
    let unit: Type = syn::parse_quote!(());
    let result = redirect.result().unwrap_or(&unit);
    let method = quote!(&<#ty as ::linkstead::requests::Module>::DESCRIPTOR.methods[#index]);
    let (from, packed) = (ours("from"), ours("packed"));
    let arguments = quote! {
        #[derive(::linkstead::private::serde::Serialize)]
        #[serde(crate = "::linkstead::private::serde")]
        struct __Arguments { #(#names: #types,)* }
        let #packed = __Arguments { #(#names),* };
    };
    if redirect.kind == Kind::All {
        return quote_spanned! {span=>
            #(#docs)*
            #vis fn #name<__C: ::linkstead::redirects::Caller>(
                &self, #from: &__C, #(#names: #types),*
            ) -> __C::Answers<#result> {
                #arguments
                self.0.each(#from, #method, &#packed)
            }
        };
    }
    let unnamed = ours("route").into_token_stream();
    let (route, route_ty) = redirect.route().map_or_else(
        || (unnamed.clone(), quote!(u32)),
        |route| match &*route.pat {
            Pat::Ident(name) => (name.ident.to_token_stream(), route.ty.to_token_stream()),
            _ => (unnamed.clone(), route.ty.to_token_stream()),
        },
    );
    let number = if redirect.kind == Kind::Server { quote!(#route.0) } else { route.clone() };
    quote_spanned! {span=>
        #(#docs)*
        #vis fn #name<__C: ::linkstead::redirects::Caller>(
            &self, #from: &__C, #route: #route_ty, #(#names: #types),*
        ) -> __C::Answer<#result> {
            #arguments
            self.0.one(#from, #method, #number, &#packed)
        }
    }
}
