//! `#[every]`: a method that runs on a schedule.

use darling::{FromMeta, Result};
use proc_macro2::TokenStream;
use quote::{quote, quote_spanned};
use syn::{Attribute, ImplItemFn, LitStr, Meta};

use crate::parse::{self, Block, Text};

const USAGE: &str = "write `#[every(\"10s\")]` or `#[every(cron = \"0 4 * * *\", zone = \"Europe/Berlin\")]`";

#[derive(Default, FromMeta)]
#[darling(default)]
struct Args {
    interval: Option<Text>,
    cron: Option<Text>,
    zone: Option<Text>,
    catch_up: Option<Text>,
    name: Option<Text>,
}

/// One function under `#[every]`.
pub struct Every {
    pub method: ImplItemFn,
    pattern: String,
    /// Set for a cron expression.
    zone: Option<String>,
    catch_up: TokenStream,
    name: Option<String>,
}

/// Removes and parses the attribute of a function.
pub fn take(method: &mut ImplItemFn) -> Result<Option<Every>> {
    let Some(attr) = parse::take(&mut method.attrs, "every") else { return Ok(None) };
    let wrong = |text: &str| darling::Error::custom(text).with_span(&attr);
    let args = args(&attr)?;
    let (pattern, zone) = match (args.interval, args.cron, args.zone) {
        (Some(interval), None, None) => (interval.0, None),
        (None, Some(cron), zone) => (cron.0, Some(zone.map_or_else(|| "UTC".to_owned(), |zone| zone.0))),
        _ => return Err(wrong(USAGE)),
    };
    let catch_up = match args.catch_up.as_ref().map_or("once", |text| text.0.as_str()) {
        "skip" => quote!(Skip),
        "once" => quote!(Once),
        "all" => quote!(All),
        _ => return Err(wrong("`catch_up` is \"skip\", \"once\" or \"all\"")),
    };
    let signature = &method.sig;
    if signature.asyncness.is_none()
        || signature.receiver().is_none()
        || !(2..=3).contains(&signature.inputs.len())
    {
        let text =
            "write `async fn name(&self, tx: &mut Tx) -> Result<()>`, optionally with `due: SystemTime`";
        return Err(darling::Error::custom(text).with_span(&signature.ident));
    }
    Ok(Some(Every { method: method.clone(), pattern, zone, catch_up, name: args.name.map(|name| name.0) }))
}

/// Parses the arguments, of which the first may be an interval without a name.
fn args(attr: &Attribute) -> Result<Args> {
    let Meta::List(list) = &attr.meta else { return Ok(Args::default()) };
    let tokens = &list.tokens;
    let first = tokens.clone().into_iter().take(1).collect();
    parse::attribute(
        if syn::parse2::<LitStr>(first).is_ok() { quote!(interval = #tokens) } else { tokens.clone() },
        "every",
    )
}

/// Generates the registrations of a block's `#[every]` methods.
pub fn registrations(block: &Block) -> TokenStream {
    let registration = |Every { method, pattern, zone, catch_up, name }: &Every| {
        let ident = &method.sig.ident;
        let name = name.clone().unwrap_or_else(|| block.protocol(ident));
        let zone = zone.as_ref().map_or(quote!(None), |zone| quote!(Some(#zone)));
        let due = (method.sig.inputs.len() == 3).then(|| quote!(, _due));
        quote_spanned! {ident.span()=>
            handlers.every(
                ::linkstead::private::Every {
                    name: #name,
                    pattern: #pattern,
                    zone: ::core::option::Option::#zone,
                    catch_up: ::linkstead::private::CatchUp::#catch_up,
                },
                |module, mut tx, _due| async move { Self::#ident(&module, &mut tx #due).await },
            );
        }
    };
    block.recurring.iter().map(registration).collect()
}
