//! The lists of the kit's functions that scripts call. The binding and the typings both come from them.

mod economy;
mod players;
mod progress;
mod social;

use std::sync::Arc;
use std::time::Duration;

use linkstead_kit::messages::Paging;
use linkstead_kit::prelude::{DbTx, Parts};
use rquickjs::Value;

use crate::fault::Result;
use crate::values::Arguments;

/// The time after which a view repeats a scan, whose changes it cannot watch.
const SCAN_REFRESH: Duration = Duration::from_secs(5);

/// One function of `tx.kit`.
pub(super) struct Function {
    pub name: &'static str,
    pub comment: &'static str,
    /// Returns its parameters and its result in TypeScript.
    pub signature: fn() -> String,
    /// A refusal undoes the call, so the script may catch it.
    pub call: for<'js> fn(&Parts, &mut DbTx, &Arguments<'_, 'js>) -> Result<Value<'js>>,
    /// Each parameter's type in TypeScript, and its conversion.
    #[cfg(test)]
    pub parameters: &'static [Parameter],
}

#[cfg(test)]
type Parameter = (fn() -> String, fn(&Value<'_>) -> Result<String>);

/// The functions of one part are adjacent.
pub(super) fn all() -> impl Iterator<Item = &'static Function> {
    [economy::FUNCTIONS, progress::FUNCTIONS, social::FUNCTIONS, players::FUNCTIONS].into_iter().flatten()
}

macro_rules! functions {
    ($kit:ident, $tx:ident; $(#[doc = $comment:literal] $name:literal($($argument:ident: $type:ty),*) -> $result:ty = $body:expr;)*) => {
        use crate::kit::convert::{Argument, Returned};

        pub(super) const FUNCTIONS: &[super::Function] = &[$(super::Function {
            name: $name,
            comment: $comment,
            signature: || {
                let parameters = [$(<$type as Argument>::parameter(stringify!($argument))),*];
                format!("({}): {}", parameters.join(", "), <$result as Returned>::type_name())
            },
            call: |$kit, tx, arguments| {
                let mut count = 0;
                let mut next = || {
                    count += 1;
                    arguments.at(count - 1)
                };
                $(let $argument = <$type as Argument>::read(&next()).map_err(|it| it.within(concat!($name, ": ", stringify!($argument))))?;)*

                let result: $result = tx.nested(|$tx| -> linkstead::Result<$result> { $body })?;
                result.to_script(arguments.ctx)
            },
            #[cfg(test)]
            parameters: &[$((
                <$type as Argument>::type_name,
                |value| <$type as Argument>::read(value).map(|read| format!("{read:?}")),
            )),*],
        }),*];
    };
}
use functions;

fn page(after: Option<String>) -> Paging {
    Paging::default().with_after(after.unwrap_or_default())
}

/// Returns the result of a scan of committed data. `query` describes it.
fn scan<T: Clone + Send + Sync + 'static, F: Future<Output = linkstead::Result<T>> + Send + 'static>(
    kit: &Parts,
    tx: &mut DbTx,
    query: String,
    read: impl FnOnce(Parts) -> F,
) -> linkstead::Result<T> {
    tx.refresh_at(tx.now() + SCAN_REFRESH);
    kit.read_outside(tx, query, read(kit.clone())).map(Arc::unwrap_or_clone)
}
