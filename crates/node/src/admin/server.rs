//! The server of the operator API: access control, and conversion between tonic's messages and [`Operate`].

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::extract::ConnectInfo;
use base::{Account, LinkSid, NodeId};
use net::hello::{Proof, Role};
use serde_json::Value;
use tonic::metadata::MetadataMap;
use tonic::{Request, Response, Status};
use wire::admin as msg;

use super::secret::{self, Secret};
use super::{
    Call, CallFailure, Change, Drained, FunctionCall, Kick, Operate, OperateError, RecordFailure,
    RecordRequest, Target,
};
use crate::listen::Caller;
use crate::ops::RoleSlot;
use crate::stub::admin::admin_server::{Admin, AdminServer};

/// `listener` is the address of the ops port.
pub(crate) fn service<O: Operate>(
    role: Arc<RoleSlot<O>>,
    listener: SocketAddr,
) -> io::Result<AdminServer<Server<O>>> {
    Ok(AdminServer::new(Server { role, secret: Secret::new(listener)? }))
}

pub(crate) struct Server<O> {
    role: Arc<RoleSlot<O>>,
    secret: Secret,
}

impl<O: Operate> Server<O> {
    fn serving(&self) -> Result<&O, Status> {
        self.role.get().ok_or_else(|| Status::failed_precondition(self.role.why_waiting()))
    }

    fn authorize<T>(&self, request: &Request<T>) -> Result<(), Status> {
        authorize(caller(request), request.metadata(), &self.secret)
    }
}

fn caller<T>(request: &Request<T>) -> Option<&Caller> {
    request.extensions().get::<ConnectInfo<Caller>>().map(|info| &info.0)
}

/// Accepts the holder of a `control` certificate, whose cluster the listener has verified, and a caller on loopback
/// that has the secret.
fn authorize(caller: Option<&Caller>, metadata: &MetadataMap, secret: &Secret) -> Result<(), Status> {
    if let Some(Caller { proof: Proof::Certificate(peer), .. }) = caller {
        return match peer.role {
            Role::Control => Ok(()),
            _ => Err(Status::permission_denied(format!(
                "the certificate is for {peer}; operator calls need one with the role control"
            ))),
        };
    }
    require_loopback(caller)?;

    let sent = metadata.get(secret::HEADER).and_then(|value| value.to_str().ok());
    if !sent.is_some_and(|text| secret.matches(text)) {
        return Err(Status::permission_denied(
            "the call lacks the node's secret; use a command of the node's release as the node's user, or pass --cert",
        ));
    }
    Ok(())
}

fn require_loopback(caller: Option<&Caller>) -> Result<(), Status> {
    if caller.is_some_and(Caller::is_loopback) {
        return Ok(());
    }
    Err(Status::permission_denied(wire::code::NOT_LOOPBACK.to_string()))
}

/// Names an authorized caller by its certificate, or else by its address.
fn caller_name<T>(request: &Request<T>) -> String {
    match caller(request) {
        Some(Caller { proof: Proof::Certificate(peer), .. }) => peer.node.to_string(),
        Some(caller) => caller.addr.ip().to_string(),
        None => "unknown".to_owned(),
    }
}

#[tonic::async_trait]
impl<O: Operate> Admin for Server<O> {
    async fn secret_file(
        &self,
        request: Request<msg::SecretFileRequest>,
    ) -> Result<Response<msg::SecretFileReply>, Status> {
        require_loopback(caller(&request))?;
        let path = self.secret.file().map_err(|error| {
            Status::internal(format!(
                "failed to write its secret to {error}; make that writable, or pass --cert"
            ))
        })?;
        Ok(Response::new(msg::SecretFileReply { path: path.display().to_string() }))
    }

    async fn status(
        &self,
        request: Request<msg::StatusRequest>,
    ) -> Result<Response<msg::StatusReply>, Status> {
        self.authorize(&request)?;
        Ok(Response::new(msg::StatusReply { json: self.role.status().to_string() }))
    }

    async fn topology(
        &self,
        request: Request<msg::TopologyRequest>,
    ) -> Result<Response<msg::TopologyReply>, Status> {
        self.authorize(&request)?;
        let json = match self.role.get() {
            Some(role) => role.topology().await.map_err(refused)?.to_string(),
            None => Value::Array(Vec::new()).to_string(),
        };
        Ok(Response::new(msg::TopologyReply { json }))
    }

    async fn kick(&self, request: Request<msg::KickRequest>) -> Result<Response<msg::KickReply>, Status> {
        self.authorize(&request)?;
        let kick = kick(request.into_inner()).map_err(Status::invalid_argument)?;
        let kicked = self.serving()?.kick(kick).await.map_err(refused)?;
        Ok(Response::new(msg::KickReply { kicked }))
    }

    async fn drain(&self, request: Request<msg::DrainRequest>) -> Result<Response<msg::DrainReply>, Status> {
        self.authorize(&request)?;
        let Drained { acknowledged, failed } =
            self.serving()?.drain(request.into_inner().closed).await.map_err(refused)?;
        let failed = failed.into_iter().map(|(node, why)| msg::DrainFailure { node, why }).collect();
        Ok(Response::new(msg::DrainReply { acknowledged, failed }))
    }

    async fn evacuate(
        &self,
        request: Request<msg::EvacuateRequest>,
    ) -> Result<Response<msg::EvacuateReply>, Status> {
        self.authorize(&request)?;
        let deadline = Duration::from_millis(request.into_inner().deadline_ms.into());
        self.serving()?.evacuate(deadline).await.map_err(refused)?;
        Ok(Response::new(msg::EvacuateReply {}))
    }

    async fn announce_stop(
        &self,
        request: Request<msg::AnnounceStopRequest>,
    ) -> Result<Response<msg::AnnounceStopReply>, Status> {
        self.authorize(&request)?;
        if let Some(role) = self.role.get() {
            role.announce_stop().await;
        }
        Ok(Response::new(msg::AnnounceStopReply {}))
    }

    async fn lookup(
        &self,
        request: Request<msg::LookupRequest>,
    ) -> Result<Response<msg::LookupReply>, Status> {
        self.authorize(&request)?;
        let target = match request.into_inner().target {
            Some(msg::lookup_request::Target::Account(account)) => account_of(&account),
            Some(msg::lookup_request::Target::LinkSid(sid)) => Ok(Target::LinkSid(LinkSid(sid))),
            None => Err("a lookup needs an account or a session".to_owned()),
        };
        let target = target.map_err(Status::invalid_argument)?;
        let json = self.serving()?.lookup(target).await.map_err(refused)?.to_string();
        Ok(Response::new(msg::LookupReply { json }))
    }

    async fn stop(&self, request: Request<msg::StopRequest>) -> Result<Response<msg::StopReply>, Status> {
        self.authorize(&request)?;
        let already = self.role.stop(request.into_inner().now);
        Ok(Response::new(msg::StopReply { already }))
    }

    async fn locks(&self, request: Request<msg::LocksRequest>) -> Result<Response<msg::LocksReply>, Status> {
        self.authorize(&request)?;
        let count = usize::try_from(request.into_inner().count).unwrap_or(usize::MAX);
        let json = self.serving()?.locks(count).await.map_err(refused)?.to_string();
        Ok(Response::new(msg::LocksReply { json }))
    }

    async fn record(
        &self,
        request: Request<msg::RecordRequest>,
    ) -> Result<Response<msg::RecordReply>, Status> {
        self.authorize(&request)?;
        let key = request.into_inner().key.to_vec();
        if !(1..=wire::cache::KEY_BYTES_MAX).contains(&key.len()) {
            let why = format!("a record's key must have 1 to {} bytes", wire::cache::KEY_BYTES_MAX);
            return Err(Status::invalid_argument(why));
        }
        let json = self.serving()?.record(key).await.map_err(refused)?.to_string();
        Ok(Response::new(msg::RecordReply { json }))
    }

    async fn call(&self, request: Request<msg::CallRequest>) -> Result<Response<msg::CallReply>, Status> {
        self.authorize(&request)?;
        let msg::CallRequest { service, method, json, timeout_ms } = request.into_inner();
        let timeout = Duration::from_millis(timeout_ms.into());
        let called = self.serving()?.call(Call { service, method, json, timeout }).await.map_err(refused)?;
        Ok(call_reply(called))
    }

    async fn functions(
        &self,
        request: Request<msg::FunctionsRequest>,
    ) -> Result<Response<msg::FunctionsReply>, Status> {
        self.authorize(&request)?;
        let json = self.serving()?.functions().map_err(refused)?.to_string();
        Ok(Response::new(msg::FunctionsReply { json }))
    }

    async fn call_function(
        &self,
        request: Request<msg::CallFunctionRequest>,
    ) -> Result<Response<msg::CallReply>, Status> {
        self.authorize(&request)?;
        let operator = caller_name(&request);
        let msg::CallFunctionRequest { id, json, timeout_ms, reason, key, builtin, user } =
            request.into_inner();
        let timeout = Duration::from_millis(timeout_ms.into());

        let call = FunctionCall { id, json, timeout, reason, key, is_builtin: builtin, user };
        Ok(call_reply(self.serving()?.call_function(call, operator).await.map_err(refused)?))
    }

    async fn table(&self, request: Request<msg::TableRequest>) -> Result<Response<msg::TableReply>, Status> {
        self.authorize(&request)?;
        let operator = caller_name(&request);
        let request =
            RecordRequest::from_message(request.into_inner(), operator).map_err(Status::invalid_argument)?;
        let outcome = match self.serving()?.table(request).await {
            Ok(json) => msg::table_reply::Outcome::Json(json.to_string()),
            Err(RecordFailure::Invalid(why)) => msg::table_reply::Outcome::Invalid(why),
            Err(RecordFailure::Failed(why) | RecordFailure::OutcomeUnknown(why)) => {
                msg::table_reply::Outcome::Failed(why)
            }
        };
        Ok(Response::new(msg::TableReply { outcome: Some(outcome) }))
    }

    async fn backup(
        &self,
        request: Request<msg::BackupRequest>,
    ) -> Result<Response<tonic::codegen::BoxStream<msg::BackupReply>>, Status> {
        self.authorize(&request)?;
        self.serving()?.backup().map_err(refused)?.stream(caller_name(&request)).map(Response::new)
    }

    async fn move_slots(
        &self,
        request: Request<msg::MoveSlotsRequest>,
    ) -> Result<Response<msg::MoveSlotsReply>, Status> {
        self.authorize(&request)?;
        let msg::MoveSlotsRequest { slots, group } = request.into_inner();
        let json = self.serving()?.move_slots(&slots, &group).await.map_err(refused)?.to_string();
        Ok(Response::new(msg::MoveSlotsReply { json }))
    }

    async fn group(&self, request: Request<msg::GroupRequest>) -> Result<Response<msg::GroupReply>, Status> {
        self.authorize(&request)?;
        let change = change(request.into_inner()).map_err(Status::invalid_argument)?;
        let json = self.serving()?.group(change).await.map_err(refused)?.to_string();
        Ok(Response::new(msg::GroupReply { json }))
    }
}

fn call_reply(called: Result<String, CallFailure>) -> Response<msg::CallReply> {
    let outcome = match called {
        Ok(json) => msg::call_reply::Outcome::Json(json),
        Err(CallFailure { code, text }) => msg::call_reply::Outcome::Failure(msg::CallFailure { code, text }),
    };
    Response::new(msg::CallReply { outcome: Some(outcome) })
}

fn change(request: msg::GroupRequest) -> Result<Change, String> {
    let node = |name: &str| NodeId::new(name).map_err(|error| error.to_string());
    Ok(match request.change {
        Some(msg::group_request::Change::Add(msg::GroupMember { node: name, address })) => {
            let (node, address) = crate::config::member(&format!("{name}={address}"))?;
            Change::Add { node, address }
        }
        Some(msg::group_request::Change::Remove(name)) => Change::Remove(node(&name)?),
        Some(msg::group_request::Change::Transfer(name)) => Change::Transfer(node(&name)?),
        Some(msg::group_request::Change::Snapshot(msg::GroupSnapshot {})) => Change::Snapshot,
        None => return Err("a Raft group request needs a change".to_owned()),
    })
}

fn refused(error: OperateError) -> Status {
    match error {
        OperateError::NotThisRole
        | OperateError::NoProvider
        | OperateError::NoArbiter
        | OperateError::NoGroup
        | OperateError::Refused(_)
        | OperateError::NoServices => Status::failed_precondition(error.to_string()),
        OperateError::NoFunctions => Status::unimplemented(error.to_string()),
        OperateError::Busy(_) => Status::unavailable(error.to_string()),
    }
}

fn account_of(name: &str) -> Result<Target, String> {
    Account::new(name).map(Target::Account).map_err(|error| error.to_string())
}

fn kick(request: msg::KickRequest) -> Result<Kick, String> {
    let target = match request.target {
        Some(msg::kick_request::Target::Account(account)) => account_of(&account)?,
        Some(msg::kick_request::Target::LinkSid(link_sid)) => Target::LinkSid(LinkSid(link_sid)),
        None => return Err("a kick needs an account or a session".to_owned()),
    };
    let code = match request.code {
        0 => wire::code::KICKED,
        number => *wire::Code::find(number)
            .ok_or_else(|| format!("{number} is not an error code; see docs/reference/errors.md"))?,
    };
    Ok(Kick { target, code, text: request.text })
}

#[cfg(test)]
mod tests {
    use net::tls::Identity;

    use super::*;

    struct Idle;

    impl Operate for Idle {
        fn status(&self) -> Value {
            Value::Null
        }

        fn stop(&self, _: bool) -> bool {
            false
        }
    }

    fn server() -> Server<Idle> {
        let secret = Secret::new("0.0.0.0:7".parse().unwrap()).unwrap();
        Server { role: Arc::new(RoleSlot::there(Arc::new(Idle))), secret }
    }

    /// No connection is made: the caller is only described.
    #[tokio::test]
    async fn records_need_a_control_certificate() {
        let server = server();
        for (role, expected) in [(Role::Provider, Some(tonic::Code::PermissionDenied)), (Role::Control, None)]
        {
            let proof =
                Proof::Certificate(Identity::new("isles", role, NodeId::new("ann").unwrap()).unwrap());
            let mut request =
                Request::new(msg::TableRequest { operation: "set".into(), ..Default::default() });
            request
                .extensions_mut()
                .insert(ConnectInfo(Caller { addr: "192.0.2.1:1".parse().unwrap(), proof }));
            assert_eq!(caller_name(&request), "ann");
            assert_eq!(server.table(request).await.err().map(|status| status.code()), expected);
        }
    }

    /// No connection is made. This node has no store, so an authorized caller gets another error.
    #[tokio::test]
    async fn backup_needs_a_control_certificate() {
        let server = server();
        for (role, is_denied) in [(Role::Provider, true), (Role::Control, false)] {
            let identity = Identity::new("isles", role, NodeId::new("ann").unwrap()).unwrap();
            let caller = Caller { addr: "192.0.2.1:1".parse().unwrap(), proof: Proof::Certificate(identity) };
            let mut request = Request::new(msg::BackupRequest {});
            request.extensions_mut().insert(ConnectInfo(caller));
            let code = server.backup(request).await.err().unwrap().code();
            assert_eq!(code == tonic::Code::PermissionDenied, is_denied);
        }
    }

    /// No connection is made.
    #[tokio::test]
    async fn secret_counts_only_on_loopback() {
        let Server { secret, .. } = server();
        let text = secret::read(&secret.file().unwrap(), "127.0.0.1:7".parse().unwrap()).unwrap();
        let mut with_secret = MetadataMap::new();
        with_secret.insert(secret::HEADER, text.parse().unwrap());

        let allowed = |addr: &str, metadata: &MetadataMap| {
            let addr = addr.parse().unwrap();
            authorize(Some(&Caller { addr, proof: Proof::Loopback(addr) }), metadata, &secret).is_ok()
        };
        assert!(allowed("127.0.0.1:1", &with_secret));
        assert!(!allowed("127.0.0.1:1", &MetadataMap::new()) && !allowed("192.0.2.1:1", &with_secret));
    }
}
