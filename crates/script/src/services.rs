//! Offers the scripts' named services. Each method is an action that gets and returns JSON.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::embedding::{BadSetting, StartError};
use linkstead::named_services::{Failure, Service};
use linkstead::prelude::Setup;
use linkstead::{Error, code};
use serde_json::Value;

use crate::actions::Cause;
use crate::fault::exception;
use crate::manifest::WorkKind;
use crate::provider::{Own, Provider};
use crate::transaction::Sender;

pub(crate) fn offer(setup: &Setup, provider: &Arc<Provider>) -> Result<(), Error> {
    let mut services = BTreeMap::<&str, (Service, bool)>::new();
    for (work, is_published) in
        provider.declarations.work.iter().filter(|(it, _)| it.kind == WorkKind::Service)
    {
        let Some((name, method)) = work.name.split_once('.') else { continue };
        let (service, is_in_folder) = services.entry(name).or_default();

        let own = Own::of(provider);
        let key = work.key();
        *service =
            std::mem::take(service).method(method, move |values| run(own.clone(), key.clone(), values));
        *is_in_folder |= !is_published;
    }

    for (name, (service, is_in_folder)) in services {
        // An operator may have removed the mesh together with the last service.
        if setup.service(name, service).is_err() && is_in_folder {
            let why = format!("set it, since the scripts have the service {name}");
            return Err(StartError::from(BadSetting::new("provider.mesh", "listen", why)).into());
        }
    }
    Ok(())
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
