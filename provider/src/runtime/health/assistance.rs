//! The exchange between a provider without its storage and the healthy ones. It lists a request at the service manager,
//! and they perform it and list the result.
//!
//! | request | sent | result |
//! |---|---|---|
//! | a probe | as soon as the storage fails | the outage is not general, so the provider refuses commits |
//! | the cancellation of its batch in flight | when it frees its records | it drops the unseen commits |

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::NodeId;
use node::{Instance, Services};
use tables::Db;
use tokio_util::task::AbortOnDropHandle;

use super::standing::Peer;

/// Metadata key for a provider's request.
const EXTRA_REQUEST: &str = "storage_request";
/// Metadata key for its results, separated by spaces.
const EXTRA_RESULTS: &str = "storage_results";
/// Keeps the results within the service manager's limit for metadata. Further requests wait for a place.
const REQUESTS_MAX: usize = 32;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Another provider's request.
struct Performing {
    result: Arc<OnceLock<bool>>,
    _task: AbortOnDropHandle<()>,
}

pub(super) struct Assistance {
    db: Db,
    node: NodeId,
    /// Otherwise no other provider waits for its records.
    shares_records: bool,
    request: Option<String>,
    /// Whether another provider has reached the storage during this outage.
    is_alone: bool,
    has_abandoned: bool,
    /// By [`request_id`].
    performing: BTreeMap<u64, Performing>,
}

impl Assistance {
    pub fn new(db: Db, node: NodeId, shares_records: bool) -> Self {
        Self {
            db,
            node,
            shares_records,
            request: None,
            is_alone: false,
            has_abandoned: false,
            performing: BTreeMap::new(),
        }
    }

    /// Keeps this provider's records from blocking the others.
    pub fn give_way(&mut self, providers: &Services, peer: Peer, frees_records: bool) {
        let lacks_storage = self.shares_records && self.db.lacks_storage();
        if let Some((request, result)) = self.request.as_ref().zip(self.find_result(providers)) {
            self.db.accept_assistance(request, result);
            self.is_alone = true;
        }
        self.is_alone &= lacks_storage;
        self.has_abandoned &= frees_records;

        let is_beside_healthy = self.is_alone && peer == Peer::Healthy;
        self.db.refuse_commits(is_beside_healthy || frees_records && lacks_storage);
        self.db.refuse_acquires(frees_records);

        if frees_records && !self.has_abandoned && self.db.abandon_unacknowledged() {
            self.has_abandoned = true;
            tracing::warn!(
                "dropped unacknowledged commits, so that healthy providers can acquire their records"
            );
        }

        self.request = match self.request.take() {
            _ if !lacks_storage || self.has_abandoned => None,
            _ if frees_records => self.db.drop_unseen(),
            _ if self.is_alone || peer == Peer::None => None,
            request => request.or_else(|| Some(self.db.probe_request(node::clock::unix_micros()))),
        };
    }

    fn find_result(&self, providers: &Services) -> Option<bool> {
        let id = request_id(&self.node, self.request.as_ref()?);
        let lists = providers.values().filter_map(|other| other.service.extra.get(EXTRA_RESULTS));
        let mut results = lists.flat_map(|list| list.split_whitespace());
        results.find_map(|text| [false, true].into_iter().find(|result| text == result_text(id, *result)))
    }

    /// Starts the other providers' new requests, and forgets those that they have withdrawn.
    pub fn assist(&mut self, providers: &Services) {
        let is_able = !self.db.lacks_storage();
        let others = providers.values().filter(|other| is_able && other.node != self.node);
        let mut before = std::mem::take(&mut self.performing);
        for (node, request) in others.filter_map(request_of).take(REQUESTS_MAX) {
            let id = request_id(node, request);
            let performing = before.remove(&id).unwrap_or_else(|| self.start(node.clone(), request.clone()));
            self.performing.insert(id, performing);
        }
    }

    fn start(&self, node: NodeId, request: String) -> Performing {
        let result = Arc::new(OnceLock::new());
        let found = result.clone();
        let db = self.db.clone();
        let perform = async move {
            loop {
                match db.assist(&node, &request).await {
                    Ok(result) => return result.into_iter().for_each(|result| _ = found.set(result)),
                    Err(error) => tracing::debug!(%node, %error, "failed to assist a provider; retrying"),
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        };
        Performing { result, _task: AbortOnDropHandle::new(node::task::spawn(perform)) }
    }

    /// Returns the metadata to list.
    pub fn extras(&self) -> BTreeMap<String, String> {
        let result =
            |(id, performing): (&u64, &Performing)| Some(result_text(*id, *performing.result.get()?));
        let results: Vec<_> = self.performing.iter().filter_map(result).collect();

        let mut extras = BTreeMap::new();
        extras.extend(self.request.clone().map(|request| (EXTRA_REQUEST.to_owned(), request)));
        extras.extend((!results.is_empty()).then(|| (EXTRA_RESULTS.to_owned(), results.join(" "))));
        extras
    }
}

fn request_of(provider: &Instance) -> Option<(&NodeId, &String)> {
    Some((&provider.node, provider.service.extra.get(EXTRA_REQUEST)?))
}

fn request_id(node: &NodeId, request: &str) -> u64 {
    base::hash::bytes(format!("{node} {request}").as_bytes())
}

fn result_text(id: u64, result: bool) -> String {
    format!("{id:x}={}", u8::from(result))
}
