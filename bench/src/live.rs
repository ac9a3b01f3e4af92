//! Sends requests at a fixed rate while something else happens. A latency counts from when the request was due.

use std::time::Duration;

use anyhow::{Result, ensure};
use client::Client;
use futures_util::future::join_all;
use linkstead::requests::Rpc;
use prost::Message;
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;

use crate::load::Measured;
use crate::report;

pub struct Live<'a, Q, A> {
    pub clients: &'a [Client],
    pub per_second: u32,
    pub rpc: Rpc<Q, A>,
    /// Returns the request of a session in one of its turns.
    pub message: &'a dyn Fn(u32, u32) -> Q,
}

impl<Q: Message, A: Message + Default> Live<'_, Q, A> {
    pub async fn run_for(&self, duration: Duration) -> Result<Measured> {
        let pause = async {
            tokio::time::sleep(duration).await;
            Ok(())
        };
        Ok(self.during(pause).await?.0)
    }

    /// Sends until `event` ends. Returns the figures, the number of successful requests and the event's result.
    pub async fn during<T>(&self, event: impl Future<Output = Result<T>>) -> Result<(Measured, u64, T)> {
        let began = Instant::now();
        let ended = CancellationToken::new();
        let sessions = (0..self.clients.len() as u32).map(|session| self.session(session, began, &ended));
        let event = async {
            let _ends = ended.clone().drop_guard();
            event.await
        };
        let (sessions, result) = tokio::join!(join_all(sessions), event);
        let result = result?;
        let all = sessions.concat();
        let times: Vec<_> = all.iter().copied().flatten().collect();
        ensure!(!times.is_empty(), "no live request succeeded");
        let acknowledged = times.len() as u64;
        let ops_per_s = acknowledged as f64 / began.elapsed().as_secs_f64();
        let errors = all.len() as u64 - acknowledged;
        Ok((Measured { ops_per_s, errors, ..report::percentiles(times) }, acknowledged, result))
    }

    /// Returns the latency of each request, or `None` for one that failed.
    async fn session(
        &self,
        session: u32,
        began: Instant,
        ended: &CancellationToken,
    ) -> Vec<Option<Duration>> {
        let interval = Duration::from_secs(1) / self.per_second;
        let mut times = Vec::new();
        for turn in 0.. {
            let due = began + interval * (turn * self.clients.len() as u32 + session);
            if ended.run_until_cancelled(sleep_until(due)).await.is_none() {
                break;
            }
            let reply = self.clients[session as usize].request(self.rpc, (self.message)(session, turn)).await;
            times.push(reply.ok().map(|_| due.elapsed()));
        }
        times
    }
}
