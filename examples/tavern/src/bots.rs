//! Load-test bots for the tavern. They log in, talk in a room of eight, whisper to a neighbour and leave.
//! They validate every response and push.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use base::Retry;
use client::Error;
use client::bots::{Bot, Failure, Scenario};
use parking_lot::Mutex;

use crate::codes::Refusal;
use crate::messages::{Enter, Leave, Login, Said, Say, Whisper, Whispered, Who};
use crate::{Guests, Rooms, Tavern};

/// Bots that share a room.
const PER_ROOM: u32 = 8;
/// Messages per bot and round.
const MESSAGES_PER_ROUND: usize = 3;
/// Retries of a request that the cluster rejects temporarily.
const RETRIES_MAX: u32 = 60;
/// Timeout for a push. It is generous because this checks delivery; the percentiles report latency.
const PUSH_TIMEOUT: Duration = Duration::from_secs(10);

/// The scenario for [`client::bots::run`].
pub fn bots() -> impl Scenario {
    ChatBot::default()
}

#[derive(Debug, Default)]
struct ChatBot {
    ledger: Mutex<Ledger>,
}

/// The whispers in flight to each account, so that the receiver can detect a lost one.
#[derive(Debug, Default)]
struct Ledger {
    present: BTreeSet<String>,
    pending: BTreeMap<String, BTreeSet<String>>,
}

impl Ledger {
    /// Records a whisper that is about to be sent. Returns false if the receiver is absent or leaving; do not
    /// send it then.
    fn record(&mut self, to: &str, text: &str) -> bool {
        self.present.contains(to) && self.pending.entry(to.to_owned()).or_default().insert(text.to_owned())
    }

    /// Removes a whisper that arrived or was never sent. Returns false if it was not recorded.
    fn settle(&mut self, to: &str, text: &str) -> bool {
        self.pending.get_mut(to).is_some_and(|pending| pending.remove(text))
    }

    fn pending(&self, to: &str) -> usize {
        self.pending.get(to).map_or(0, BTreeSet::len)
    }
}

/// Marks a bot as available for whispers until it leaves or fails.
struct Presence<'a> {
    ledger: &'a Mutex<Ledger>,
    account: String,
}

impl<'a> Presence<'a> {
    fn new(ledger: &'a Mutex<Ledger>, account: &str) -> Self {
        ledger.lock().present.insert(account.to_owned());
        Self { ledger, account: account.to_owned() }
    }
}

impl Drop for Presence<'_> {
    fn drop(&mut self) {
        self.ledger.lock().present.remove(&self.account);
    }
}

impl Scenario for ChatBot {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        let me = bot.account().to_owned();
        let welcome = bot.request_with_retry(Tavern::LOGIN, Login {}, RETRIES_MAX).await?;
        bot.check(welcome.account == me, format!("welcomed as {:?}", welcome.account))?;
        // A guest assigned to a provider other than its hashed one cannot receive whispers; see the README.
        let presence = self.is_reachable(bot, &me).await?.then(|| Presence::new(&self.ledger, &me));

        let room = format!("room-{}", bot.index / PER_ROOM);
        let entered = bot.request_with_retry(Rooms::ENTER, Enter { room: room.clone() }, RETRIES_MAX).await?;
        bot.check(entered.members.contains(&me), format!("not among the members of {room}"))?;
        bot.think().await;
        self.talk(bot, &me, &room).await?;
        bot.think().await;
        self.whisper(bot, &me).await?;

        let left = with_refusal(
            bot.request_with_retry(Rooms::LEAVE, Leave { room: room.clone() }, RETRIES_MAX).await,
        )?;
        bot.check(left.is_ok(), format!("was not in {room} any more"))?;
        let members =
            bot.request_with_retry(Rooms::WHO, Who { room: room.clone() }, RETRIES_MAX).await?.members;
        bot.check(!members.contains(&me), format!("still in {room} after leaving"))?;
        drop(presence);
        self.drain_whispers(bot, &me).await
    }
}

impl ChatBot {
    /// Tests whether whispers reach this bot by whispering to itself. An accepted whisper must arrive.
    async fn is_reachable(&self, bot: &mut Bot, me: &str) -> Result<bool, Failure> {
        let text = format!("{me} to itself {}", bot.round);
        let whisper = Whisper { to: me.to_owned(), text: text.clone() };
        match with_refusal(bot.request_with_retry(Guests::WHISPER, whisper, RETRIES_MAX).await)? {
            Ok(()) => {
                let received: Whispered = bot.push(PUSH_TIMEOUT).await?;
                bot.check(
                    received == Whispered { from: me.to_owned(), text },
                    format!("received {received:?} after whispering to itself"),
                )?;
                Ok(true)
            }
            Err(refused) => {
                bot.check(is_not_here(&refused), format!("whisper to itself: {refused}"))?;
                Ok(false)
            }
        }
    }

    /// Sends several messages at once and checks that they come back in order.
    async fn talk(&self, bot: &mut Bot, me: &str, room: &str) -> Result<(), Failure> {
        let mut attempt = 0;
        let (prefix, texts, received) = loop {
            // Some messages of an earlier attempt may have run.
            let prefix = format!("{me} {} {attempt} ", bot.round);
            let texts: Vec<_> = (0..MESSAGES_PER_ROUND).map(|n| format!("{prefix}{n}")).collect();
            let says = texts.iter().map(|text| Say { room: room.to_owned(), text: text.clone() }).collect();

            match bot.request_all(Rooms::SAY, says).await {
                Err(Failure::Request { error, .. })
                    if attempt < RETRIES_MAX
                        && let (Retry::After(wait), None) = (error.retry(), error.game_code()) =>
                {
                    let wait = Duration::from(wait);
                    bot.think_for(wait / 2..wait).await;
                }
                received => break (prefix, texts, received?),
            }
            attempt += 1;
        };

        bot.check(
            received.iter().all(|received| received.by >= 1),
            "the message had no recipients, not even the sender",
        )?;
        for text in &texts {
            let is_mine = |said: &Said| said.from == me && said.text.starts_with(&prefix);
            let said = bot.push_that(PUSH_TIMEOUT, is_mine).await?;
            bot.check(
                said.text == *text && said.room == room,
                format!("received {said:?} instead of {text:?}"),
            )?;
        }
        Ok(())
    }

    /// Whispers to the neighbour if it is present, and checks the whispers received so far.
    async fn whisper(&self, bot: &mut Bot, me: &str) -> Result<(), Failure> {
        let neighbour = bot.account_of(bot.index ^ 1);
        let text = format!("{me} {}", bot.round);
        if self.ledger.lock().record(&neighbour, &text) {
            let whisper = Whisper { to: neighbour.clone(), text: text.clone() };
            let sent = with_refusal(bot.request_with_retry(Guests::WHISPER, whisper, RETRIES_MAX).await);
            if !matches!(sent, Ok(Ok(()))) {
                self.ledger.lock().settle(&neighbour, &text);
            }
            if let Err(refused) = sent? {
                // A neighbour may be absent because it failed, but not while it waits for this whisper.
                let away = !self.ledger.lock().present.contains(&neighbour);
                bot.check(away && is_not_here(&refused), format!("whisper to {neighbour}: {refused}"))?;
            }
        }
        while let Some(received) = bot.push_or_none::<Whispered>(Duration::ZERO).await? {
            self.check(bot, me, &received)?;
        }
        Ok(())
    }

    /// Waits for the whispers still in flight. No new ones are sent to this bot.
    async fn drain_whispers(&self, bot: &mut Bot, me: &str) -> Result<(), Failure> {
        let poll_interval = Duration::from_millis(50);
        let mut waited = Duration::ZERO;
        while self.ledger.lock().pending(me) > 0 {
            match bot.push_or_none::<Whispered>(poll_interval).await? {
                Some(received) => self.check(bot, me, &received)?,
                None => waited += poll_interval,
            }
            bot.check(waited < PUSH_TIMEOUT, "timed out waiting for a whisper")?;
        }
        Ok(())
    }

    fn check(&self, bot: &Bot, me: &str, received: &Whispered) -> Result<(), Failure> {
        let recorded = self.ledger.lock().settle(me, &received.text);
        bot.check(
            recorded && received.text.starts_with(&received.from),
            format!("received {received:?}, which no bot sent"),
        )
    }
}

/// Takes an error of the game for a reply.
fn with_refusal<A>(outcome: Result<A, Failure>) -> Result<Result<A, Error>, Failure> {
    match outcome {
        Err(Failure::Request { error, .. }) if error.game_code().is_some() => Ok(Err(error)),
        outcome => outcome.map(Ok),
    }
}

fn is_not_here(refused: &Error) -> bool {
    refused.is(Refusal::NotHere)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whisper_is_pending_until_it_arrives() {
        let ledger = Mutex::new(Ledger::default());
        assert!(!ledger.lock().record("bob", "hi"), "bob is away");
        let presence = Presence::new(&ledger, "bob");
        assert!(ledger.lock().record("bob", "hi"));
        drop(presence);
        assert!(!ledger.lock().record("bob", "ho"), "bob is leaving");
        assert_eq!(ledger.lock().pending("bob"), 1);
        assert!(ledger.lock().settle("bob", "hi"));
        assert!(!ledger.lock().settle("bob", "hi"), "twice");
        assert_eq!(ledger.lock().pending("bob"), 0);
    }
}
