//! Operators' requests about the events that a zone has set aside, with results in JSON.

use serde_json::{Value, json};
use tables::Tx;

use crate::allocation::zone_records::RefusedKey;
use crate::error::Error;
use crate::host::Host;
use crate::host::operator::hex;
use crate::zones::refused_events::REFUSED_MAX;

const LISTED_MAX: usize = 200;
/// The beginning of an event that a list shows.
const SHOWN_BYTES_MAX: usize = 256;

impl Host {
    /// Lists the events that one zone has set aside, or those of all zones if the name is empty.
    pub async fn refused_events(&self, zone: &str) -> Result<Value, Error> {
        let module = self.0.game.module;
        let name = self.event_zone(zone);
        let is_wanted = |key: &RefusedKey| key.0 == module && (name.is_empty() || key.1 == name);
        let found =
            self.0.zones()?.tables.refused_events((module, name.clone(), 0, 0), LISTED_MAX + 1, is_wanted);
        let found = found.await?;
        if found.is_empty() && !zone.is_empty() {
            self.0.zones()?.address(zone)?;
        }

        let rows = found.iter().take(LISTED_MAX).map(|((_, zone, match_id, number), event)| {
            json!({
                "zone": zone, "event": format!("{match_id}-{number}"), "account": event.account, "reason": event.reason,
                "bytes": event.body.len(), "hex": hex(&event.body[..event.body.len().min(SHOWN_BYTES_MAX)]),
            })
        });
        Ok(json!({ "events": rows.collect::<Vec<_>>(), "more": found.len() > LISTED_MAX }))
    }

    /// Runs `on_event` for an event that was set aside, or for `all` of a zone in their order, and removes it in the same
    /// transaction. It stops at the first that the hook refuses again.
    pub async fn apply_refused_events(&self, zone: &str, event: &str) -> Result<Value, Error> {
        let hooks = self.0.hooks()?;
        let hook = hooks.event.as_ref().ok_or_else(|| Error::invalid("this build has no `on_event`"))?;
        self.take_refused_events(zone, event, &|tx, (_, _, match_id, number), body| {
            hook(tx, (*match_id, *number), body)
        })
        .await
    }

    /// Removes such an event, or `all` of a zone.
    pub async fn drop_refused_events(&self, zone: &str, event: &str) -> Result<Value, Error> {
        self.take_refused_events(zone, event, &|_, _, _| Ok(())).await
    }

    async fn take_refused_events(&self, zone: &str, event: &str, action: Action<'_>) -> Result<Value, Error> {
        let tables = self.0.zones()?.tables;
        let mut count = 0;
        for key in self.find_refused_events(zone, event.trim()).await? {
            let take = |tx: &mut Tx| match tables.take_refused(tx, &key)? {
                Some(event) => action(tx, &key, &event.body).map(|()| 1),
                None => Ok(0),
            };
            count += self.0.db().run(take).await.map_err(|error| match error {
                Error::Unavailable(why) => Error::Unavailable(format!(
                    "`on_event` has failed on event {}-{}, which stays: {why}; applied before it: {count}",
                    key.2, key.3
                )),
                other => other,
            })?;
        }

        if count == 0 {
            return Err(Error::invalid(format!(
                "zone {zone:?} has no such event; someone may have applied or dropped it"
            )));
        }
        Ok(json!({ "zone": zone, "events": count }))
    }

    pub(super) async fn find_refused_events(
        &self,
        zone: &str,
        event: &str,
    ) -> Result<Vec<RefusedKey>, Error> {
        let module = self.0.game.module;
        let name = self.event_zone(zone);
        if !event.eq_ignore_ascii_case("all") {
            let numbers =
                event.split_once('-').and_then(|(id, number)| id.parse().ok().zip(number.parse().ok()));
            let unknown = || Error::invalid("name an event as the list does, such as 12-345, or `all`");
            return numbers.map(|(id, number)| vec![(module, name, id, number)]).ok_or_else(unknown);
        }

        let is_wanted = |key: &RefusedKey| key.0 == module && key.1 == name;
        let found = self.0.zones()?.tables.refused_events(
            (module, name.clone(), 0, 0),
            REFUSED_MAX as usize,
            is_wanted,
        );
        Ok(found.await?.into_iter().map(|(key, _)| key).collect())
    }

    /// The rules may no longer know the zone.
    fn event_zone(&self, zone: &str) -> String {
        self.0.zones().and_then(|zones| zones.address(zone)).map_or_else(|_| zone.to_owned(), |it| it.name())
    }
}

/// Runs in the transaction that removes an event.
type Action<'a> = &'a (dyn Fn(&mut Tx, &RefusedKey, &[u8]) -> Result<(), Error> + Sync);
