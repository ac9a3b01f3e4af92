//! State shared by all connections to gateways.

use std::any::Any;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock, Weak};

use node::ticker::Ticker;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;
use wire::link::message;

use super::auth::AuthHandler;
use super::kick_sender::KickSender;
use super::load::Report;
use super::moves::Moves;
use super::online::Online;
use super::registry::ConnectionRegistry;
use crate::shared::common::Common;

/// The connections to gateways, and the sessions on them.
pub(crate) struct Gateways {
    pub common: Arc<Common>,
    pub online: Online,
    /// The game's authenticator, if any. The dispatch table owns it, because it may hold handles to this state.
    pub auth_handler: OnceLock<Weak<AuthHandler>>,
    /// The service of cluster-wide sessions, if the game enables them. The dispatch table owns it.
    pub presence: OnceLock<Weak<dyn Any + Send + Sync>>,
    pub conns: ConnectionRegistry,
    /// An operator or the game has disabled this provider for new players.
    pub closed: AtomicBool,
    /// The provider is shutting down and stays disabled.
    pub stopping: AtomicBool,
    pub moves: Moves,
    /// The modules of the scripts.
    pub released: watch::Sender<super::released::Modules>,
    /// Sessions that are being kicked.
    pub kicks: KickSender,
    /// A connection has become idle while draining.
    pub idle: Notify,
    /// A stop has given up on the running requests. They can no longer reply, so they must not continue.
    pub is_cut_off: AtomicBool,
    /// Cancelled to make connections send a goodbye and close.
    pub goodbye: CancellationToken,
    /// Cancelled when a newer incarnation of this node is admitted, so that this one can no longer serve.
    pub superseded: CancellationToken,
    /// The last load report.
    pub report: watch::Sender<Report>,
    /// Paces the samples of the load. Requests and kicks wake it.
    pub load_ticker: Ticker,
    /// Why this provider cannot use its records.
    pub records_unavailable: watch::Sender<Option<String>>,
    /// Why it cannot serve: its records, or a cut in the network. Linkds then prefer other providers.
    pub obstacle: watch::Sender<Option<String>>,
    /// Why it cannot run the published version of the data. That is an obstacle too.
    pub outdated: watch::Sender<Option<String>>,
    /// It has been unable to serve for a while beside a healthy provider, so it gives up its work.
    pub is_replaced: AtomicBool,
    /// Counts connections that became ready or ended, and changes of `closed` and `records_unavailable`.
    pub changed: watch::Sender<u64>,
}

impl Gateways {
    pub fn new(common: Arc<Common>, movable: Vec<i32>) -> Arc<Self> {
        Arc::new(Self {
            online: Online::default(),
            auth_handler: OnceLock::new(),
            presence: OnceLock::new(),
            conns: ConnectionRegistry::default(),
            closed: AtomicBool::new(common.config.initially_disabled),
            stopping: AtomicBool::new(false),
            moves: Moves { movable, ..Moves::default() },
            released: watch::Sender::default(),
            kicks: KickSender::new(),
            idle: Notify::new(),
            is_cut_off: AtomicBool::new(false),
            goodbye: CancellationToken::new(),
            superseded: CancellationToken::new(),
            report: watch::Sender::default(),
            load_ticker: Ticker::default(),
            records_unavailable: watch::Sender::default(),
            obstacle: watch::Sender::default(),
            outdated: watch::Sender::default(),
            is_replaced: AtomicBool::new(false),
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
            authenticator: self.auth_handler.get().is_some(),
        }
    }

    /// Returns whether linkds must not route new sessions here.
    pub fn is_disabled(&self) -> bool {
        self.closed.load(Ordering::SeqCst) || self.stopping.load(Ordering::SeqCst)
    }

    /// Signals that a connection became ready or ended.
    pub fn connections_changed(&self) {
        self.changed.send_modify(|count| *count += 1);
    }

    pub fn in_flight(&self) -> usize {
        self.conns.all().iter().map(|conn| conn.in_flight()).sum()
    }
}
