//! A client's frame goes only to a provider that announced itself, is of the client's main version and serves the
//! module or holds its bind; for something new only to one that is not disabled.
//!
//! Holds: Z-03, Z-17, Z-21.

use base::{AppVersion, ModuleId};
use linkd::router::Action;

use super::super::frames::{Route, Said};
use super::super::input::Input;
use super::{Invariant, Observed, Provider, Seen, Verdict, hold};

#[derive(Debug, Default)]
pub struct NoMisroutedFrame;

impl Invariant for NoMisroutedFrame {
    fn name(&self) -> &'static str {
        "no_misrouted_frame"
    }

    fn see(&mut self, observed: &Observed, seen: &Seen<'_>) -> Verdict {
        let Seen::Router { at, input: Input::Frame { said, .. }, actions } = seen else { return Ok(()) };
        for action in *actions {
            let Action::Dispatch { to, sid, type_id, .. } = action else { continue };
            let Said::Asked(asked) = said else {
                return Err(format!("{type_id} was dispatched, but {sid} sent no request"));
            };
            let provider = observed
                .provider(*at, to.conn)
                .ok_or_else(|| format!("{type_id} of {sid} goes to an unknown provider"))?;
            let session =
                observed.session(*at, *sid).ok_or_else(|| format!("{sid} has ended and sends {type_id}"))?;
            hold(session.account.is_some(), || format!("{sid} has not logged in and sends {type_id}"))?;
            let module = asked.way.module();
            let bound = (asked.way != Route::Key).then(|| session.binds.get(&module)).flatten();
            // `one_home` checks that binds are honoured.
            let verdict = match bound.filter(|home| **home == to.conn) {
                Some(_) => Ok(()),
                None => may_be_chosen(provider, module, session.version),
            };
            verdict
                .map_err(|why| format!("{type_id} of {sid} goes to {} {}: {why}", provider.node, to.conn))?;
        }
        Ok(())
    }
}

fn may_be_chosen(provider: &Provider, module: ModuleId, player: AppVersion) -> Verdict {
    hold(provider.announced, || "not announced".into())?;
    hold(provider.modules.contains(&module), || "doesn't serve it".into())?;
    hold(!provider.disabled, || "disabled".into())?;
    hold(player.matches(provider.version), || format!("version {} for {player}", provider.version))
}
