//! `#[simulated]`: a test whose body runs in a simulation.

use proc_macro2::TokenStream as Tokens;
use quote::quote;
use syn::parse::Parser;

pub fn expand(args: Tokens, item: Tokens) -> syn::Result<Tokens> {
    let mut seed = quote!(::core::option::Option::None);
    let argument = |meta: syn::meta::ParseNestedMeta<'_>| {
        if !meta.path.is_ident("seed") {
            return Err(meta.error("the only argument is `seed = NUMBER`"));
        }
        let value: syn::Expr = meta.value()?.parse()?;
        seed = quote!(::core::option::Option::Some(#value));
        Ok(())
    };
    syn::meta::parser(argument).parse2(args)?;

    let syn::ItemFn { attrs, vis, sig, block, .. } = syn::parse2(item)?;
    if sig.asyncness.is_none() || !sig.inputs.is_empty() {
        return Err(syn::Error::new_spanned(
            sig,
            "`#[simulated]` must be on an `async fn` without parameters",
        ));
    }

    let syn::Signature { ident, output, .. } = sig;
    Ok(quote! {
        #[::core::prelude::v1::test]
        #(#attrs)*
        #vis fn #ident() #output {
            // With the test's own name, it hides nothing that the body could call.
            async fn #ident() #output #block
            ::linkstead::testing::simulate(#seed, #ident)
        }
    })
}
