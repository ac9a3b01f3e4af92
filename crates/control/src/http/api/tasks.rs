//! Tasks and their events. Events come from the store at the reader's pace, so a slow reader costs the owner nothing.

use std::sync::Arc;
use std::time::Duration;

use agent::Scope;
use axum::body::Body;
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep};

use super::calls::{self, Called};
use super::{check_id, check_reason, page_size};
use crate::access::approvals::{Action, Order};
use crate::api_error::{ApiError, Result};
use crate::audit::Entry;
use crate::cluster::{Cancellation, Task, TaskEvent};
use crate::http::context::{Context, text};
use crate::http::credentials::authenticate;
use crate::http::route::{Empty, Json, Reply};

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often a stream sends a comment for proxies, and checks the reader's credentials again.
const KEEP_ALIVE: Duration = Duration::from_secs(10);
const STREAM_PAGE: usize = 100;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Page {
    /// The `next` of the previous page.
    after: Option<String>,
    /// 1 to 200; 50 by default.
    count: Option<usize>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Tasks {
    tasks: Vec<Task>,
    /// The cursor of the next page. A page before the last may be short or empty.
    next: Option<String>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct EventPage {
    /// The `seq` of the last event received.
    after: u64,
    /// 1 to 200; 50 by default.
    count: Option<usize>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Resume {
    /// The `seq` of the last event received. `Last-Event-ID` overrides it.
    after: u64,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Events {
    events: Vec<TaskEvent>,
    task: Task,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Reason {
    reason: String,
}

pub(super) async fn list(context: Arc<Context>, Page { after, count }: Page) -> Result<Json<Tasks>> {
    let (scope, count) = (context.scope()?, page_size(count)?);
    check_id("after", after.as_deref())?;
    Ok(page(&context, context.app.cluster.tasks(&scope, after.as_deref(), count).await?, count))
}

pub(super) async fn dead_letters(context: Arc<Context>, Page { after, count }: Page) -> Result<Json<Tasks>> {
    let (scope, count) = (context.scope()?, page_size(count)?);
    check_id("after", after.as_deref())?;
    Ok(page(&context, context.app.cluster.dead_letters(&scope, after.as_deref(), count).await?, count))
}

fn page(context: &Context, mut tasks: Vec<Task>, count: usize) -> Json<Tasks> {
    let next = tasks.get(count - 1).map(|last| last.id.clone());
    tasks.retain(|task| context.principal.may_see(&task.scope, &task.function));
    Json(Tasks { tasks, next })
}

pub(super) async fn show(context: Arc<Context>, _: Empty) -> Result<Json<Task>> {
    visible(&context).await.map(Json)
}

pub(super) async fn events(
    context: Arc<Context>,
    EventPage { after, count }: EventPage,
) -> Result<Json<Events>> {
    let task = visible(&context).await?;
    let events = context.app.cluster.task_events(&task.scope, &task.id, after, page_size(count)?).await?;
    Ok(Json(Events { events, task }))
}

pub(super) async fn cancel(context: Arc<Context>, Reason { reason }: Reason) -> Result<Json<Cancellation>> {
    let (task, entry) = changeable(&context, &reason).await?;
    let mut caller = context.principal.caller(&task.scope, &reason);
    let _span = context.trace(&task.function, &mut caller);
    let cancelling =
        Box::pin(async { Ok(context.app.cluster.cancel_task(&task.scope, &task.id, caller).await?) });
    let describe = |entry: Entry, cancellation: &Cancellation| entry.with("changed", cancellation.changed);
    context.audited_with(entry, cancelling, describe).await.map(Json)
}

pub(super) async fn dismiss(context: Arc<Context>, Reason { reason }: Reason) -> Result<Json<Task>> {
    let (task, entry) = changeable(&context, &reason).await?;
    let dismissing = Box::pin(async { Ok(context.app.cluster.dismiss_task(&task.scope, &task.id).await?) });
    context.audited(entry, dismissing).await.map(Json)
}

pub(super) async fn retry(context: Arc<Context>, Reason { reason }: Reason) -> Result<Called<Task>> {
    let (task, _) = changeable(&context, &reason).await?;
    let mut function = context.app.cluster.function(&task.scope, &task.function).await?;
    function.risk = function.risk.max(task.risk);
    context.principal.check_call(&task.scope, &task.function, function.risk)?;
    if !task.dead_letter {
        return Err(ApiError::conflict(format!("task {} is not on the dead-letter list", task.id)));
    }
    let Task { id, scope, arguments, .. } = task;
    let (action, task_id) = (Action::Retry, Some(id));
    let order =
        Order { scope, function: function.id.clone(), action, arguments, agent: None, task_id, reason };
    calls::submit(&context, order, function).await
}

async fn visible(context: &Context) -> Result<Task> {
    let task = context.app.cluster.task(&context.scope()?, context.param("id")).await?;
    match context.principal.may_see(&task.scope, &task.function) {
        true => Ok(task),
        false => Err(ApiError::forbidden(format!("no role of {} covers this task", context.principal.name))),
    }
}

/// Returns a task whose function the operator may call, and the audit entry for its change.
async fn changeable(context: &Context, reason: &str) -> Result<(Task, Entry)> {
    let task = visible(context).await?;
    context.principal.check_call(&task.scope, &task.function, task.risk)?;
    check_reason("reason", reason)?;
    let entry = Entry { function: Some(task.function.clone()), agent: task.agent.clone(), ..context.entry() };
    let entry = entry.with("task_id", &task.id).with("reason", reason);
    Ok((task, entry))
}

pub(super) async fn stream(context: Arc<Context>, Resume { after }: Resume) -> Result<EventStream> {
    let Task { scope, function, .. } = visible(&context).await?;
    let after = text(&context.head.headers, "last-event-id").map_or(Ok(after), str::parse);
    let after = after.map_err(|_| ApiError::invalid("invalid Last-Event-ID: expected an event's number"))?;
    let slot = context.app.streams.clone().try_acquire_owned();
    let _slot = slot.map_err(|_| ApiError::busy("too many event streams are open"))?;
    Ok(EventStream { context, scope, function, after, checked: Instant::now(), has_ended: false, _slot })
}

/// Server-sent events. A stream that closes without its `end` event is resumed by the client, at any instance.
pub(super) struct EventStream {
    context: Arc<Context>,
    scope: Scope,
    function: String,
    after: u64,
    checked: Instant,
    has_ended: bool,
    _slot: OwnedSemaphorePermit,
}

impl EventStream {
    async fn next(&mut self) -> Option<String> {
        let (app, id) = (&self.context.app, self.context.param("id"));
        while !self.has_ended && !app.closing.is_cancelled() {
            if self.checked.elapsed() >= KEEP_ALIVE {
                self.checked = Instant::now();
                let principal = authenticate(app, &self.context.head.headers).await.ok()?;
                return principal.may_see(&self.scope, &self.function).then(|| ": keep-alive\n\n".to_owned());
            }
            // The task is read first: once it has ended, all of its events are stored.
            let task = app.cluster.task(&self.scope, id).await.ok()?;
            if task.events > self.after {
                let events = app.cluster.task_events(&self.scope, id, self.after, STREAM_PAGE).await.ok()?;
                if let Some(last) = events.last() {
                    self.after = last.seq;
                    return Some(
                        events
                            .iter()
                            .map(|event| format!("id: {}\ndata: {}\n\n", event.seq, json!(event)))
                            .collect(),
                    );
                }
            }
            if task.state.is_terminal() {
                self.has_ended = true;
                return Some(format!("event: end\ndata: {}\n\n", json!(task)));
            }
            sleep(POLL_INTERVAL).await;
        }
        None
    }
}

impl Reply for EventStream {
    fn into_response(self) -> Response {
        use futures_util::stream::{StreamExt, iter, unfold};
        let events = unfold(self, async |mut stream| Some((stream.next().await?, stream)));
        let chunks = iter(["retry: 500\n\n".to_owned()]).chain(events).map(Ok::<_, std::convert::Infallible>);
        // nginx would otherwise hold events back.
        let unbuffered = (HeaderName::from_static("x-accel-buffering"), "no");
        ([(header::CONTENT_TYPE, "text/event-stream"), unbuffered], Body::from_stream(chunks)).into_response()
    }

    fn responses(_: &mut SchemaGenerator) -> Value {
        let description =
            "Each message has a TaskEvent as data and its seq as id. The last, named end, has the Task.";
        json!({ "200": { "description": description, "content": { "text/event-stream": {} } } })
    }
}
