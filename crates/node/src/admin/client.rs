//! The client of the operator API.

mod connection;
mod health;
mod previous;

use std::time::Duration;

use net::Security;
use serde_json::Value;
use tonic::{Code, Request, Status};
use wire::admin as msg;

use self::connection::Connection;
use super::{Call, CallFailure, Change, Drained, FunctionCall, Kick, RecordFailure, RecordRequest, Target};
use crate::stub::admin::admin_client::AdminClient;

/// Timeout of an operator call.
const DEADLINE: Duration = Duration::from_secs(5);
/// Timeout of a Raft group change, in which a new member has to catch up. The node times out first and
/// returns the reason.
const CHANGE_DEADLINE: Duration = Change::LEARNING_MAX.saturating_add(Duration::from_secs(60));

/// Timeout of a request for records. The provider waits up to 5 s for the record and 5 s for the storage, and
/// then returns the reason.
const TABLE_DEADLINE: Duration = Duration::from_secs(20);
/// Size limit of a reply that may have records, whose JSON can be many times as large as their encoding.
const JSON_REPLY_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Size limit of a backup's chunk, which has up to 64 MiB of writes and a page of records.
const BACKUP_CHUNK_BYTES_MAX: usize = 80 * 1024 * 1024;

/// Why a call to a node failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum AdminError {
    /// Nothing was done; the node is down or its ops address is wrong.
    #[error("failed to reach the node at {addr}: {why}")]
    Unreachable { addr: String, why: String },
    /// The node rejected the request, or it timed out.
    #[error("the node at {addr} rejected the request: {why}")]
    Refused { addr: String, why: String },
    #[error("failed to parse the reply of the node at {addr}: {why}; check that it runs the same version")]
    BadAnswer { addr: String, why: String },
}

/// An operator's connection to one node.
#[derive(Debug, Clone)]
pub struct Client {
    addr: String,
    stub: AdminClient<Connection>,
    channel: tonic::transport::Channel,
    has_certificate: bool,
}

impl Client {
    /// Dials a node's ops address, `host:port`. Calls succeed only on its machine, and for its user.
    pub async fn connect(addr: &str) -> Result<Self, AdminError> {
        Self::connect_with(addr, &Security::Insecure).await
    }

    /// Like [`connect`](Self::connect), with mutual TLS if both sides have certificates. The node accepts one of its
    /// cluster with the role `control`.
    ///
    /// # Errors
    ///
    /// Fails if the node is unreachable or the handshake fails.
    pub async fn connect_with(addr: &str, security: &Security) -> Result<Self, AdminError> {
        let unreachable = |why| AdminError::Unreachable { addr: addr.to_owned(), why };
        let opened = Box::pin(Connection::open(addr, security)).await;
        let connection = opened.map_err(|error| unreachable(base::error::chain(&error)))?;

        Ok(Self {
            addr: addr.to_owned(),
            channel: connection.channel.clone(),
            stub: AdminClient::new(connection),
            has_certificate: matches!(security, Security::Tls(_)),
        })
    }

    pub async fn status(&mut self) -> Result<Value, AdminError> {
        let reply = self.stub.status(request(msg::StatusRequest {})).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    pub async fn topology(&mut self) -> Result<Value, AdminError> {
        let reply = self.stub.topology(request(msg::TopologyRequest {})).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Ends sessions of a linkd and returns how many.
    pub async fn kick(&mut self, kick: Kick) -> Result<u32, AdminError> {
        let target = match kick.target {
            Target::Account(account) => msg::kick_request::Target::Account(account.as_str().to_owned()),
            Target::LinkSid(link_sid) => msg::kick_request::Target::LinkSid(link_sid.0),
        };
        let kick = msg::KickRequest { target: Some(target), code: kick.code.number, text: kick.text };
        let reply = self.stub.kick(request(kick)).await;
        Ok(reply.map_err(|status| self.refused(&status))?.into_inner().kicked)
    }

    /// Drains a provider, so that it gets no new players, or undrains it.
    pub async fn drain(&mut self, closed: bool) -> Result<Drained, AdminError> {
        let reply = self.stub.drain(request(msg::DrainRequest { closed })).await;
        let msg::DrainReply { acknowledged, failed } =
            reply.map_err(|status| self.refused(&status))?.into_inner();
        let failed = failed.into_iter().map(|msg::DrainFailure { node, why }| (node, why)).collect();
        Ok(Drained { acknowledged, failed })
    }

    /// Begins to move the sessions of a linkd or a provider to other nodes. A linkd closes those that remain
    /// within `deadline`. `drain` in the node's status has the progress.
    pub async fn evacuate(&mut self, deadline: Duration) -> Result<(), AdminError> {
        let deadline_ms = u32::try_from(deadline.as_millis()).unwrap_or(u32::MAX);
        let reply = self.stub.evacuate(request(msg::EvacuateRequest { deadline_ms })).await;
        reply.map(drop).map_err(|status| self.refused(&status))
    }

    /// Notifies the node that the whole cluster is about to stop.
    pub async fn announce_stop(&mut self) -> Result<(), AdminError> {
        let reply = self.stub.announce_stop(request(msg::AnnounceStopRequest {})).await;
        reply.map(drop).map_err(|status| self.refused(&status))
    }

    /// Returns the matching sessions of a linkd as an array of objects.
    pub async fn lookup(&mut self, target: Target) -> Result<Value, AdminError> {
        let target = match target {
            Target::Account(account) => msg::lookup_request::Target::Account(account.as_str().to_owned()),
            Target::LinkSid(sid) => msg::lookup_request::Target::LinkSid(sid.0),
        };
        let reply = self.stub.lookup(request(msg::LookupRequest { target: Some(target) })).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Returns the most contended records of a global cache as an array of objects.
    pub async fn locks(&mut self, count: u32) -> Result<Value, AdminError> {
        let reply = self.stub.locks(request(msg::LocksRequest { count })).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Returns the holders and waiters of a record. `key` is the table's id in 4 bytes, then the record's
    /// key.
    pub async fn record(&mut self, key: Vec<u8>) -> Result<Value, AdminError> {
        let reply = self.stub.record(request(msg::RecordRequest { key: key.into() })).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Calls an operable method of one of the provider's services. Returns the result as JSON, or the
    /// method's error.
    pub async fn call(&mut self, call: Call) -> Result<Result<String, CallFailure>, AdminError> {
        let Call { service, method, json, timeout } = call;
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let mut asked = Request::new(msg::CallRequest { service, method, json, timeout_ms });
        // The node times the call out first and reports that.
        asked.set_timeout(timeout.saturating_add(DEADLINE));
        let reply = self.stub.call(asked).await.map_err(|status| self.refused(&status))?;
        self.outcome(reply.into_inner())
    }

    /// Returns the descriptions of a provider's game-master functions as an array of objects.
    pub async fn functions(&mut self) -> Result<Value, AdminError> {
        let mut stub = self.stub.clone().max_decoding_message_size(JSON_REPLY_BYTES_MAX);
        let reply = stub.functions(request(msg::FunctionsRequest {})).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Calls a game-master function of a provider. Returns the result as JSON, or the function's error.
    pub async fn call_function(
        &mut self,
        call: FunctionCall,
    ) -> Result<Result<String, CallFailure>, AdminError> {
        let for_previous_release = previous::translate(&call);
        let FunctionCall { id, json, timeout, reason, key, is_builtin, user } = call;
        let timeout_ms = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
        let message =
            msg::CallFunctionRequest { id, json, timeout_ms, reason, key, builtin: is_builtin, user };
        let mut asked = Request::new(message);
        // The node times the call out first and reports that.
        asked.set_timeout(timeout.saturating_add(DEADLINE));

        let mut stub = self.stub.clone().max_decoding_message_size(JSON_REPLY_BYTES_MAX);
        let status = match Box::pin(stub.call_function(asked)).await {
            Ok(reply) => return self.outcome(reply.into_inner()),
            Err(status) => status,
        };

        // Nothing has run at a node that lacks the request, so the second call repeats no change.
        match for_previous_release {
            Some(call) if status.code() == Code::Unimplemented => Box::pin(self.call(call)).await,
            _ => Err(self.refused(&status)),
        }
    }

    /// Like [`call_function`](Self::call_function), for a caller that reads the result.
    pub async fn call_for_value(
        &mut self,
        call: FunctionCall,
    ) -> Result<Result<Value, CallFailure>, AdminError> {
        match self.call_function(call).await? {
            Ok(json) => self.read(&json).map(Ok),
            Err(failure) => Ok(Err(failure)),
        }
    }

    fn outcome(&self, reply: msg::CallReply) -> Result<Result<String, CallFailure>, AdminError> {
        match reply.outcome {
            // The JSON is returned unchanged.
            Some(msg::call_reply::Outcome::Json(json)) => self.read(&json).map(|_| Ok(json)),
            Some(msg::call_reply::Outcome::Failure(msg::CallFailure { code, text })) => {
                Ok(Err(CallFailure { code, text }))
            }
            None => {
                let why = "it has neither a result nor an error".to_owned();
                Err(AdminError::BadAnswer { addr: self.addr.clone(), why })
            }
        }
    }

    /// Reads or writes the records of a table at a provider. Returns the provider's JSON unchanged.
    pub async fn table(
        &mut self,
        request: RecordRequest,
    ) -> Result<Result<String, RecordFailure>, AdminError> {
        let mut asked = Request::new(request.into_message());
        asked.set_timeout(TABLE_DEADLINE);
        let reply = self.stub.clone().max_decoding_message_size(JSON_REPLY_BYTES_MAX).table(asked).await;
        match reply.map_err(|status| self.refused(&status))?.into_inner().outcome {
            Some(msg::table_reply::Outcome::Json(json)) => Ok(Ok(json)),
            Some(msg::table_reply::Outcome::Invalid(why)) => Ok(Err(RecordFailure::Invalid(why))),
            Some(msg::table_reply::Outcome::Failed(why)) => Ok(Err(RecordFailure::Failed(why))),
            None => {
                let why = "it has neither a result nor an error".to_owned();
                Err(AdminError::BadAnswer { addr: self.addr.clone(), why })
            }
        }
    }

    /// Backs up the node's embedded store, and passes each chunk to `each`. It has no time limit; a node that stops
    /// responding fails the connection's pings.
    pub async fn backup<E>(
        &mut self,
        mut each: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<Result<(), E>, AdminError> {
        let mut stub = self.stub.clone().max_decoding_message_size(BACKUP_CHUNK_BYTES_MAX);
        let reply = stub.backup(msg::BackupRequest {}).await;
        let mut replies = reply.map_err(|status| self.refused(&status))?.into_inner();
        while let Some(reply) = replies.message().await.map_err(|status| self.refused(&status))? {
            if let Err(error) = each(&reply.chunk) {
                return Ok(Err(error));
            }
        }
        Ok(Ok(()))
    }

    /// Changes this node's Raft group and returns the group's status afterwards.
    pub async fn group(&mut self, change: Change) -> Result<Value, AdminError> {
        let change = match change {
            Change::Add { node, address } => {
                msg::group_request::Change::Add(msg::GroupMember { node: node.to_string(), address })
            }
            Change::Remove(node) => msg::group_request::Change::Remove(node.to_string()),
            Change::Transfer(node) => msg::group_request::Change::Transfer(node.to_string()),
            Change::Snapshot => msg::group_request::Change::Snapshot(msg::GroupSnapshot {}),
        };
        let mut asked = Request::new(msg::GroupRequest { change: Some(change) });
        asked.set_timeout(CHANGE_DEADLINE);
        let reply = self.stub.group(asked).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Moves slots, such as `0-127,200`, from this global cache's shard to another, and returns the result.
    pub async fn move_slots(&mut self, slots: String, group: String) -> Result<Value, AdminError> {
        let mut asked = Request::new(msg::MoveSlotsRequest { slots, group });
        asked.set_timeout(CHANGE_DEADLINE);
        let reply = self.stub.move_slots(asked).await;
        let json = reply.map_err(|status| self.refused(&status))?.into_inner().json;
        self.read(&json)
    }

    /// Begins the node's stop; true when it had begun already.
    pub async fn stop(&mut self, now: bool) -> Result<bool, AdminError> {
        let reply = self.stub.stop(request(msg::StopRequest { now })).await;
        Ok(reply.map_err(|status| self.refused(&status))?.into_inner().already)
    }

    fn refused(&self, status: &Status) -> AdminError {
        let (addr, why) = (self.addr.clone(), status.message().to_owned());
        match status.code() {
            Code::Unavailable => AdminError::Unreachable { addr, why },
            Code::Unimplemented => {
                let why =
                    "it does not have this operation; check that the address is an ops port, or upgrade it"
                        .to_owned();
                AdminError::Refused { addr, why }
            }
            // A status that the node sent has no source. The outcome of the request is unknown.
            _ if std::error::Error::source(status).is_some() => {
                let mut why =
                    format!("no reply ({why}); check that this is an ops port, and that the node is running");
                if !self.has_certificate {
                    why += "; pass --cert if it is on another machine";
                }
                AdminError::Refused { addr, why }
            }
            _ => AdminError::Refused { addr, why },
        }
    }

    fn read(&self, json: &str) -> Result<Value, AdminError> {
        let bad = |error: serde_json::Error| AdminError::BadAnswer {
            addr: self.addr.clone(),
            why: error.to_string(),
        };
        serde_json::from_str(json).map_err(bad)
    }
}

fn request<T>(message: T) -> Request<T> {
    let mut request = Request::new(message);
    request.set_timeout(DEADLINE);
    request
}
