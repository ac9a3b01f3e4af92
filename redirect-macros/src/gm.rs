//! `#[gm_function]`: a method that operators call through the control plane.

use darling::FromMeta;
use darling::util::SpannedValue;
use proc_macro2::{Span, TokenStream};
use quote::{quote, quote_spanned};
use syn::spanned::Spanned;
use syn::{Attribute, Expr, FnArg, ImplItemFn, Lit, Meta, ReturnType, Type};

use crate::parse::{self, Block, Number, Switch, Text};

const RISKS: &[&str] = &["read", "write", "danger"];
const ID_BYTES_MAX: usize = 64;
const RETRIES_MAX: i32 = 10;
const TIMEOUT_MS_MAX: u64 = 24 * 3_600_000;

#[derive(Default, FromMeta)]
#[darling(default)]
struct Args {
    id: Option<SpannedValue<Text>>,
    risk: Option<SpannedValue<Text>>,
    task: Switch,
    retries: Option<SpannedValue<Number>>,
    timeout: Option<SpannedValue<Text>>,
}

/// One function under `#[gm_function]`.
pub struct Function {
    pub method: ImplItemFn,
    args: Args,
}

impl Function {
    fn id(&self) -> &str {
        self.args.id.as_ref().map_or("", |id| &id.0)
    }

    fn is_transaction(&self) -> bool {
        matches!(self.method.sig.inputs.iter().nth(1), Some(FnArg::Typed(arg)) if parse::is_tx(&arg.ty))
    }

    /// Returns the types of the parameters after the context.
    fn parameters(&self) -> Vec<&Type> {
        let parameters = self.method.sig.inputs.iter().skip(2);
        parameters.filter_map(|arg| if let FnArg::Typed(arg) = arg { Some(&*arg.ty) } else { None }).collect()
    }

    /// Returns the arguments of the `Result` that it returns.
    fn result(&self) -> Vec<&Type> {
        match &self.method.sig.output {
            ReturnType::Type(_, result) => parse::result_arguments(result).collect(),
            ReturnType::Default => Vec::new(),
        }
    }
}

/// Removes and parses the attribute of a function.
pub fn take(method: &mut ImplItemFn) -> darling::Result<Option<Function>> {
    let Some(attr) = parse::take(&mut method.attrs, "gm_function") else { return Ok(None) };
    let args = match &attr.meta {
        Meta::List(list) => parse::attribute(list.tokens.clone(), "gm_function")?,
        _ => Args::default(),
    };
    if args.id.is_none() || args.risk.is_none() {
        let text =
            "a function needs an id and a risk: `#[gm_function(id = \"mail.send\", risk = \"write\")]`";
        return Err(darling::Error::custom(text).with_span(&attr));
    }
    Ok(Some(Function { method: method.clone(), args }))
}

/// Validates the block's functions, except for the part of a signature that they share with handlers.
pub fn check(block: &Block, error: &mut impl FnMut(Span, String)) {
    for (index, function) in block.functions.iter().enumerate() {
        check_args(function, error);
        check_signature(function, error);
        let first = block.functions[..index].iter().find(|other| other.id() == function.id());
        if let Some((first, id)) = first.zip(function.args.id.as_ref()) {
            error(id.span(), format!("id {:?} is already used by `{}`", id.0, first.method.sig.ident));
        }
    }
}

fn check_args(function: &Function, error: &mut impl FnMut(Span, String)) {
    let Args { id, risk, task, retries, timeout } = &function.args;
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    let is_id =
        |id: &str| (1..=ID_BYTES_MAX).contains(&id.len()) && id.bytes().all(allowed) && !id.starts_with('.');
    if let Some(id) = id.as_ref().filter(|id| !is_id(&id.0)) {
        let text = "a function's id has 1 to 64 letters, digits, `.`, `_` and `-`, without a leading dot";
        error(id.span(), format!("{text}, such as \"mail.send\""));
    }
    if let Some(risk) = risk.as_ref().filter(|risk| !RISKS.contains(&risk.0.as_str())) {
        error(
            risk.span(),
            format!("{:?} is not a risk; expected one of \"read\", \"write\", \"danger\"", risk.0),
        );
    }
    match retries {
        Some(retries) if !task.is_on() => error(retries.span(), "only a task is retried; add `task`".into()),
        Some(retries) if !(0..=RETRIES_MAX).contains(&retries.0) => {
            error(retries.span(), format!("`retries` is 0 to {RETRIES_MAX}"));
        }
        _ => {}
    }
    if let Some(timeout) = timeout.as_ref().filter(|timeout| millis(&timeout.0).is_none()) {
        let text = "`timeout` is a whole number of `ms`, `s`, `m` or `h`, from \"1ms\" to \"24h\"";
        error(timeout.span(), text.into());
    }
}

fn check_signature(function: &Function, error: &mut impl FnMut(Span, String)) {
    let signature = &function.method.sig;
    if function.args.task.is_on() && function.is_transaction() {
        let text = "a task outlasts a transaction: take `cx: &Cx`, and run each step with `Db::run`";
        error(signature.inputs[1].span(), text.into());
    }
    let mut parameters = function.parameters();
    parameters.pop_if(|last| is_call(last));
    match parameters.as_slice() {
        [first, ..] if is_call(first) => error(first.span(), "`call: &GmCall` is the last parameter".into()),
        [_, more, ..] => {
            error(more.span(), "a function takes one struct of arguments; put more fields into it".into())
        }
        [ty @ (Type::Reference(_) | Type::ImplTrait(_))] => {
            error(ty.span(), "the arguments are a named struct, taken by value".into());
        }
        _ => {}
    }
    match function.result().as_slice() {
        [] => error(signature.ident.span(), "a function returns `Result<Reply>` or `Result<()>`".into()),
        [ty @ Type::Reference(_), ..] => error(ty.span(), "a result is returned by value".into()),
        [_, ty] if parse::type_name(ty) != "Error" => {
            error(ty.span(), "a function's error type is `linkstead::Error`: write `Result<Reply>`".into());
        }
        _ => {}
    }
}

/// `&GmCall`.
fn is_call(ty: &Type) -> bool {
    matches!(ty, Type::Reference(it) if it.mutability.is_none() && parse::type_name(&it.elem) == "GmCall")
}

/// Parses a time limit such as `10m`.
fn millis(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|letter: char| !letter.is_ascii_digit())?);
    let (_, factor) =
        [("ms", 1), ("s", 1_000), ("m", 60_000), ("h", 3_600_000)].into_iter().find(|it| it.0 == unit)?;
    number.parse::<u64>().ok()?.checked_mul(factor).filter(|millis| (1..=TIMEOUT_MS_MAX).contains(millis))
}

/// Returns the doc comment, with each paragraph on one line.
pub fn description(attrs: &[Attribute]) -> String {
    let lines = attrs.iter().filter_map(|attr| match &attr.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => match &pair.value {
            Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => Some(text.value().trim().to_owned()),
            _ => None,
        },
        _ => None,
    });
    let lines: Vec<_> = lines.collect();
    let paragraphs = lines.split(String::is_empty).filter(|lines| !lines.is_empty());
    paragraphs.map(|lines| lines.join(" ")).collect::<Vec<_>>().join("\n\n")
}

/// Generates the registrations of a block's functions.
pub fn registrations(block: &Block) -> TokenStream {
    block.functions.iter().map(registration).collect()
}

fn registration(function: &Function) -> TokenStream {
    let Args { risk, task, retries, timeout, .. } = &function.args;
    let (name, id, description) =
        (&function.method.sig.ident, function.id(), description(&function.method.attrs));
    let risk = match risk.as_ref().map(|risk| risk.0.as_str()) {
        Some("read") => quote!(Read),
        Some("write") => quote!(Write),
        _ => quote!(Danger),
    };
    let (task, retries) = (task.is_on(), retries.as_ref().map_or(0, |retries| retries.0.unsigned_abs()));
    let timeout_ms = timeout.as_ref().and_then(|timeout| millis(&timeout.0)).unwrap_or(0);
    let mut parameters = function.parameters();
    let call = parameters.pop_if(|last| is_call(last)).map(|_| quote_spanned!(name.span()=> , &_call));
    let (input, arguments) = match parameters.first() {
        Some(ty) => (quote!(#ty), Some(quote_spanned!(name.span()=> , _arguments))),
        None => (quote!(::linkstead::private::NoArguments), None),
    };
    let output = function.result().first().copied();
    let (register, binding, context) = match function.is_transaction() {
        true => (quote!(gm_transaction), quote!(mut context), quote!(&mut context)),
        false => (quote!(gm_function), quote!(context), quote!(&context)),
    };
    quote_spanned! {name.span()=>
        handlers.#register::<#input, #output, _>(
            ::linkstead::private::GmSpec {
                id: #id,
                risk: ::linkstead::gm::Risk::#risk,
                description: #description,
                task: #task,
                retries: #retries,
                timeout_ms: #timeout_ms,
            },
            |module, #binding, _arguments, _call| async move { Self::#name(&module, #context #arguments #call).await },
        );
    }
}
