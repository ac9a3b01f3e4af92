//! Runs the kit's hooks in the script. Each runs inside the transaction of its cause.

use std::sync::Arc;

use linkstead::Error;
use linkstead_kit::hooks::TextKind;
use linkstead_kit::messages::Attachment;
use linkstead_kit::prelude::{Account, Action, DbTx, Hooks, Notification, Value as Json};
use linkstead_kit::seasons::SeasonEnd;
use rquickjs::{Ctx, Value};

use super::actions;
use super::convert::{Argument, Returned};
use crate::fault::{Result, exception};
use crate::provider::Provider;
use crate::runtime::entry;
use crate::transaction::{Call, Sender};
use crate::values::is_absent;

const NAMES: [&str; 8] =
    ["action", "filter", "grant", "canGrant", "notification", "seasonEnded", "export", "erase"];

pub(crate) struct ScriptHooks(pub Arc<Provider>);

pub(crate) fn check_hook(name: &str) -> Result<(), String> {
    if NAMES.contains(&name) {
        Ok(())
    } else {
        Err(format!("there is no hook {name}; use one of {}", NAMES.join(", ")))
    }
}

impl ScriptHooks {
    /// Returns `None` if the code has no such hook. `run` gets its key in the runtime.
    fn call<T>(
        &self,
        tx: &mut DbTx,
        key: &str,
        run: impl for<'js> FnOnce(&Ctx<'js>, &str) -> Result<T>,
    ) -> Result<Option<T>, Error> {
        // A game without this hook does not even read the version.
        if !self.0.hooks.load().contains(key.trim_start_matches("hook ")) {
            return Ok(None);
        }

        // The tables of a game that has had no scripts have no code, until its first publication.
        let Some(version) = self.0.version_if_any(tx)?.filter(|it| it.program.signature(key).is_some())
        else {
            // The scripts' tables may have the player's data, so these two wait for a version with the hook.
            if matches!(key, "hook erase" | "hook export") && self.0.process.folder.signature(key).is_some() {
                return Err(exception(format_args!(
                    "the published code lacks the {key}; publish code that has it"
                )));
            }
            return Ok(None);
        };
        let call = Call { provider: &self.0, version: &version, sender: &Sender::default(), key };
        call.run(tx, |ctx| run(ctx, key)).map(Some)
    }
}

impl Hooks for ScriptHooks {
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<(), Error> {
        self.call(tx, "hook action", |ctx, key| {
            Ok(entry(ctx, "call", (key, account.as_str(), actions::to_script(ctx, action)?)).map(drop)?)
        })?;
        Ok(())
    }

    fn filter(&self, tx: &mut DbTx, author: &Account, kind: TextKind, text: String) -> Result<String, Error> {
        let filtered = self.call(tx, "hook filter", |ctx, key| {
            result(key, &entry(ctx, "call", (key, author.as_str(), format!("{kind:?}"), text.as_str()))?)
        })?;
        Ok(filtered.unwrap_or(text))
    }

    fn grant(&self, tx: &mut DbTx, account: &Account, attachment: &Attachment) -> Result<(), Error> {
        if !self.can_grant(tx, attachment)? {
            return ().grant(tx, account, attachment);
        }

        let granted = self.call(tx, "hook grant", |ctx, key| {
            Ok(entry(ctx, "call", (key, account.as_str(), attachment.to_script(ctx)?)).map(drop)?)
        })?;
        granted.map_or_else(|| ().grant(tx, account, attachment), Ok)
    }

    fn can_grant(&self, tx: &mut DbTx, attachment: &Attachment) -> Result<bool, Error> {
        let accepts = self.call(tx, "hook canGrant", |ctx, key| {
            result(key, &entry(ctx, "call", (key, attachment.to_script(ctx)?))?)
        });
        Ok(accepts?.unwrap_or(false))
    }

    fn notification(
        &self,
        tx: &mut DbTx,
        account: &Account,
        name: &str,
        notification: Notification,
    ) -> Result<Option<Notification>, Error> {
        let replaced = self.call(tx, "hook notification", |ctx, key| {
            let value = entry(ctx, "call", (key, account.as_str(), name, notification.to_script(ctx)?))?;
            if is_absent(&value) { Ok(None) } else { result(key, &value).map(Some) }
        })?;
        Ok(replaced.unwrap_or(Some(notification)))
    }

    fn season_ended(&self, tx: &mut DbTx, end: &SeasonEnd) -> Result<(), Error> {
        self.call(tx, "hook seasonEnded", |ctx, key| {
            Ok(entry(ctx, "call", (key, end.to_script(ctx)?)).map(drop)?)
        })?;
        Ok(())
    }

    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Json, Error> {
        let data = self
            .call(tx, "hook export", |ctx, key| result(key, &entry(ctx, "call", (key, account.as_str()))?));
        Ok(data?.unwrap_or_default())
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool, Error> {
        let is_done = self.call(tx, "hook erase", |ctx, key| {
            let value = entry(ctx, "call", (key, account.as_str()))?;
            Ok(value.as_string().is_none_or(|text| text.to_string().is_ok_and(|it| it != "more")))
        });
        Ok(is_done?.unwrap_or(true))
    }
}

fn result<T: Argument>(key: &str, value: &Value<'_>) -> Result<T> {
    T::read(value).map_err(|fault| fault.within(format_args!("the result of the {key}")))
}
