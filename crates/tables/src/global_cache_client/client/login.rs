//! The login to the global cache, and the checks that follow it.

use std::rc::Rc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::lease::Terms;
use base::{Epoch, Fence, Mono, Span};
use net::calls::CallError;
use net::link::Link;
use prost::Message;
use wire::Code;
use wire::cache::{self, message};
use wire::code;
use wire::node::Meta;

use super::session_task::SessionTask;
use super::storage_check::StorageCheck;
use crate::global_cache_client::session::{Event, Welcome};

/// A later response is of little use, since the lease counts from the send time.
const LOGIN_TIMEOUT: Duration = Duration::from_secs(3);

impl SessionTask {
    pub async fn login(self: Rc<Self>, link: Link, sent: Mono) -> Option<Event> {
        let login = message::Login { storages: self.storages.clone() };
        let body =
            [login.encode_to_vec(), self.login_options().encode_to_vec(), self.listing(&link.peer)].concat();
        let response = link.call_for_bytes(Meta::notice(cache::LOGIN), &[], &body, LOGIN_TIMEOUT).await;
        let decoded =
            response.and_then(|bytes| message::Welcome::decode(&*bytes).map_err(|_| CallError::BadAnswer));
        Some(match decoded {
            Ok(welcome) => {
                let ms = |ms: u32| Span::millis(ms.into());
                let terms = Terms {
                    renew: ms(welcome.renew_ms),
                    self_release: ms(welcome.self_release_ms),
                    flush: ms(welcome.flush_ms),
                    eviction: ms(welcome.eviction_ms),
                };
                let fence = Fence::new(Epoch(welcome.epoch), welcome.session);
                let opens_after = ms(welcome.opens_after_ms);
                tracing::info!(arbiter = %link.peer.node, %fence, fresh = welcome.fresh, %opens_after, "logged in to the global cache");
                self.shared.warming.store(opens_after > Span::ZERO, Ordering::Release);
                *self.shared.opens.lock() = self.shared.clock.now() + opens_after;
                Event::Welcome(Welcome { sent, fence, terms })
            }
            Err(CallError::Refused(refusal)) => {
                let code = Code::find(refusal.code).map_or("UNKNOWN", |code| code.name);
                tracing::error!(arbiter = %link.peer.node, code, "failed to log in to the global cache: {}", refusal.text);
                Event::Refused { code: refusal.code }
            }
            // The connection loop reports this.
            Err(CallError::Broken) => return None,
            Err(error) => {
                tracing::error!(arbiter = %link.peer.node, %error, "failed to log in to the global cache; reconnecting");
                Event::Closed
            }
        })
    }

    fn login_options(&self) -> message::LoginOptions {
        let session = self.session.borrow();
        let dropped = session.dropped().unwrap_or_default();
        // Only the service manager's current list shows that this global cache has not been replaced. Raising the
        // epoch of a replaced one would fence the rest of the cluster.
        let guard = self
            .shared
            .guard
            .get()
            .filter(|guard| guard.service_manager.connected() && !guard.service_manager.warming());
        let epoch_min = guard.map_or(Epoch::NONE, |guard| guard.newest_epoch().max(session.newest_epoch()));
        message::LoginOptions {
            dropped_epoch: dropped.epoch.0,
            dropped_session: dropped.session,
            epoch_min: epoch_min.0,
        }
    }

    /// Starts the storage check of a connection that has logged in.
    pub fn check_storage(self: &Rc<Self>) {
        if let Some(check) = StorageCheck::of(self) {
            self.ask(async |_, _, _| {
                check.run().await;
                None
            });
        }
    }

    /// Handles the global cache's request to look for marks.
    pub fn find_marks(self: &Rc<Self>, call: u64, request: message::FindMarks) {
        let check = StorageCheck::of(self);
        self.ask(async move |_, link, _| {
            match check {
                Some(check) => check.find(call, request).await,
                // The global cache treats a missing response alike.
                None => drop(link.refuse(call, &code::UNAVAILABLE, "this provider has no session")),
            }
            None
        });
    }
}
