//! Offers the scripts' named services. Each method is an action that gets and returns JSON.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::named_services::{Failure, Service};
use linkstead::{Error, code};
use serde_json::Value;

use crate::actions::Cause;
use crate::fault::exception;
use crate::manifest::WorkKind;
use crate::program::Program;
use crate::provider::{Own, Provider};
use crate::transaction::Sender;

/// Returns the services of a version, by name.
pub(crate) fn all(provider: &Arc<Provider>, program: &Program) -> BTreeMap<String, Service> {
    let mut services = BTreeMap::<String, Service>::new();
    for (name, method, key) in methods(program) {
        let service = services.entry(name.to_owned()).or_default();
        let own = Own::of(provider);
        *service =
            std::mem::take(service).method(method, move |values| run(own.clone(), key.clone(), values));
    }
    services
}

pub(crate) fn check_mesh(provider: &Provider, program: &Program) -> Result<(), Error> {
    let Some((name, ..)) = methods(program).next().filter(|_| !provider.setup.has_mesh()) else {
        return Ok(());
    };
    let why = format!("set it, since the scripts have the service {name}");
    Err(StartError::from(BadSetting::new("provider.mesh", "listen", why)).into())
}

/// Returns the service, the name and the key of each method.
fn methods(program: &Program) -> impl Iterator<Item = (&str, &str, String)> {
    program.manifest.work.iter().filter(|work| work.kind == WorkKind::Service).filter_map(|work| {
        let (service, method) = work.name.split_once('.')?;
        Some((service, method, work.key()))
    })
}

async fn run(own: Own, key: String, values: Value) -> Result<Value, Failure> {
    let provider = own.get()?;
    let nodes = provider.nodes.clone();
    let act = async move {
        let result =
            provider.act(Cause::Service, &key, &Sender::default(), values.to_string().as_bytes()).await;
        // The caller may have given up, or may never wait.
        if let Err(error @ Error::Framework { .. }) = &result {
            tracing::warn!(function = key, %error, "a method of a service failed");
        }
        result
    };

    // Neither a caller that gives up nor a stop may cut the action off between its steps.
    match nodes.detach(act).await.map_err(exception)? {
        Ok(json) => Ok(serde_json::from_slice(&json).map_err(exception)?),
        Err(Error::Framework { code, text }) if *code == code::UNKNOWN_PROTOCOL => {
            Err(Failure::of(&code::METHOD_NOT_FOUND, text))
        }
        Err(error) => Err(error.into()),
    }
}
