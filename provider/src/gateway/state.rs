//! State shared by all connections to gateways.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use wire::link::message;

use super::auth::Judge;
use super::kick_sender::Kicking;
use super::load::Report;
use super::online::Online;
use super::registry::Conns;
use crate::shared::common::Common;

/// The connections to gateways, and the sessions on them.
pub(crate) struct Gateways {
    pub common: Arc<Common>,
    pub online: Online,
    /// Who judges logins here.
    pub judge: Option<Judge>,
    pub conns: Conns,
    /// An operator or the game has closed this provider to new players.
    pub closed: AtomicBool,
    /// It stops, and is closed for good.
    pub stopping: AtomicBool,
    /// Sessions that are being kicked.
    pub kicking: Kicking,
    /// A connection has become idle while draining.
    pub idle: Notify,
    /// Connections say goodbye and end.
    pub goodbye: CancellationToken,
    /// Another start of this node was admitted since: this one can serve nobody any more.
    pub outlived: CancellationToken,
    /// What every linkd was told last.
    pub report: watch::Sender<Report>,
    /// Counts introductions and ends of connections.
    pub changed: watch::Sender<u64>,
}

impl Gateways {
    pub fn new(common: Arc<Common>, judge: Option<Judge>) -> Arc<Self> {
        Arc::new(Self {
            online: Online::default(),
            judge,
            conns: Conns::default(),
            closed: AtomicBool::new(common.config.initially_disabled),
            stopping: AtomicBool::new(false),
            kicking: Kicking::new(),
            idle: Notify::new(),
            goodbye: CancellationToken::new(),
            outlived: CancellationToken::new(),
            report: watch::Sender::default(),
            changed: watch::Sender::default(),
            common,
        })
    }

    pub fn announce(&self, disabled: bool) -> message::Announce {
        message::Announce {
            server_id: self.common.identity.server_id.0,
            app_version: self.common.config.version().0,
            disabled,
            region: self.common.config.region.clone(),
            prefix: self.common.config.prefix.clone(),
            authenticator: self.judge.is_some(),
        }
    }

    /// Whether linkds are to choose this provider for nothing new.
    pub fn is_disabled(&self) -> bool {
        self.closed.load(Ordering::SeqCst) || self.stopping.load(Ordering::SeqCst)
    }

    /// A connection was introduced or has ended.
    pub fn connections_changed(&self) {
        self.changed.send_modify(|count| *count += 1);
    }

    pub fn in_flight(&self) -> usize {
        self.conns.all().iter().map(|conn| conn.in_flight()).sum()
    }
}
