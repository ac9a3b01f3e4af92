//! Set-up, login, logout and password changes.

use std::sync::Arc;

use axum::http::header;
use axum::response::{AppendHeaders, IntoResponse, Response};
use schemars::{JsonSchema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::access::operators::Account;
use crate::access::roles::{Grant, Permission, Principal};
use crate::api_error::Result;
use crate::audit::{Entry, Outcome};
use crate::http::context::Context;
use crate::http::credentials::{cookies, set_cookies};
use crate::http::route::{Empty, Json, Reply};
use crate::http::{API_PREFIX, App};

const VERSION: &str = env!("CARGO_PKG_VERSION");

#[derive(Serialize, JsonSchema)]
pub(super) struct Info {
    instance: String,
    version: &'static str,
    /// Whether there is no operator yet.
    setup_needed: bool,
}

/// The operator of a request.
#[derive(Serialize, JsonSchema)]
pub(super) struct Session {
    name: String,
    roles: Vec<Grant>,
    admin: bool,
    /// Whether the operator may read the audit log of some scope.
    audit: bool,
    /// Whether the operator may approve calls in some scope.
    approve: bool,
    read_only: bool,
    /// The value of the `X-CSRF-Token` header; null for an API token.
    csrf: Option<String>,
    instance: String,
    version: &'static str,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Setup {
    /// The value of `setup` in the link.
    token: String,
    name: String,
    password: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Login {
    name: String,
    password: String,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Passwords {
    current: String,
    new: String,
}

/// A reply with its `Set-Cookie` headers.
pub(super) struct WithCookie<T>([String; 2], T);

impl<T: Serialize + JsonSchema> Reply for WithCookie<T> {
    fn into_response(self) -> Response {
        (AppendHeaders(self.0.map(|cookie| (header::SET_COOKIE, cookie))), axum::Json(self.1)).into_response()
    }

    fn responses(schemas: &mut SchemaGenerator) -> Value {
        Json::<T>::responses(schemas)
    }
}

pub(super) async fn info(context: Arc<Context>, _: Empty) -> Result<Json<Info>> {
    let setup_needed = context.app.access.needs_setup().await?;
    Ok(Json(Info { instance: context.app.cluster.instance().to_owned(), version: VERSION, setup_needed }))
}

pub(super) async fn openapi(context: Arc<Context>, _: Empty) -> Result<Json<Value>> {
    static DOCUMENT: std::sync::LazyLock<Value> = std::sync::LazyLock::new(crate::http::openapi);
    let mut document = DOCUMENT.clone();
    document["servers"][0]["url"] = format!("{}{API_PREFIX}", context.app.config.path_prefix()).into();
    Ok(Json(document))
}

pub(super) async fn setup(context: Arc<Context>, setup: Setup) -> Result<WithCookie<Session>> {
    let (access, Setup { token, name, password }) = (&context.app.access, &setup);
    let checked = access.check_link(name, token, password, context.address).await;
    let makes_admin = record_refusal(&context, name, checked).await?;
    let entry = Entry { actor: name.clone(), ..context.entry() }.with("makes_admin", makes_admin);
    let account = context.audited(entry, access.use_link(name, token, password)).await?;
    open(&context, &account).await
}

pub(super) async fn login(
    context: Arc<Context>,
    Login { name, password }: Login,
) -> Result<WithCookie<Session>> {
    let checked = context.app.access.check_password(&name, &password, context.address).await;
    let account = record_refusal(&context, &name, checked).await?;
    context.app.audit.record(Entry { actor: name, ..context.entry() }).await?;
    open(&context, &account).await
}

pub(super) async fn show(context: Arc<Context>, _: Empty) -> Result<Json<Session>> {
    Ok(Json(session(&context.app, &context.principal)))
}

pub(super) async fn logout(context: Arc<Context>, _: Empty) -> Result<WithCookie<Empty>> {
    for cookie in cookies(&context.app, &context.head.headers) {
        context.app.access.close_session(cookie).await?;
    }
    context.app.audit.note(context.entry());
    Ok(WithCookie(set_cookies(&context.app, &context.head.headers, "", 0), Empty {}))
}

pub(super) async fn password(context: Arc<Context>, passwords: Passwords) -> Result<WithCookie<Session>> {
    let (access, name) = (&context.app.access, &context.principal.name);
    let checked = access.check_password(name, &passwords.current, context.address).await;
    let verified = record_refusal(&context, name, checked).await?;
    let account = context.audited(context.entry(), access.change_password(&verified, &passwords.new)).await?;
    open(&context, &account).await
}

/// Audits wrong credentials. Attempts beyond the login limits are not audited, so the limits bound the entries.
async fn record_refusal<T>(context: &Context, name: &str, checked: Result<T>) -> Result<T> {
    if checked.as_ref().is_err_and(|error| error.status == 401) {
        // An unknown name may be a password in the wrong field.
        let actor = if context.app.access.operator_exists(name).await? { name } else { "" };
        let entry = Entry { actor: actor.to_owned(), outcome: Outcome::Denied, ..context.entry() };
        context.app.audit.record(entry).await?;
    }
    checked
}

async fn open(context: &Context, account: &Account) -> Result<WithCookie<Session>> {
    let app = &context.app;
    let (cookie, principal) = app.access.open_session(account).await?;
    let seconds = app.access.config.session_lifetime.0.as_secs();
    Ok(WithCookie(set_cookies(app, &context.head.headers, &cookie, seconds), session(app, &principal)))
}

fn session(app: &App, principal: &Principal) -> Session {
    Session {
        name: principal.name.clone(),
        roles: principal.grants.iter().map(|(grant, _)| grant.clone()).collect(),
        admin: principal.is_admin(),
        audit: principal.has_anywhere(Permission::Audit),
        approve: principal.has_anywhere(Permission::Approve),
        read_only: principal.read_only,
        csrf: principal.csrf.clone(),
        instance: app.cluster.instance().to_owned(),
        version: VERSION,
    }
}
