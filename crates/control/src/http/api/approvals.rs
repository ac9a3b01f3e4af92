//! Lists, approves and rejects `danger` calls. An approved call runs at the approver's instance, as its requester.

use std::sync::Arc;

use agent::Risk;
use control_store::Row;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{calls, check_id, check_reason, page_size};
use crate::access::approvals::{Action, Approval, State};
use crate::api_error::{ApiError, Result};
use crate::audit::Entry;
use crate::http::context::Context;
use crate::http::route::{Empty, Json};
use crate::now_ms;

/// Time beyond a call's own limit after which its instance is presumed dead.
const RESULT_MARGIN_MS: u64 = 60_000;

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Selection {
    /// Only those that wait for a decision.
    pending: bool,
    game: Option<String>,
    env: Option<String>,
    /// The `next` of the previous page.
    after: Option<String>,
    /// 1 to 200; 50 by default.
    count: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Approvals {
    approvals: Vec<Approval>,
    /// The cursor of the next page. A page before the last may be short or empty.
    next: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Decision {
    comment: String,
}

pub(super) async fn list(context: Arc<Context>, selection: Selection) -> Result<Json<Approvals>> {
    let Selection { pending, game, env, after, count } = selection;
    check_id("after", after.as_deref())?;
    let (approvals, next) =
        context.app.access.approvals(pending, after.as_deref(), page_size(count)?).await?;
    let is_selected = |approval: &Approval| {
        approval.is_visible_to(&context.principal)
            && game.as_ref().is_none_or(|game| *game == approval.order.scope.game)
            && env.as_ref().is_none_or(|env| *env == approval.order.scope.env)
    };
    let approvals = approvals.into_iter().filter(is_selected).map(|one| one.shown_to(&context.principal));
    Ok(Json(Approvals { approvals: approvals.collect(), next }))
}

pub(super) async fn show(context: Arc<Context>, _: Empty) -> Result<Json<Approval>> {
    Ok(Json(visible(&context).await?.value.shown_to(&context.principal)))
}

pub(super) async fn approve(context: Arc<Context>, decision: Decision) -> Result<Json<Approval>> {
    let (app, mut row) = (&context.app, visible(&context).await?);
    row.value.check_approver(&context.principal)?;
    row.value.check_pending()?;
    let (order, name) = (row.value.order.clone(), row.value.requested_by.clone());
    let requester = app.access.permissions_of(&name).await?;
    if !requester.may_call(&order.scope, &order.function, Risk::Danger) {
        return Err(ApiError::conflict(format!(
            "{name} may no longer call {}; reject the call",
            order.function
        )));
    }
    let function = app.cluster.function(&order.scope, &order.function).await?;
    let limit_ms = function.timeout_ms.max(app.call_timeout.as_millis() as u64);
    row.value.expires_ms = (now_ms() + RESULT_MARGIN_MS).saturating_add(limit_ms);
    let approval = decide(&context, row, State::Running, decision).await?;

    let mut caller = requester.caller(&order.scope, &order.reason);
    caller.approved_by = Some(context.principal.name.clone());
    let action = match order.action {
        Action::Invoke => "invoke",
        Action::Broadcast => "broadcast",
        Action::Start => "start_task",
        Action::Retry => "retry_task",
    };
    let entry = Entry::new(&name, action).with("approval", &approval.id);
    let mut function = function;
    // An approved call is audited first, even if a newer release has lowered the function's risk.
    function.risk = Risk::Danger;
    let result = calls::run(&context, entry, order, function, caller, None).await;
    Ok(Json(app.access.finish_approval(approval, result).await))
}

pub(super) async fn reject(context: Arc<Context>, decision: Decision) -> Result<Json<Approval>> {
    let row = visible(&context).await?;
    if row.value.requested_by != context.principal.name {
        row.value.check_approver(&context.principal)?;
    }
    row.value.check_pending()?;
    decide(&context, row, State::Rejected, decision).await.map(Json)
}

async fn visible(context: &Context) -> Result<Row<Approval>> {
    let row = context.app.access.approval(context.param("id")).await?;
    match row.value.is_visible_to(&context.principal) {
        true => Ok(row),
        false => Err(ApiError::forbidden(format!("no role of {} covers this call", context.principal.name))),
    }
}

async fn decide(context: &Context, row: Row<Approval>, state: State, decision: Decision) -> Result<Approval> {
    let Decision { comment } = decision;
    check_reason("comment", &comment)?;
    let (decided_by, decided_ms) = (Some(context.principal.name.clone()), Some(now_ms()));
    let decided = Approval { state, decided_by, decided_ms, comment, ..row.value };
    let entry = calls::describe(context.entry(), &decided.order)
        .with("approval", &decided.id)
        .with("requested_by", &decided.requested_by)
        .with("comment", &decided.comment);
    context.audited(entry, context.app.access.decide(row.version, &decided)).await?;
    Ok(decided)
}
