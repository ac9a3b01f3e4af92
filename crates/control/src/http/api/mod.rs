//! The route table of `/api/v1`. The handlers are in one file per resource.

mod admin;
mod approvals;
mod audit;
mod calls;
mod nodes;
mod session;
mod tasks;

use agent::protocol::REASON_BYTES_MAX;

use super::route::{Needs, Route};
use crate::api_error::{ApiError, Result};

const PAGE_DEFAULT: usize = 50;
const PAGE_MAX: usize = 200;

#[rustfmt::skip]
pub(super) fn routes() -> Vec<Route> {
    use Needs::{Admin, Audit, AuditEverywhere, Function, Login, Nothing, Scope, Session};
    macro_rules! table {
        ($($id:literal, $request:literal, $needs:expr, $handler:path, $summary:literal;)*) => {
            vec![$(Route::new($id, $request, $needs, $summary, $handler)),*]
        };
    }
    table! {
        "info", "GET /info", Nothing, session::info, "Show the instance and whether set-up is needed";
        "openapi", "GET /openapi.json", Nothing, session::openapi, "Return this document";
        "setup", "POST /setup", Nothing, session::setup, "Use a set-up link, and log in";
        "login", "POST /login", Nothing, session::login, "Log in";
        "session", "GET /session", Login, session::show, "Show the operator of this request";
        "logout", "POST /logout", Session, session::logout, "End this session";
        "password", "POST /password", Session, session::password, "Change one's password and end other sessions";

        "scope.list", "GET /scopes", Login, calls::scopes, "List the games and environments";
        "function.list", "GET /scopes/{game}/{env}/functions", Scope, calls::functions, "List the functions";
        "invoke", "POST /scopes/{game}/{env}/functions/{function}/invoke", Function, calls::invoke, "Call a function at one agent";
        "broadcast", "POST /scopes/{game}/{env}/functions/{function}/broadcast", Function, calls::broadcast, "Call a function once per agent, which repeats its writes";
        "start_task", "POST /scopes/{game}/{env}/functions/{function}/start", Function, calls::start, "Start a task";

        "task.list", "GET /scopes/{game}/{env}/tasks", Scope, tasks::list, "List tasks, newest first";
        "task.dead_letters", "GET /scopes/{game}/{env}/dead-letters", Scope, tasks::dead_letters, "List the tasks that failed after all retries";
        "task.show", "GET /scopes/{game}/{env}/tasks/{id}", Scope, tasks::show, "Show a task";
        "task.events", "GET /scopes/{game}/{env}/tasks/{id}/events", Scope, tasks::events, "Poll a task's events";
        "task.stream", "GET /scopes/{game}/{env}/tasks/{id}/stream", Scope, tasks::stream, "Stream a task's events";
        "cancel_task", "POST /scopes/{game}/{env}/tasks/{id}/cancel", Scope, tasks::cancel, "Cancel a task of a function that one may call";
        "retry_task", "POST /scopes/{game}/{env}/tasks/{id}/retry", Scope, tasks::retry, "Start a dead letter again";
        "dismiss_task", "POST /scopes/{game}/{env}/tasks/{id}/dismiss", Scope, tasks::dismiss, "Take a task off the dead-letter list";

        "approval.list", "GET /approvals", Login, approvals::list, "List approvals, newest first";
        "approval.show", "GET /approvals/{id}", Login, approvals::show, "Show an approval";
        "approval.approve", "POST /approvals/{id}/approve", Login, approvals::approve, "Approve another operator's call, and run it";
        "approval.reject", "POST /approvals/{id}/reject", Login, approvals::reject, "Reject a call, or withdraw one's own";

        "topology", "GET /topology", Login, nodes::topology, "Show instances, agents and their owners";
        "node.list", "GET /scopes/{game}/{env}/nodes", Scope, nodes::list, "Show a game's nodes with their Raft and drain state";
        "lock.list", "GET /scopes/{game}/{env}/locks", Scope, nodes::locks, "Show contended records; needs the function record.scan";

        "audit.list", "GET /audit", Audit, audit::list, "List audit entries, newest first";
        "audit.verify", "GET /audit/verify", AuditEverywhere, audit::verify, "Verify the hash chain";
        "audit.export", "GET /audit/export", Audit, audit::export, "Download audit entries, oldest first";

        "operator.list", "GET /operators", Admin, admin::operators, "List operators";
        "operator.create", "POST /operators", Admin, admin::create_operator, "Create an operator";
        "operator.update", "PUT /operators/{name}", Admin, admin::update_operator, "Set an operator's roles, or disable it";
        "operator.delete", "DELETE /operators/{name}", Admin, admin::delete_operator, "Delete an operator";
        "operator.reset", "POST /operators/{name}/reset", Admin, admin::reset_operator, "Create a link that sets a new password";
        "role.list", "GET /roles", Login, admin::roles, "List roles";
        "role.put", "PUT /roles/{name}", Admin, admin::put_role, "Create or replace a custom role";
        "role.delete", "DELETE /roles/{name}", Admin, admin::delete_role, "Delete a custom role";
        "token.list", "GET /tokens", Login, admin::tokens, "List one's API tokens, or all as administrator";
        "token.create", "POST /tokens", Session, admin::create_token, "Create an API token";
        "token.delete", "DELETE /tokens/{id}", Login, admin::delete_token, "Delete one's API token, or any as administrator";
    }
}

fn page_size(count: Option<usize>) -> Result<usize> {
    match count.unwrap_or(PAGE_DEFAULT) {
        count @ 1..=PAGE_MAX => Ok(count),
        _ => Err(ApiError::invalid(format!("invalid count: use 1 to {PAGE_MAX}"))),
    }
}

/// Validates a cursor or an agent's id, which becomes part of a key.
fn check_id(field: &str, id: Option<&str>) -> Result<()> {
    id.map_or(Ok(()), |id| base::NodeId::new(id).map(drop)).map_err(|_| {
        ApiError::invalid(format!("invalid {field}: use 1 to 128 letters, digits, '.', '_' and '-'"))
    })
}

fn check_reason(field: &str, text: &str) -> Result<()> {
    match text.len() <= REASON_BYTES_MAX {
        true => Ok(()),
        false => Err(ApiError::invalid(format!("the {field} exceeds {REASON_BYTES_MAX} bytes"))),
    }
}
