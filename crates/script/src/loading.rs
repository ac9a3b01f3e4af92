//! The host of the top level of a game's files, which every VM runs again.

use linkstead::crates::base::hash;
use rquickjs::function::Constructor;
use rquickjs::{Ctx, Object, Value};

use crate::edition::Edition;
use crate::fault::{Result, exception, misuse};
use crate::host_calls::{BasicCall, HostCall};
use crate::source::Source;
use crate::values::{integer, js, random_below, wall_clock_millis};
use crate::vm::{Host, Purpose};

pub(crate) struct Loading<'a> {
    source: &'a Source,
    purpose: Purpose,
    draws: u64,
}

impl<'a> Loading<'a> {
    pub fn new(source: &'a Source, purpose: Purpose) -> Self {
        Self { source, purpose, draws: 0 }
    }

    /// The game cannot use the date or the random numbers of its top level. Many packages read them when they are
    /// imported, and the game cannot change those.
    fn check_caller(&self, ctx: &Ctx<'_>, what: &str) -> Result<()> {
        if self.purpose != Purpose::Declarations || self.source.edition < Edition::Dated {
            return Ok(());
        }

        let error: Object<'_> = ctx.globals().get::<_, Constructor<'_>>("Error")?.construct(())?;
        let Some(place) = self.source.map.own_caller(&error.get::<_, String>("stack")?) else {
            return Ok(());
        };
        Err(exception(format_args!(
            "the top level of a file reads {what} at {place}; move that into a handler"
        ))
        .into())
    }
}

impl Host for Loading<'_> {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        // The declarations and the rules must be the same on every host.
        let is_fixed = self.purpose != Purpose::Calls;
        match call {
            HostCall::Basic(BasicCall::Now {}) => {
                self.check_caller(ctx, "the Date")?;
                js(ctx, if is_fixed { 0.0 } else { wall_clock_millis() })
            }
            HostCall::Basic(BasicCall::Below { bound, .. }) => {
                self.check_caller(ctx, "a random number")?;
                self.draws += 1;
                let bound = integer::<u64>(&bound)?;
                let fixed = hash::bytes(&self.draws.to_le_bytes()) % bound.max(1);
                js(ctx, if is_fixed { fixed } else { random_below(bound) } as f64)
            }
            // Each VM would repeat the line.
            HostCall::Basic(BasicCall::Log { .. }) => js(ctx, ()),
            _ => Err(misuse("the top level of a file can only declare; move this call into a handler")),
        }
    }
}
