//! Finds a provider with the module `GameData`, and calls its functions at its ops port.

use std::time::Duration;

use agent::protocol::truncated;
use base64::prelude::{BASE64_STANDARD, Engine};
use game_data::Bundle;
use game_program::ops::{Credentials, Target};
use node::admin::{Client, FunctionCall};
use serde_json::{Value, json};
use wire::code;

use crate::MODULE_ID;
use crate::operations::NOTE_BYTES_MAX;
use crate::upload::PART_BYTES;

const TIMEOUT: Duration = Duration::from_secs(120);

#[derive(Debug, clap::Args)]
pub(super) struct ClusterArgs {
    /// The ops address of any node of the running game [default: node.ops, or 127.0.0.1:7700].
    #[arg(long, value_name = "ADDR")]
    ops: Option<String>,
    /// The reason for a change, which is stored with the version.
    #[arg(long, value_name = "TEXT")]
    note: Option<String>,
    #[command(flatten)]
    credentials: Credentials,
}

pub(super) struct Connection {
    client: Client,
    note: String,
}

impl ClusterArgs {
    pub async fn connect(self, game: &Target) -> Result<Connection, String> {
        let wanted = "data tables or live settings";
        let (client, _) =
            game.connect_to_any(&self.credentials, self.ops.as_deref(), &[MODULE_ID], wanted).await?;
        Ok(Connection { client, note: self.note.unwrap_or_default() })
    }
}

impl Connection {
    pub async fn call(&mut self, function: &str, arguments: Value) -> Result<Value, String> {
        let user = std::env::var("USER").or_else(|_| std::env::var("USERNAME")).unwrap_or_default();
        let call = FunctionCall {
            user: format!("{user} (command line)").trim().to_owned(),
            // A version stores no more, and the provider refuses a very long reason.
            reason: truncated(&self.note, NOTE_BYTES_MAX).to_owned(),
            ..FunctionCall::builtin(function, &arguments, TIMEOUT)
        };

        let why = match self.client.call_for_value(call).await {
            Ok(Ok(result)) => return Ok(result),
            Ok(Err(failure)) if failure.code != code::TIMEOUT.number => return Err(failure.text),
            Ok(Err(failure)) => failure.text,
            Err(error) => error.to_string(),
        };
        Err(format!("{why}; `data list` shows whether anything has changed"))
    }

    /// Prints the plan of a publication or a rollback, and makes exactly that change.
    pub async fn change(&mut self, function: &str, mut request: Value) -> Result<String, String> {
        let review = self.call(&format!("{function}.warnings"), request.clone()).await?;
        // A provider of 1859de7 lists only warnings, and would replace all parts.
        if review.is_array() && (request["keep_code"] == true || !request["parts"].is_null()) {
            return Err("this provider cannot change single parts; upgrade it first".to_owned());
        }

        super::print::review(&review, false);
        request["base"] = review.get("base").cloned().unwrap_or_default();
        Ok(super::print::outcome(&self.call(function, request).await?))
    }

    pub async fn upload(&mut self, bundle: &Bundle) -> Result<(), String> {
        for (position, part) in bundle.bytes().chunks(PART_BYTES).enumerate() {
            let base64 = BASE64_STANDARD.encode(part);
            let request = json!({ "hash": bundle.hash(), "bytes": bundle.bytes().len(), "position": position, "base64": base64 });
            if self.call("data.bundle.part", request).await? == true {
                break;
            }
        }
        Ok(())
    }
}
