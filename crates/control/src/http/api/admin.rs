//! Operators, roles and API tokens. No password, link or token reaches the audit log.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::access::check_name;
use crate::access::operators::{Operator, check_grants};
use crate::access::roles::{Grant, Permission, Role, Rule};
use crate::access::tokens::Token;
use crate::api_error::Result;
use crate::audit::Entry;
use crate::http::context::Context;
use crate::http::route::{Empty, Json};

const TOKEN_DAYS_DEFAULT: u32 = 90;

#[derive(Serialize, JsonSchema)]
pub(super) struct Operators {
    operators: Vec<Operator>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewOperator {
    name: String,
    roles: Vec<Grant>,
    /// Without it, the reply has a link with which the operator chooses one.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct OperatorChange {
    roles: Vec<Grant>,
    #[serde(default)]
    disabled: bool,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Invitation {
    operator: Operator,
    /// Sets the password once, within 24 hours.
    setup_link: Option<String>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Roles {
    roles: Vec<Role>,
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub(super) struct NewRole {
    description: String,
    functions: Vec<Rule>,
    permissions: Vec<Permission>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct Tokens {
    tokens: Vec<Token>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NewToken {
    name: String,
    #[serde(default)]
    read_only: bool,
    /// 1 to 365; 90 by default.
    days: Option<u32>,
}

#[derive(Serialize, JsonSchema)]
pub(super) struct IssuedToken {
    token: Token,
    /// The bearer token. It cannot be shown again.
    secret: String,
}

pub(super) async fn operators(context: Arc<Context>, _: Empty) -> Result<Json<Operators>> {
    Ok(Json(Operators { operators: context.app.access.operators().await? }))
}

pub(super) async fn create_operator(context: Arc<Context>, new: NewOperator) -> Result<Json<Invitation>> {
    check_name("operator", &new.name)?;
    check_grants(&new.roles)?;
    let entry = context.entry().with("operator", &new.name).with("roles", &new.roles);
    let creating = context.app.access.create_operator(&new.name, &new.roles, new.password.as_deref());
    let (operator, token) = context.audited(entry, creating).await?;
    let setup_link = token.map(|token| context.app.setup_link(&token, Some(&new.name)));
    Ok(Json(Invitation { operator, setup_link }))
}

pub(super) async fn update_operator(context: Arc<Context>, change: OperatorChange) -> Result<Json<Operator>> {
    let (name, OperatorChange { roles, disabled }) = (context.param("name"), change);
    check_grants(&roles)?;
    let entry = context.entry().with("operator", name).with("roles", &roles).with("disabled", disabled);
    context.audited(entry, context.app.access.update_operator(name, &roles, disabled)).await.map(Json)
}

pub(super) async fn delete_operator(context: Arc<Context>, _: Empty) -> Result<Json<Empty>> {
    let name = context.param("name");
    context.audited(context.entry().with("operator", name), context.app.access.delete_operator(name)).await?;
    Ok(Json(Empty {}))
}

pub(super) async fn reset_operator(context: Arc<Context>, _: Empty) -> Result<Json<Invitation>> {
    let name = context.param("name");
    let entry = context.entry().with("operator", name);
    let (operator, token) = context.audited(entry, context.app.access.reset_operator(name)).await?;
    Ok(Json(Invitation { operator, setup_link: Some(context.app.setup_link(&token, Some(name))) }))
}

pub(super) async fn roles(context: Arc<Context>, _: Empty) -> Result<Json<Roles>> {
    Ok(Json(Roles { roles: context.app.access.roles().await? }))
}

pub(super) async fn put_role(context: Arc<Context>, new: NewRole) -> Result<Json<Role>> {
    let NewRole { description, functions, permissions } = new;
    let role =
        Role { name: context.param("name").to_owned(), description, builtin: false, functions, permissions };
    role.check()?;
    context.audited(context.entry().with("role", &role), context.app.access.put_role(&role)).await?;
    Ok(Json(role))
}

pub(super) async fn delete_role(context: Arc<Context>, _: Empty) -> Result<Json<Empty>> {
    let name = context.param("name");
    context.audited(context.entry().with("role", name), context.app.access.delete_role(name)).await?;
    Ok(Json(Empty {}))
}

pub(super) async fn tokens(context: Arc<Context>, _: Empty) -> Result<Json<Tokens>> {
    Ok(Json(Tokens { tokens: context.app.access.tokens(token_owner(&context)).await? }))
}

pub(super) async fn create_token(context: Arc<Context>, new: NewToken) -> Result<Json<IssuedToken>> {
    check_name("token", &new.name)?;
    let days = new.days.unwrap_or(TOKEN_DAYS_DEFAULT);
    let entry = context.entry().with("name", &new.name).with("read_only", new.read_only).with("days", days);
    let creating = context.app.access.create_token(&context.principal.name, &new.name, new.read_only, days);
    let describe = |entry: Entry, (token, _): &(Token, String)| entry.with("id", &token.id);
    let (token, secret) = context.audited_with(entry, creating, describe).await?;
    Ok(Json(IssuedToken { token, secret }))
}

pub(super) async fn delete_token(context: Arc<Context>, _: Empty) -> Result<Json<Empty>> {
    let id = context.param("id");
    let deleting = context.app.access.delete_token(id, token_owner(&context));
    let describe = |entry: Entry, token: &Token| entry.with("name", &token.name).with("owner", &token.owner);
    context.audited_with(context.entry().with("id", id), deleting, describe).await?;
    Ok(Json(Empty {}))
}

/// Returns the operator whose tokens the request may manage; `None` for all.
fn token_owner(context: &Context) -> Option<&str> {
    (!context.principal.is_admin()).then_some(&context.principal.name)
}
