//! The session task: dials a directory, runs a session, waits, and tries the next. Tonic is only an adapter here; its
//! streams come from `net`.

use std::collections::BTreeMap;
use std::time::Duration;

use base::{NodeId, hash};
use hyper_util::rt::TokioIo;
use net::NetIo;
use net::hello::{Proof, Role};
use net::tls::{Cause, HANDSHAKE_TIMEOUT, TlsError};
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::Streaming;
use tonic::transport::{Channel, Endpoint, Uri};
use wire::directory as msg;

use super::error::JoinError;
use super::session::{End, session};
use super::{Directory, Join, Shared};
use crate::stub::directory::directory_client::DirectoryClient;

/// Messages on their way to the directory. When it is full the session waits, at most as long as its lease.
const OUTBOX_MESSAGES_MAX: usize = 64;
/// A snapshot page or delta is far below this.
const MESSAGE_BYTES_MAX: usize = 8 * 1024 * 1024;
/// How long a directory may take from the dial to the beginning of its stream.
const OPEN_TIMEOUT: Duration = Duration::from_secs(5);
/// The same at first where others can be tried: a machine that is gone answers nothing at all. It doubles with each round.
const OPEN_TIMEOUT_FIRST: Duration = Duration::from_secs(1);
/// Between two tries while several directories elect who leads. It does not grow: they take a second or two.
const ELECTION: Duration = Duration::from_millis(200);
/// A session that lived this long begins the waits anew.
const HELD: Duration = Duration::from_secs(1);
/// A reason that stays the same is logged again only after this.
const SAID_AGAIN: Duration = Duration::from_secs(30);

/// Dials `addr` (`host:port`) through `net` for a tonic client, in clear: for the ops port, which is loopback's.
pub async fn channel(addr: &str) -> Result<Channel, tonic::transport::Error> {
    // The port closes what is silent, also while an answer is waited for.
    let ping = crate::ops::SILENCE_MAX / 3;
    let endpoint = Endpoint::from_shared(format!("http://{addr}"))?.http2_keep_alive_interval(ping);
    let addr = addr.to_owned();
    let connector = tower::service_fn(move |_: Uri| {
        let addr = addr.clone();
        async move { net::Tcp::dial(&addr).await.map(TokioIo::new) }
    });
    endpoint.connect_with_connector(connector).await
}

/// Dials a directory, which must prove that it is one of this cluster.
async fn directory_channel<N: NetIo>(
    net: &N,
    join: &Join,
    addr: &str,
) -> Result<Channel, tonic::transport::Error> {
    // TLS is shaken in the connector: tonic sees a plain stream either way.
    let endpoint = Endpoint::from_shared(format!("http://{addr}"))?;
    let (addr, security, cluster) = (addr.to_owned(), join.security.clone(), join.cluster.clone());
    let net = net.clone();
    let connector = tower::service_fn(move |_: Uri| {
        let net = net.clone();
        let (addr, security, cluster) = (addr.clone(), security.clone(), cluster.clone());
        async move {
            security.may_dial(&addr)?;
            let stream = net.connect(&addr).await?;
            let (stream, proof) = security.dial(stream, &addr, HANDSHAKE_TIMEOUT).await?;
            judge(&proof, &cluster, &addr)?;
            Ok::<_, TlsError>(TokioIo::new(stream))
        }
    });
    endpoint.connect_with_connector(connector).await
}

fn judge(proof: &Proof, cluster: &str, addr: &str) -> Result<(), TlsError> {
    match proof {
        Proof::Certificate(is) if is.role != Role::Directory || is.cluster != cluster => {
            let why = format!("{addr} is {is}, and no directory of cluster {cluster:?}");
            Err(TlsError::new(Cause::Identity, why))
        }
        _ => Ok(()),
    }
}

/// Keeps a session until `cancel`, leave, or a refusal that no waiting can change.
pub(super) async fn keep<N: NetIo>(net: N, directory: Directory, cancel: CancellationToken) {
    let shared = &directory.shared;
    let _ended = shared.ended.clone().drop_guard();
    let mut backoff = shared.join.reconnect.clone();
    let mut complaints = Complaints::default();
    if shared.join.directory.is_empty() {
        refuse(shared, JoinError::NoDirectory { node: shared.join.node.clone() });
        return;
    }
    let mut round = Round::default();
    loop {
        let (addr, timeout) = round.next(&shared.join.directory);
        let started = Instant::now();
        let admitted = shared.state.borrow().admitted;
        let end = tokio::select! {
            biased;
            () = cancel.cancelled() => return,
            end = once(&net, &directory, &addr, timeout) => end,
        };
        let was_in = shared.state.borrow().admitted > admitted;
        if was_in {
            round = Round::default();
        }
        let wait = match end {
            End::Left => return,
            // Once admitted, a node tries on: it serves, whoever else took its name.
            End::Refused(error) if error.is_final() && !shared.epoch.borrow().is_given() => {
                refuse(shared, error);
                return;
            }
            End::Elsewhere(leader) => {
                tracing::debug!(node = %shared.join.node, directory = %addr, ?leader, "another directory leads");
                if round.told(leader) { Duration::ZERO } else { round.election(&shared.join.node) }
            }
            end => {
                if was_in && started.elapsed() > HELD {
                    backoff.reset();
                    complaints = Complaints::default();
                }
                if complaints.due(&addr, &end.to_string(), Instant::now()) {
                    log(shared, &addr, &end);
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

/// Which directory is tried next.
#[derive(Debug, Default)]
struct Round {
    tries: usize,
    /// One that does not lead said where to go.
    leader: Option<String>,
    /// The last one was tried because another had said so.
    told: bool,
    elections: u64,
    /// So many in a row have not answered.
    failures: usize,
    /// Where the others sent us last, and whether nobody was there: they may not know yet that it is gone.
    sent_to: Option<String>,
    gone: bool,
}

impl Round {
    /// An address, and how long it may take to answer.
    fn next(&mut self, all: &[String]) -> (String, Duration) {
        if let Some(leader) = self.leader.take() {
            (self.told, self.gone) = (true, false);
            self.sent_to = Some(leader.clone());
            return (leader, OPEN_TIMEOUT_FIRST);
        }
        self.told = false;
        let (round, at) = (self.tries / all.len(), self.tries % all.len());
        self.tries += 1;
        let timeout = match all.len() {
            1 => OPEN_TIMEOUT,
            _ => OPEN_TIMEOUT_FIRST.saturating_mul(1 << round.min(3)).min(OPEN_TIMEOUT),
        };
        (all[at].clone(), timeout)
    }

    /// One has not answered. Whether that is true of all by now.
    fn failed(&mut self, all: usize) -> bool {
        self.failures += 1;
        self.gone |= self.told;
        let every = self.failures >= all;
        if every {
            self.failures = 0;
        }
        every
    }

    /// A try or a session is over: how long to wait for the next one. `None`: longer each time.
    fn over(&mut self, was_in: bool, end: &End, all: usize, node: &NodeId) -> Option<Duration> {
        match (was_in, end) {
            // Whoever led is gone, and the others elect the next one, however short it led.
            (true, End::Closed(_) | End::Silent(_)) if all > 1 => Some(self.election(node)),
            (true, _) => None,
            // Another one is tried at once, unless all have just been.
            (false, _) => (!self.failed(all)).then_some(Duration::ZERO),
        }
    }

    /// Whether to go there at once: whoever was sent on already waits, since they may not agree yet.
    fn told(&mut self, leader: Option<String>) -> bool {
        self.failures = 0;
        let gone = self.gone && leader == self.sent_to;
        self.leader = leader.filter(|_| !self.told && !gone);
        self.leader.is_some()
    }

    /// Drawn by node, so that a thousand do not come at one instant.
    fn election(&mut self, node: &NodeId) -> Duration {
        self.elections += 1;
        let draw = hash::mix(hash::bytes(node.as_str().as_bytes()).wrapping_add(self.elections));
        ELECTION / 2 + Duration::from_millis(draw % (ELECTION.as_millis() as u64 / 2 + 1))
    }
}

/// What keeps this node from a session, by address, and when it was last said: tries go on, the log does not fill.
#[derive(Debug, Default)]
struct Complaints(BTreeMap<String, (String, Instant)>);

impl Complaints {
    /// Whether a reason is to be said now: it is another one, or was last said long ago.
    fn due(&mut self, addr: &str, why: &str, now: Instant) -> bool {
        let before = self.0.get(addr);
        let due = before.is_none_or(|(said, at)| said != why || now.duration_since(*at) >= SAID_AGAIN);
        if due {
            self.0.insert(addr.to_owned(), (why.to_owned(), now));
        }
        due
    }
}

fn log(shared: &Shared, addr: &str, end: &End) {
    let node = &shared.join.node;
    if shared.epoch.borrow().is_given() {
        tracing::warn!(%node, directory = %addr, %end, "no session with the directory; all known stays");
    } else {
        tracing::warn!(%node, directory = %addr, %end, "waiting for the directory, without which this node can't start");
    }
}

fn refuse(shared: &Shared, error: JoinError) {
    tracing::error!(%error, "this node can't join");
    shared.state.send_modify(|state| state.refused = Some(error));
}

async fn once<N: NetIo>(net: &N, directory: &Directory, addr: &str, timeout: Duration) -> End {
    let opened = tokio::select! {
        biased;
        () = directory.shared.leave.cancelled() => return End::Left,
        opened = tokio::time::timeout(timeout, open(net, &directory.shared.join, addr)) => opened,
    };
    match opened {
        Ok(Ok((to, from))) => session(directory, from, to).await,
        Ok(Err(why)) => End::Closed(why),
        Err(_) => End::Silent(timeout),
    }
}

async fn open<N: NetIo>(
    net: &N,
    join: &Join,
    addr: &str,
) -> Result<(mpsc::Sender<msg::ToDirectory>, Streaming<msg::FromDirectory>), String> {
    let channel = directory_channel(net, join, addr).await.map_err(|error| chain(&error))?;
    let (to, outbox) = mpsc::channel(OUTBOX_MESSAGES_MAX);
    let mut client = DirectoryClient::new(channel).max_decoding_message_size(MESSAGE_BYTES_MAX);
    let from = client.session(ReceiverStream::new(outbox)).await.map_err(|status| status.to_string())?;
    Ok((to, from.into_inner()))
}

/// An error with its causes on one line: tonic says only "transport error" by itself.
pub fn chain(error: &dyn std::error::Error) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(error) = cause {
        text.push_str(": ");
        text.push_str(&error.to_string());
        cause = error.source();
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Who is sent on goes there at once, but not round and round.
    #[test]
    fn each_directory_has_its_turn_and_whoever_leads_comes_first() {
        let all = ["a:1".to_owned(), "b:1".to_owned()];
        let (mut round, seconds) = (Round::default(), Duration::from_secs);
        assert_eq!(round.next(&all), ("a:1".to_owned(), seconds(1)));
        assert!(round.told(Some("c:1".to_owned())));
        assert_eq!(round.next(&all), ("c:1".to_owned(), seconds(1)));
        assert!(!round.told(Some("a:1".to_owned())), "it was sent on before");
        assert!(!round.told(None));
        let next: Vec<_> = (0..8).map(|_| round.next(&all)).map(|(at, time)| (at, time.as_secs())).collect();
        let next: Vec<_> = next.iter().map(|(at, time)| (at.as_str(), *time)).collect();
        assert_eq!(next[..4], [("b:1", 1), ("a:1", 2), ("b:1", 2), ("a:1", 4)]);
        assert_eq!(next[7], ("a:1", 5));
        assert_eq!(Round::default().next(&all[..1]).1, OPEN_TIMEOUT);
        // Nobody goes back to a leader that is gone, until somebody else leads.
        let mut round = Round::default();
        assert!(round.told(Some("b:1".to_owned())));
        assert_eq!(round.next(&all).0, "b:1");
        round.failed(2);
        round.next(&all);
        assert!(!round.told(Some("b:1".to_owned())));
        round.next(&all);
        assert!(round.told(Some("a:1".to_owned())));
        // Who waits has asked all of them.
        let mut round = Round::default();
        assert_eq!([round.failed(2), round.failed(2), round.failed(2)], [false, true, false]);
        round.told(None);
        assert!(!round.failed(2) && Round::default().failed(1));
    }

    /// However often the leader was lost before: each time the others elect another one within a moment.
    #[test]
    fn who_lost_the_leader_is_there_for_the_next_one() {
        let (node, closed) = (NodeId::new("a").unwrap(), End::Closed(String::new()));
        let mut round = Round::default();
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
    async fn a_reason_is_said_when_it_is_new_and_not_at_every_try() {
        let mut complaints = Complaints::default();
        let began = Instant::now();
        assert!(complaints.due("a:1", "refused", began));
        assert!(complaints.due("b:1", "refused", began), "another directory");
        assert!(!complaints.due("a:1", "refused", began + SAID_AGAIN / 2));
        assert!(complaints.due("a:1", "silent", began + SAID_AGAIN / 2), "another reason");
        assert!(!complaints.due("b:1", "refused", began + SAID_AGAIN - Duration::from_millis(1)));
        assert!(complaints.due("b:1", "refused", began + SAID_AGAIN));
    }
}
