//! Decodes the game's messages in a host's replies to operators.

use arena::host::Host;
use arena::{Error, Refusal};
use serde_json::{Value, json};

use crate::{DeclaredMatch, Hosts};

/// The most decoded JSON in a reply: half of the limit on the result of a game-master function.
const JSON_BYTES_MAX: usize = agent::protocol::PAYLOAD_BYTES_MAX / 2;

impl Hosts {
    /// Adds the decoded summary of a finished match to its description.
    pub fn with_summary(&self, host: &Host, mut shown: Value) -> Value {
        let result = &mut shown["result"];
        if result.is_object() && result["aborted"].is_null() {
            let summary = self.decode(host, DeclaredMatch::summary, &result["summary_hex"]);
            result["summary"] = summary.filter(|it| it.to_string().len() <= JSON_BYTES_MAX).into();
        }
        shown
    }

    /// Returns the first entities that a seat or a spectator sees, and their `total`.
    pub async fn entities(&self, id: u64, seat: Option<u32>) -> Result<Value, Error> {
        let host = self.host_of(id).await?;
        if let Some(seat) = seat
            && let Some(seats) = host.show(id).await?["allocation"]["seats"].as_array()
            && seat as usize >= seats.len()
        {
            let why = format!("the match has {} seats, numbered from 0", seats.len());
            return Err(Error::Refused(Refusal::RequestInvalid, why));
        }

        let view = host.entities(id, seat).await?;
        let encoded = view["entities"].as_array().map_or(&[][..], Vec::as_slice);
        let mut bytes = 0;
        let entities: Vec<_> = encoded
            .iter()
            .map(
                |it| json!({ "id": it["id"], "value": self.decode(host, DeclaredMatch::entity, &it["hex"]) }),
            )
            .take_while(|entity| {
                bytes += entity.to_string().len();
                bytes <= JSON_BYTES_MAX
            })
            .collect();

        Ok(
            json!({ "id": id, "seat": seat, "tick": view["tick"], "total": encoded.len(), "entities": entities }),
        )
    }

    fn decode(&self, host: &Host, path: fn(&DeclaredMatch) -> &'static str, hex: &Value) -> Option<Value> {
        let catalog = self.catalog(host.game().module)?;
        let hex = hex.as_str()?;
        let byte = |at: usize| u8::from_str_radix(hex.get(at..at + 2)?, 16).ok();
        let bytes: Vec<_> = (0..hex.len()).step_by(2).map(byte).collect::<Option<_>>()?;
        Some(catalog.shapes.to_json(path(catalog.find(host.game().module)?), &bytes))
    }
}
