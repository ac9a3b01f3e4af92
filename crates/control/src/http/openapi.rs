//! Generates the OpenAPI 3.1 document from the route table.

use axum::http::Method;
use schemars::SchemaGenerator;
use schemars::generate::SchemaSettings;
use serde_json::{Value, json};

use super::credentials::{COOKIE, TOKEN_HEADER};
use super::route::{Needs, Route, json_response};
use super::{API_PREFIX, api};
use crate::api_error::ApiError;

/// Returns the OpenAPI document of the HTTP API.
pub fn openapi() -> Value {
    let settings = SchemaSettings::draft2020_12()
        .with(|settings| settings.definitions_path = "/components/schemas".into());
    let (mut schemas, mut paths) = (settings.into_generator(), json!({}));
    for route in api::routes() {
        paths[route.path][route.method.as_str().to_ascii_lowercase()] = operation(&route, &mut schemas);
    }
    let error =
        json_response::<ApiError>("An error. 503: nothing ran. 504: the outcome is unknown.", &mut schemas);
    let session = "Requests other than GET also need the header X-CSRF-Token, with the session's `csrf`.";
    let token = format!("If a proxy needs Authorization for itself, send the token in {TOKEN_HEADER}.");
    let mut document = json!({
        "openapi": "3.1.0",
        "info": { "title": "Linkstead control plane", "version": "1" },
        "servers": [{ "url": API_PREFIX }],
        "paths": paths,
        "components": {
            "schemas": schemas.take_definitions(true),
            "responses": { "Error": error },
            "securitySchemes": {
                "token": { "type": "http", "scheme": "bearer", "description": token },
                "session": { "type": "apiKey", "in": "cookie", "name": COOKIE, "description": session },
            },
        },
    });
    document.sort_all_objects();
    document
}

fn operation(route: &Route, schemas: &mut SchemaGenerator) -> Value {
    let parameter = |name: &str, location: &str, schema: &Value| json!({ "name": name, "in": location, "required": location == "path", "schema": schema });
    let text = json!({ "type": "string" });
    let mut parameters: Vec<_> =
        route.params(route.path).iter().map(|(name, _)| parameter(name, "path", &text)).collect();
    let mut operation = json!({
        "operationId": route.id,
        "summary": route.summary,
        "description": format!("Needs {}.", route.needs.describe()),
        "security": match route.needs {
            Needs::Nothing => json!([]),
            Needs::Session => json!([{ "session": [] }]),
            _ => json!([{ "token": [] }, { "session": [] }]),
        },
        "responses": (route.responses)(schemas),
    });
    operation["responses"]["default"] = json!({ "$ref": "#/components/responses/Error" });
    let input = (route.input)(schemas).to_value();
    if route.method == Method::GET {
        let fields = input["properties"].as_object().into_iter().flatten();
        parameters.extend(fields.map(|(name, schema)| parameter(name, "query", schema)));
    } else if input["properties"].is_object() {
        let required = input["required"].is_array();
        operation["requestBody"] =
            json!({ "required": required, "content": { "application/json": { "schema": input } } });
    }
    if route.needs == Needs::Function {
        parameters.push(parameter("Idempotency-Key", "header", &text));
    }
    if operation["responses"]["200"]["content"].get("text/event-stream").is_some() {
        parameters.push(parameter("Last-Event-ID", "header", &text));
    }
    if !parameters.is_empty() {
        operation["parameters"] = parameters.into();
    }
    operation
}
