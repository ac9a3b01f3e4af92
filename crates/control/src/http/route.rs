//! An entry of the route table. Its handler's types give both the parsing and the OpenAPI schemas, so the two
//! cannot differ.

use std::pin::Pin;
use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::Query;
use axum::http::Method;
use axum::response::{IntoResponse, Response};
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::context::Context;
use crate::api_error::{ApiError, Result};

type Handling = Pin<Box<dyn Future<Output = Result<Response>> + Send>>;
/// Parses the input, and returns the request's work.
type Handler = Box<dyn Fn(Arc<Context>, Bytes) -> Result<Handling> + Send + Sync>;

pub(super) struct Route {
    pub method: Method,
    pub path: &'static str,
    /// The `operationId`, and the action in the audit log.
    pub id: &'static str,
    pub needs: Needs,
    pub summary: &'static str,
    pub handler: Handler,
    /// The schema of the query of a GET, or of the body.
    pub input: fn(&mut SchemaGenerator) -> Schema,
    pub responses: fn(&mut SchemaGenerator) -> Value,
}

/// The permission that is checked before a handler runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Needs {
    Nothing,
    Login,
    /// A token must not be able to outlive itself or to take over its owner.
    Session,
    Scope,
    /// Like `Scope`, but a read-only token may post too. The handler checks the function.
    Function,
    Audit,
    AuditEverywhere,
    Admin,
}

impl Needs {
    pub fn describe(self) -> &'static str {
        match self {
            Self::Nothing => "no credentials",
            Self::Login => "a session or a token",
            Self::Session => "a session, not a token",
            Self::Scope => "a role in this scope",
            Self::Function => "a role in this scope that allows the function",
            Self::Audit => "the audit permission",
            Self::AuditEverywhere => "the audit permission in all scopes",
            Self::Admin => "the admin permission in all scopes",
        }
    }
}

impl Route {
    /// `request` is a method and a path, such as `GET /roles/{name}`.
    pub fn new<I, O, F>(
        id: &'static str,
        request: &'static str,
        needs: Needs,
        summary: &'static str,
        handle: impl Fn(Arc<Context>, I) -> F + Send + Sync + 'static,
    ) -> Self
    where
        I: DeserializeOwned + JsonSchema,
        O: Reply,
        F: Future<Output = Result<O>> + Send + 'static,
    {
        let (method, path) = request.split_once(' ').expect("a route has a method and a path");
        let method: Method = method.parse().expect("a route's method is valid");
        let is_query = method == Method::GET;
        let handler: Handler = Box::new(move |context, body| {
            let input = if is_query { parse_query(&context)? } else { parse_body(&body)? };
            let handling = handle(context, input);
            Ok(Box::pin(async { handling.await.map(Reply::into_response) }))
        });
        Self { method, path, id, needs, summary, handler, input: I::json_schema, responses: O::responses }
    }

    pub fn matches(&self, path: &str) -> bool {
        let mut parts = path.split('/');
        let fits = |pattern: &str| {
            parts.next().is_some_and(|part| part == pattern || (pattern.starts_with('{') && !part.is_empty()))
        };
        self.path.split('/').all(fits) && parts.next().is_none()
    }

    /// Returns the parameters in a path that matches.
    pub fn params(&self, path: &str) -> Vec<(&'static str, String)> {
        let pairs = self.path.split('/').zip(path.split('/'));
        pairs
            .filter_map(|(pattern, part)| {
                Some((pattern.strip_prefix('{')?.strip_suffix('}')?, part.to_owned()))
            })
            .collect()
    }
}

fn parse_query<I: DeserializeOwned>(context: &Context) -> Result<I> {
    let parsed = Query::try_from_uri(&context.head.uri);
    parsed.map(|Query(input)| input).map_err(|error| ApiError::invalid(error.body_text()))
}

fn parse_body<I: DeserializeOwned>(body: &[u8]) -> Result<I> {
    let parsed = serde_json::from_slice(if body.is_empty() { b"{}" } else { body });
    parsed.map_err(|error| ApiError::invalid(format!("failed to parse the body: {error}")))
}

/// A handler's result.
pub(super) trait Reply {
    fn into_response(self) -> Response;

    /// Returns the successful responses, as OpenAPI describes them.
    fn responses(schemas: &mut SchemaGenerator) -> Value;
}

pub(super) struct Json<T>(pub T);

impl<T: Serialize + JsonSchema> Reply for Json<T> {
    fn into_response(self) -> Response {
        IntoResponse::into_response(axum::Json(self.0))
    }

    fn responses(schemas: &mut SchemaGenerator) -> Value {
        json!({ "200": json_response::<T>("Success.", schemas) })
    }
}

pub(super) fn json_response<T: JsonSchema>(description: &str, schemas: &mut SchemaGenerator) -> Value {
    let schema = schemas.subschema_for::<T>();
    json!({ "description": description, "content": { "application/json": { "schema": schema } } })
}

/// An object without fields.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Empty {}
