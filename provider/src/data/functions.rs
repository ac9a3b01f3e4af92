//! The functions that only the `data` subcommand needs. Those that it shares with the console are in `module.rs`.

use agent::protocol::Risk::{Read, Write};
use agent::protocol::{Cause, Failure};
use publishing::{BundleHash, BundlePart, Publish, Rollback, Subjects};
use serde::Serialize;

use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, encode};
use crate::runtime::operators::functions::builtin::{Outcome, entry};
use crate::runtime::serving::handle::Status;

/// Returns the functions that the control plane must not get. A bundle may have code, which the console's operators
/// may not upload, and the console has the plans in `data.diff`.
pub(super) fn only_for_ops_port() -> Vec<Entry<Status>> {
    vec![
        entry("data.bundle.part", Write, "Stores a part of a bundle.", upload_part),
        entry("data.bundle.keep_code", Write, "Stores a bundle's tables with the current code.", keep_code),
        entry("data.publish.warnings", Read, "Returns the plan of a publication.", review_publication),
        entry("data.rollback.warnings", Read, "Returns the plan of a rollback.", review_rollback),
    ]
}

async fn upload_part(status: Status, request: BundlePart, call: GmCall) -> Outcome {
    reply(subjects(&status)?.upload_part(request, &call.author()).await)
}

async fn keep_code(status: Status, request: BundleHash, call: GmCall) -> Outcome {
    reply(subjects(&status)?.keep_code(request, &call.author()).await)
}

async fn review_publication(status: Status, request: Publish, _: GmCall) -> Outcome {
    reply(subjects(&status)?.review_publication(request).await)
}

async fn review_rollback(status: Status, request: Rollback, _: GmCall) -> Outcome {
    reply(subjects(&status)?.review_rollback(request).await)
}

fn subjects(status: &Status) -> Result<&Subjects, Failure> {
    let missing = || Failure::new(Cause::NotFound, "this provider has no data tables or live settings");
    status.parts.data.get().ok_or_else(missing)
}

fn reply(result: publishing::Result<impl Serialize>) -> Outcome {
    encode(&result.map_err(|error| Failure::new(Cause::Failed, error))?)
}
