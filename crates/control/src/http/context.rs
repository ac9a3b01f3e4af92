//! One API request after its authentication, and the audit entries that it causes.

use std::net::IpAddr;
use std::sync::Arc;

use agent::{Caller, Scope};
use axum::http::HeaderMap;
use axum::http::request::Parts;
use node::trace::{self, Span};

use super::App;
use crate::access::roles::Principal;
use crate::api_error::{ApiError, Result};
use crate::audit::{Entry, NotStored, Outcome};
use crate::secret::random_hex;

const SPAN: &str = "control call";
const IDEMPOTENCY_KEY_BYTES_MAX: usize = 128;

pub(super) struct Context {
    pub app: Arc<App>,
    pub principal: Principal,
    pub address: IpAddr,
    /// The route's id.
    pub action: &'static str,
    pub params: Vec<(&'static str, String)>,
    pub head: Parts,
}

impl Context {
    /// Returns a parameter of the route's path; empty if it has none of this name.
    pub fn param(&self, name: &str) -> &str {
        self.params.iter().find(|(key, _)| *key == name).map_or("", |(_, value)| value)
    }

    pub fn scope(&self) -> Result<Scope> {
        Scope::new(self.param("game"), self.param("env")).map_err(ApiError::invalid)
    }

    pub fn idempotency_key(&self) -> Result<Option<&str>> {
        let Some(key) = text(&self.head.headers, "idempotency-key") else { return Ok(None) };
        if (1..=IDEMPOTENCY_KEY_BYTES_MAX).contains(&key.len())
            && key.bytes().all(|byte| byte.is_ascii_graphic())
        {
            return Ok(Some(key));
        }
        Err(ApiError::invalid(format!(
            "invalid Idempotency-Key: use 1 to {IDEMPOTENCY_KEY_BYTES_MAX} visible ASCII characters"
        )))
    }

    /// Starts the span of a call, and passes it on in `caller`. It joins the trace of a sampled W3C `traceparent`
    /// header; otherwise it may start one.
    pub fn trace(&self, function: &str, caller: &mut Caller) -> Span {
        let mut span = match self.trace_parent() {
            None => Span::sampled_root(SPAN),
            parent => Span::under(parent, SPAN, trace::Kind::Server),
        };
        span.set("linkstead.node", &self.app.cluster.instance());
        span.set("linkstead.function", &function);
        span.set("linkstead.operator", &caller.name);
        caller.set_trace(span.context());
        span
    }

    fn trace_parent(&self) -> Option<trace::Context> {
        let mut parts = text(&self.head.headers, "traceparent")?.split('-');
        let parent = trace::Context::from_hex(parts.nth(1)?, parts.next()?);
        parent.filter(|_| {
            parts.next().and_then(|flags| u8::from_str_radix(flags, 16).ok()).is_some_and(|it| it & 1 == 1)
        })
    }

    /// Returns an audit entry with this request's operator, action and scope.
    pub fn entry(&self) -> Entry {
        Entry {
            token: self.principal.token.clone(),
            address: self.address.to_string(),
            scope: self.scope().ok(),
            function: Some(self.param("function").to_owned()).filter(|id| !id.is_empty()),
            ..Entry::new(&self.principal.name, self.action)
        }
    }

    /// Stores `entry` as `started`, and only then runs `change`. Its outcome follows as a second entry.
    pub async fn audited<T>(&self, entry: Entry, change: impl Future<Output = Result<T>>) -> Result<T> {
        self.audited_with(entry, change, |entry, _| entry).await
    }

    /// Like [`audited`](Self::audited); `describe` adds the result to the second entry.
    pub async fn audited_with<T>(
        &self,
        entry: Entry,
        change: impl Future<Output = Result<T>>,
        describe: impl FnOnce(Entry, &T) -> Entry,
    ) -> Result<T> {
        let entry = Entry { call: Some(random_hex(8)), ..entry };
        let result = match self.app.audit.record(Entry { outcome: Outcome::Started, ..entry.clone() }).await {
            Ok(()) => change.await,
            Err(not_stored) => Err(not_stored.into()),
        };
        self.note(entry, &result, describe);
        result
    }

    /// Records an outcome without delaying the reply.
    pub fn note<T>(&self, entry: Entry, result: &Result<T>, describe: impl FnOnce(Entry, &T) -> Entry) {
        self.app.audit.note(match result {
            Ok(value) => describe(entry, value),
            Err(error) => Entry { outcome: Outcome::Failed, ..entry }
                .with("error", &error.error)
                .with("message", &error.message),
        });
    }
}

impl From<NotStored> for ApiError {
    fn from(error: NotStored) -> Self {
        Self::new(503, "store_unavailable", error.to_string())
    }
}

/// Returns a header's value; empty if it is not ASCII.
pub(super) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name).map(|value| value.to_str().unwrap_or_default())
}
