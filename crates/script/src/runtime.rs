//! The JavaScript of `js/`, which every VM and every room runs: its files, its start, and the calls of its entries.

use rquickjs::context::EvalOptions;
use rquickjs::function::IntoArgs;
use rquickjs::{Ctx, Exception, Function, Object, Value};

use crate::edition::Edition;
use crate::{stack, standard};

/// The global variable with the entries.
const ENTRIES: &str = "__linkstead";

/// Lists files of this crate with their texts.
macro_rules! files {
    ($($path:literal),* $(,)?) => { &[$(($path, include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/", $path)))),*] };
}
pub(crate) use files;

pub(crate) const FILES: &[(&str, &str)] = files![
    "js/actions.js",
    "js/background.js",
    "js/boot.js",
    "js/borrowed.js",
    "js/console.js",
    "js/data-tables.js",
    "js/dates.js",
    "js/declarations.js",
    "js/entries.js",
    "js/errors.js",
    "js/intl.js",
    "js/json.js",
    "js/library.js",
    "js/match-types.js",
    "js/modules.js",
    "js/play.js",
    "js/read-only.js",
    "js/routes.js",
    "js/running.js",
    "js/simulation.js",
    "js/tables.js",
    "js/test-kit.js",
    "js/top-level.js",
    "js/transaction.js",
    "js/values.js",
    "js/web.js",
];

/// The values of `js/environment.d.ts` that differ between VMs.
pub(crate) struct Environment<'js> {
    pub host: Function<'js>,
    pub edition: Edition,
    pub is_declaring: bool,
    pub is_development: bool,
}

pub(crate) fn start<'js>(ctx: &Ctx<'js>, given: Environment<'js>) -> rquickjs::Result<()> {
    if given.edition > Edition::First {
        standard::replace_math(ctx)?;
    }

    let environment = Object::new(ctx.clone())?;
    environment.set("host", given.host)?;
    environment.set("kitNames", crate::kit::names())?;
    environment.set("shallow", Function::new(ctx.clone(), stack::call_shallow)?)?;
    environment.set("isFirst", given.edition == Edition::First)?;
    environment.set("isLenient", given.edition < Edition::Dated)?;
    environment.set("isCurrent", given.edition == Edition::Current)?;
    environment.set("isDeclaring", given.is_declaring)?;
    environment.set("isDevelopment", given.is_development)?;

    let module = Object::new(ctx.clone())?;
    compile(ctx.clone(), "boot.js".to_owned())?.call::<_, ()>(((), module.clone()))?;
    let boot: Function<'js> = module.get("exports")?;
    let entries: Object<'js> = boot.call((Function::new(ctx.clone(), compile)?, environment))?;
    ctx.globals().prop(ENTRIES, entries)
}

/// Calls an export of `js/entries.js`.
pub(crate) fn entry<'js>(
    ctx: &Ctx<'js>,
    name: &str,
    arguments: impl IntoArgs<'js>,
) -> rquickjs::Result<Value<'js>> {
    let function: Function<'js> = ctx.globals().get::<_, Object<'js>>(ENTRIES)?.get(name)?;
    stack::fit_limit(ctx)?;
    let result = function.call(arguments);
    stack::fit_limit(ctx)?;
    result
}

/// `file` is the name of the code in stack traces.
pub(crate) fn eval<'js>(ctx: &Ctx<'js>, file: &str, code: &str) -> rquickjs::Result<Function<'js>> {
    stack::fit_limit(ctx)?;
    let mut options = EvalOptions::default();
    options.filename = Some(file.to_owned());
    ctx.eval_with_options(code, options)
}

#[expect(clippy::needless_pass_by_value, reason = "the engine passes its arguments by value")]
fn compile(ctx: Ctx<'_>, file: String) -> rquickjs::Result<Function<'_>> {
    let found = FILES.iter().find(|(path, _)| path.strip_prefix("js/") == Some(&file));
    let (_, code) = found.ok_or_else(|| Exception::throw_reference(&ctx, &file))?;
    eval(&ctx, &format!("linkstead/{file}"), &format!("(function (require, module) {{{code}\n}})"))
}
