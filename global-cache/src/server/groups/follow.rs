//! An additional shard polls the first shard for live sessions.

use std::convert::Infallible;
use std::rc::Rc;
use std::time::Duration;

use wire::cache::{self, message};

use super::leader::{Leader, NoAnswer, RETRY_DELAY};
use crate::lock_manager::Event;
use crate::server::hub::Hub;

/// The poll interval, which is how much later an evicted provider's grants are freed in this shard.
const EVERY: Duration = Duration::from_millis(250);

/// Polls forever. While the polls fail, no session ends and no grant is freed.
pub(super) async fn follow(hub: &Rc<Hub>, mut first: Leader) -> Infallible {
    let mut silent = false;
    loop {
        let wait = match first.call::<message::Living>(cache::LIVING, &message::Done {}).await {
            Ok(message::Living { last, living }) => {
                hub.step(Event::Living { last, living: living.into_iter().collect() });
                hub.flush();
                hub.follows();
                silent = false;
                EVERY
            }
            Err(error) => {
                if !std::mem::replace(&mut silent, true) && !matches!(error, NoAnswer::Gone(_)) {
                    tracing::warn!(%error, "failed to fetch live provider sessions from the first shard; retrying");
                }
                RETRY_DELAY
            }
        };
        tokio::time::sleep(wait).await;
    }
}
