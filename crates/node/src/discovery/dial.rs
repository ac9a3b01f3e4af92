//! The session task: dials a service manager, runs a session, backs off, and tries the next address. Tonic is
//! only an adapter here; its streams come from `net`.

use std::collections::BTreeMap;
use std::time::Duration;

use base::error::chain;
use base::{NodeId, hash};
use hyper_util::rt::TokioIo;
use net::Network;
use net::hello::{Proof, Role};
use net::tls::{Cause, HANDSHAKE_TIMEOUT, TlsError};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::StreamExt;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Streaming;
use tonic::transport::{Channel, Endpoint, Uri};
use wire::directory as msg;

use super::error::JoinError;
use super::session::{End, session};
use super::{Directory, Join, Shared};
use crate::stub::directory::directory_client::DirectoryClient;

/// Size of the send queue to the service manager. When it is full the session blocks, for at most one lease.
const OUTBOX_MESSAGES_MAX: usize = 64;
/// A snapshot page or delta is far below this.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// Timeout from the dial to the start of the stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The initial timeout when there are other addresses to try, because a dead machine never responds. It
/// doubles with each round.
const OPEN_TIMEOUT_FIRST: Duration = Duration::from_secs(1);
/// Retry delay during a leader election. It does not grow, because an election takes a second or two.
const ELECTION: Duration = Duration::from_millis(200);
/// A session that lasted this long resets the backoff.
const HELD: Duration = Duration::from_secs(1);
/// Nodes that start together wait for each other, so waiting is a warning only after this long.
const START_EXPECTED: Duration = Duration::from_secs(5);
/// An unchanged error is logged again only after this interval.
const LOG_REPEAT_INTERVAL: Duration = Duration::from_secs(30);

/// Dials a service manager and verifies that it belongs to this cluster.
async fn directory_channel(join: &Join, addr: &str) -> Result<Channel, tonic::transport::Error> {
    // The connector performs the TLS handshake, so tonic always sees a plain stream.
    let endpoint = Endpoint::from_shared(format!("http://{addr}"))?;
    let (addr, security, cluster) = (addr.to_owned(), join.security.for_grpc(), join.cluster.clone());
    let connector = tower::service_fn(move |_: Uri| {
        let (addr, security, cluster) = (addr.clone(), security.clone(), cluster.clone());
        async move {
            security.may_dial(&addr)?;
            let stream = Network::machine().connect(&addr).await?;
            let (stream, proof) = security.dial(stream, &addr, HANDSHAKE_TIMEOUT).await?;
            verify_peer(&proof, &cluster, &addr)?;
            Ok::<_, TlsError>(TokioIo::new(stream))
        }
    });
    endpoint.connect_with_connector(connector).await
}

fn verify_peer(proof: &Proof, cluster: &str, addr: &str) -> Result<(), TlsError> {
    match proof {
        Proof::Certificate(is) if is.role != Role::Directory || is.cluster != cluster => {
            let why =
                format!("{addr} identifies as {is}, which is not a service manager of cluster {cluster:?}");
            Err(TlsError::new(Cause::Identity, why))
        }
        _ => Ok(()),
    }
}

/// Maintains a session until `cancel`, a leave, or a permanent rejection.
pub(super) async fn maintain(service_manager: Directory, cancel: CancellationToken) {
    let shared = &service_manager.shared;
    let _ended = shared.ended.clone().drop_guard();
    let mut backoff = shared.join.reconnect.clone();
    let mut limiter = ErrorLogLimiter::default();
    if shared.join.directory.is_empty() {
        refuse(shared, JoinError::NoDirectory { node: shared.join.node.clone() });
        return;
    }
    let mut round = AddressPicker::default();
    let mut starting_until = Some(Instant::now() + START_EXPECTED);
    loop {
        let (addr, timeout) = round.next(&shared.join.directory);
        let started = Instant::now();
        let admitted = shared.state.borrow().admitted;
        let end = tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            end = once(&service_manager, &addr, timeout) => end,
        };
        let was_in = shared.state.borrow().admitted > admitted;
        if was_in {
            round = AddressPicker::default();
        }
        let wait = match end {
            End::Left => return,
            // A node that was admitted once keeps retrying: it goes on serving even if another node took its
            // name.
            End::Refused(error) if error.is_final() && !shared.epoch.borrow().is_given() => {
                refuse(shared, error);
                return;
            }
            End::Elsewhere(leader) => {
                tracing::debug!(node = %shared.join.node, service_manager = %addr, ?leader, "this service manager is not the leader; redirecting");
                if round.redirected(leader) { Duration::ZERO } else { round.election(&shared.join.node) }
            }
            end => {
                if was_in && started.elapsed() > HELD {
                    backoff.reset();
                    limiter = ErrorLogLimiter::default();
                }
                if starting_until.take_if(|until| *until <= Instant::now()).is_some() {
                    limiter = ErrorLogLimiter::default();
                }
                if limiter.due(&addr, &end.to_string(), Instant::now()) {
                    log(shared, &addr, &end, starting_until.is_some());
                }
                let (all, node) = (shared.join.directory.len(), &shared.join.node);
                round.over(was_in, &end, all, node).unwrap_or_else(|| backoff.wait())
            }
        };
        tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            () = shared.leave.cancelled() => return,
            () = tokio::time::sleep(wait) => {}
        }
    }
}

/// Chooses the service manager address to try next.
#[derive(Debug, Default)]
struct AddressPicker {
    tries: usize,
    /// The leader's address from a follower's redirect.
    leader: Option<String>,
    /// The last attempt followed a redirect.
    redirected: bool,
    elections: u64,
    /// Consecutive failed attempts.
    failures: usize,
    /// The target of the last redirect, and whether it was unreachable. Followers may still name a dead
    /// leader.
    redirect_target: Option<String>,
    gone: bool,
}

impl AddressPicker {
    /// Returns the next address and its timeout.
    fn next(&mut self, all: &[String]) -> (String, Duration) {
        if let Some(leader) = self.leader.take() {
            (self.redirected, self.gone) = (true, false);
            self.redirect_target = Some(leader.clone());
            return (leader, OPEN_TIMEOUT_FIRST);
        }
        self.redirected = false;
        let (round, at) = (self.tries / all.len(), self.tries % all.len());
        self.tries += 1;
        let timeout = match all.len() {
            1 => OPEN_TIMEOUT,
            _ => OPEN_TIMEOUT_FIRST.saturating_mul(1 << round.min(3)).min(OPEN_TIMEOUT),
        };
        (all[at].clone(), timeout)
    }

    /// Records a failed attempt. Returns whether every address has now failed.
    fn failed(&mut self, all: usize) -> bool {
        self.failures += 1;
        self.gone |= self.redirected;
        let every = self.failures >= all;
        if every {
            self.failures = 0;
        }
        every
    }

    /// Returns the delay after an attempt or a session has ended. `None` means exponential backoff.
    fn over(&mut self, was_in: bool, end: &End, all: usize, node: &NodeId) -> Option<Duration> {
        match (was_in, end) {
            // The leader is gone and an election follows, however short its term was.
            (true, End::Closed(_) | End::Silent(_)) if all > 1 => Some(self.election(node)),
            (true, _) => None,
            // Try the next address immediately, unless all have just failed.
            (false, _) => (!self.failed(all)).then_some(Duration::ZERO),
        }
    }

    /// Records a redirect and returns whether to follow it immediately. A second redirect in a row waits,
    /// because the members may not agree on the leader yet.
    fn redirected(&mut self, leader: Option<String>) -> bool {
        self.failures = 0;
        let gone = self.gone && leader == self.redirect_target;
        self.leader = leader.filter(|_| !self.redirected && !gone);
        self.leader.is_some()
    }

    /// Returns the election delay, with per-node jitter against a thundering herd.
    fn election(&mut self, node: &NodeId) -> Duration {
        self.elections += 1;
        let draw = hash::mix(hash::bytes(node.as_str().as_bytes()).wrapping_add(self.elections));
        ELECTION / 2 + Duration::from_millis(draw % (ELECTION.as_millis() as u64 / 2 + 1))
    }
}

/// Rate limiter for connection errors: the last error of each address, and when it was logged.
#[derive(Debug, Default)]
struct ErrorLogLimiter(BTreeMap<String, (String, Instant)>);

impl ErrorLogLimiter {
    /// Returns whether to log this error: it is new, or was last logged long ago.
    fn due(&mut self, addr: &str, why: &str, now: Instant) -> bool {
        let before = self.0.get(addr);
        let due =
            before.is_none_or(|(logged, at)| logged != why || now.duration_since(*at) >= LOG_REPEAT_INTERVAL);
        if due {
            self.0.insert(addr.to_owned(), (why.to_owned(), now));
        }
        due
    }
}

fn log(shared: &Shared, addr: &str, end: &End, is_starting: bool) {
    let node = &shared.join.node;
    if shared.epoch.borrow().is_given() {
        tracing::warn!(%node, service_manager = %addr, %end, "no session with the service manager; keeping the cached service list and retrying");
    } else if is_starting {
        tracing::info!(%node, service_manager = %addr, %end, "waiting for the service manager; this node cannot start without it");
    } else {
        tracing::warn!(%node, service_manager = %addr, %end, "waiting for the service manager; this node cannot start without it");
    }
}

fn refuse(shared: &Shared, error: JoinError) {
    tracing::error!(%error, "failed to join the cluster");
    shared.state.send_modify(|state| state.refused = Some(error));
}

async fn once(service_manager: &Directory, addr: &str, timeout: Duration) -> End {
    let opened = tokio::select! {
        biased;
        () = service_manager.shared.leave.cancelled() => return End::Left,
        opened = tokio::time::timeout(timeout, open(&service_manager.shared.join, addr)) => opened,
    };
    match opened {
        Ok(Ok((to, from))) => {
            // Tonic displays a status as a dump of its fields.
            let from = from.map(|item| item.map_err(|status| status.message().to_owned()));
            session(service_manager, from, to).await
        }
        Ok(Err(why)) => End::Closed(why),
        Err(_) => End::Silent(timeout),
    }
}

pub(super) async fn open(
    join: &Join,
    addr: &str,
) -> Result<(mpsc::Sender<msg::ToDirectory>, Streaming<msg::FromDirectory>), String> {
    let channel = directory_channel(join, addr).await.map_err(|error| chain(&error))?;
    let (to, outbox) = mpsc::channel(OUTBOX_MESSAGES_MAX);
    let mut client = DirectoryClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let from =
        client.session(ReceiverStream::new(outbox)).await.map_err(|status| status.message().to_owned())?;
    Ok((to, from.into_inner()))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A redirect is followed immediately, but never in a loop.
    #[test]
    fn addresses_rotate_and_the_leader_comes_first() {
        let all = ["a:1".to_owned(), "b:1".to_owned()];
        let (mut round, seconds) = (AddressPicker::default(), Duration::from_secs);
        assert_eq!(round.next(&all), ("a:1".to_owned(), seconds(1)));
        assert!(round.redirected(Some("c:1".to_owned())));
        assert_eq!(round.next(&all), ("c:1".to_owned(), seconds(1)));
        assert!(!round.redirected(Some("a:1".to_owned())), "a second redirect in a row");
        assert!(!round.redirected(None));
        let next: Vec<_> = (0..8).map(|_| round.next(&all)).map(|(at, time)| (at, time.as_secs())).collect();
        let next: Vec<_> = next.iter().map(|(at, time)| (at.as_str(), *time)).collect();
        assert_eq!(next[..4], [("b:1", 1), ("a:1", 2), ("b:1", 2), ("a:1", 4)]);
        assert_eq!(next[7], ("a:1", 5));
        assert_eq!(AddressPicker::default().next(&all[..1]).1, OPEN_TIMEOUT);
        // A redirect to a dead leader is ignored until another member is the leader.
        let mut round = AddressPicker::default();
        assert!(round.redirected(Some("b:1".to_owned())));
        assert_eq!(round.next(&all).0, "b:1");
        round.failed(2);
        round.next(&all);
        assert!(!round.redirected(Some("b:1".to_owned())));
        round.next(&all);
        assert!(round.redirected(Some("a:1".to_owned())));
        // Backoff starts only after every address has failed.
        let mut round = AddressPicker::default();
        assert_eq!([round.failed(2), round.failed(2), round.failed(2)], [false, true, false]);
        round.redirected(None);
        assert!(!round.failed(2) && AddressPicker::default().failed(1));
    }

    /// Earlier failovers do not lengthen the delay, because each election is quick.
    #[test]
    fn delay_after_a_lost_leader_does_not_grow() {
        let (node, closed) = (NodeId::new("a").unwrap(), End::Closed(String::new()));
        let mut round = AddressPicker::default();
        for _ in 0..20 {
            let wait = round.over(true, &closed, 3, &node);
            assert!(wait.is_some_and(|wait| wait <= ELECTION), "{wait:?}");
        }
        let refused = End::Refused(JoinError::Ended);
        assert_eq!((round.over(true, &refused, 3, &node), round.over(true, &closed, 1, &node)), (None, None));
        assert_eq!(round.over(false, &closed, 3, &node), Some(Duration::ZERO));
    }

    /// Holds: Z-66.
    #[tokio::test(start_paused = true)]
    async fn repeated_error_is_logged_once_per_interval() {
        let mut limiter = ErrorLogLimiter::default();
        let began = Instant::now();
        assert!(limiter.due("a:1", "refused", began));
        assert!(limiter.due("b:1", "refused", began), "another address");
        assert!(!limiter.due("a:1", "refused", began + LOG_REPEAT_INTERVAL / 2));
        assert!(limiter.due("a:1", "silent", began + LOG_REPEAT_INTERVAL / 2), "another reason");
        assert!(!limiter.due("b:1", "refused", began + LOG_REPEAT_INTERVAL - Duration::from_millis(1)));
        assert!(limiter.due("b:1", "refused", began + LOG_REPEAT_INTERVAL));
    }
}
