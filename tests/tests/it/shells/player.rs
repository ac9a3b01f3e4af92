//! A player that keeps sending concurrent requests and validates the responses.

use std::collections::BTreeSet;
use std::time::Duration;

use base::Retry;
use client::{Client, Event, Options, Reconnect, Stats};
use servers::Rng;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::shells::game::{Answer, Ask, Desk, Note};
use crate::shells::ledger::{ANSWER_MAX, Shared};
use crate::shells::plan::Plan;

/// Delay before a failed login is retried.
const AGAIN: Duration = Duration::from_millis(200);

/// Plays until the plan's end.
pub async fn play(account: &'static str, options: Options, plan: Plan, ledger: Shared) {
    // Each machine has a clock of its own.
    let began = Instant::now();
    let over = began + plan.end();
    let Some(client) = enter(account, options, over).await else {
        return ledger.lock().wrong(format!("{account} never came in"));
    };

    let mut rng = Rng::new(plan.seed ^ base::hash::bytes(account.as_bytes()));
    let (mut asking, mut number) = (JoinSet::new(), 0);
    let mut received = Received { account, began, last: 0, pushed: BTreeSet::new(), ledger: ledger.clone() };
    while Instant::now() < over {
        for _ in 0..rng.between(1, 2) {
            number += 1;
            let wait_ms = if rng.one_in(4) { rng.below(300) as u32 } else { 0 };
            asking.spawn_local(ask(client.clone(), account, Ask { number, wait_ms }, began, ledger.clone()));
        }
        let next = Instant::now() + Duration::from_millis(rng.between(100, 600));
        received.until(next, &client).await;
        while asking.try_join_next().is_some() {}
    }
    while asking.join_next().await.is_some() {}
    received.end(&client);
    tracing::info!(account, number, stats = ?client.stats(), "played");
}

/// Logs in, as often as it takes.
async fn enter(account: &'static str, options: Options, over: Instant) -> Option<Client> {
    let reconnect = Reconnect { wait_max: Duration::from_secs(1), ..Reconnect::default() };
    let options = Options {
        deadline: ANSWER_MAX,
        // Lost requests stay in flight until their deadline, and must not block new ones.
        in_flight_max: 4_096,
        reconnect: Some(reconnect),
        ..options.token(account)
    };
    while Instant::now() < over {
        match Client::connect(options.clone()).await {
            Ok(client) => return Some(client),
            Err(error) => tracing::info!(account, %error, "not yet in"),
        }
        // Sleep: the delay between login attempts; time is virtual.
        sleep(AGAIN).await;
    }
    None
}

async fn ask(client: Client, account: &'static str, ask: Ask, began: Instant, ledger: Shared) {
    let (number, at) = (ask.number, began.elapsed());
    let answer = client.request(Desk::ASK, ask).await;
    tracing::info!(account, number, ?answer, "answered");
    let end = match answer {
        Ok(reply) => {
            check_reply(account, number, reply, &ledger);
            Ok(())
        }
        Err(error) => Err(error),
    };
    ledger.lock().ended(account, number, at, end);
}

/// Records a violation if `reply` belongs to another request.
fn check_reply(account: &str, number: u64, reply: Answer, ledger: &Shared) {
    let Answer { number: answered, account: of } = reply;
    if (answered, of.as_str()) != (number, account) {
        ledger.lock().wrong(format!("{account}'s request {number} got the answer of {of}'s {answered}"));
    }
}

/// The pushes and reports that a player has received.
struct Received {
    account: &'static str,
    began: Instant,
    /// The last push.
    last: u64,
    /// The requests whose push has arrived.
    pushed: BTreeSet<u64>,
    ledger: Shared,
}

impl Received {
    async fn until(&mut self, time: Instant, client: &Client) {
        let events = client.events();
        loop {
            tokio::select! {
                biased;
                event = events.next() => match event {
                    Some(event) => self.receive(event),
                    None => return sleep_until(time).await,
                },
                () = sleep_until(time) => return,
            }
        }
    }

    fn receive(&mut self, event: Event) {
        let account = self.account;
        tracing::info!(account, ?event, "heard");
        match event {
            Event::Push(push) => match push.decode::<Note>() {
                Some(Ok(Note { number })) if number > self.last => {
                    self.last = number;
                    self.pushed.insert(number);
                }
                other => {
                    self.ledger.lock().wrong(format!("{account} hears {other:?} after push {}", self.last))
                }
            },
            Event::Closed(cause) => self.ledger.lock().wrong(format!("{account} is disconnected: {cause}")),
            Event::Report(report) if report.code().is_none_or(|code| code.retry == Retry::Never) => {
                self.ledger.lock().wrong(format!("{account} received a permanent error: {report}"));
            }
            Event::Report(_) => self.ledger.lock().record_report(account, self.began.elapsed()),
            _ => {}
        }
    }

    /// Checks that every successful request was preceded by its push, and that every unmatched reply belongs
    /// to a timed-out request.
    fn end(&mut self, client: &Client) {
        while let Some(event) = client.events().ready() {
            self.receive(event);
        }
        self.check_totals(client.stats());
    }

    /// Records a violation for each missing push, and for replies that match no request.
    fn check_totals(&self, stats: Stats) {
        let answered = self.ledger.lock().answered(self.account);
        for number in answered.difference(&self.pushed) {
            let wrong = format!("{}'s request {number} was answered and its push never came", self.account);
            self.ledger.lock().wrong(wrong);
        }
        let given_up = self.ledger.lock().given_up(self.account);
        if stats.late_replies > given_up || stats.unexpected > 0 || stats.ignored > 0 {
            let wrong = format!("{} gave up {given_up} requests and counts {stats:?}", self.account);
            self.ledger.lock().wrong(wrong);
        }
    }
}

#[cfg(test)]
mod tests {
    use client::{Cause, Push, Report};
    use prost::Message;
    use wire::code;

    use super::*;
    use crate::shells::ledger::tests::{PLAYER, check, serve};
    use crate::shells::plan::Theme;

    /// Like `check`, for a history of the events that one player receives.
    #[track_caller]
    fn check_player<T>(message: &str, values: [T; 2], build: impl Fn(&mut Received, T)) {
        check(Theme::Calm, message, values, |ledger, value| {
            let (began, shared) = (Instant::now(), Shared::default());
            let mut player =
                Received { account: PLAYER, began, last: 0, pushed: BTreeSet::new(), ledger: shared };
            build(&mut player, value);
            *ledger = std::mem::take(&mut *player.ledger.lock());
        });
    }

    fn push(number: u64) -> Event {
        let type_id = <Note as wire::Push>::TYPE_ID;
        Event::Push(Push { type_id, body: Note { number }.encode_to_vec().into() })
    }

    #[test]
    fn reply_to_another_request_is_rejected() {
        for bad in [("bob", 1), (PLAYER, 2)] {
            check_player("got the answer of", [(PLAYER, 1), bad], |player, (account, number)| {
                check_reply(PLAYER, 1, Answer { number, account: account.into() }, &player.ledger);
            });
        }
    }

    #[test]
    fn repeated_or_reordered_push_is_rejected() {
        for bad in [2, 1] {
            check_player("after push 2", [3, bad], |player, number| {
                player.receive(push(2));
                player.receive(push(number));
            });
        }
    }

    #[test]
    fn missing_push_is_rejected() {
        check_player("its push never came", [1, 2], |player, number| {
            serve(&mut player.ledger.lock(), PLAYER, 1, Duration::ZERO);
            player.receive(push(number));
            player.check_totals(Stats::default());
        });
    }

    #[test]
    fn permanent_disconnect_or_report_is_rejected() {
        let report = |number: i32| {
            Event::Report(Report { from: 0, number: number.into(), text: String::new(), ban: None })
        };
        let events = [report(code::PROVIDER_BROKEN.number), report(i32::MAX)];
        check_player("ann received a permanent error", events, Received::receive);
        let events = [Event::Lost(Cause::ByServer), Event::Closed(Cause::ByServer)];
        check_player("ann is disconnected", events, Received::receive);
    }

    #[test]
    fn unsolicited_frames_are_rejected() {
        for (message, bad) in [
            ("late_replies: 1", Stats { late_replies: 1, ..Stats::default() }),
            ("unexpected: 1", Stats { unexpected: 1, ..Stats::default() }),
            ("ignored: 1", Stats { ignored: 1, ..Stats::default() }),
        ] {
            check_player(message, [Stats::default(), bad], |player, stats| player.check_totals(stats));
        }
    }
}
