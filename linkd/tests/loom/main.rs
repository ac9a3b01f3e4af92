//! Checks every thread interleaving of the mailbox with loom.
//!
//! It is a separate executable, because a test in `it` installs a global subscriber that would store loom's trace of
//! every step.

mod parts;
#[path = "../../src/mailbox/queue.rs"]
mod queue;

use loom::future::block_on;
use loom::thread;

use queue::Mailbox;

/// Preemption bound for three-thread models; an exhaustive search would take hours.
const HELD_UP_MAX: usize = 2;

fn of_three(model: impl Fn() + Sync + Send + 'static) {
    let mut builder = loom::model::Builder::new();
    builder.preemption_bound = Some(HELD_UP_MAX);
    builder.check(model);
}

/// A message posted during `close` is dropped by one of the two threads, along with its reply channel.
#[test]
fn message_racing_with_close_is_dropped() {
    loom::model(|| {
        let (mailbox, message) = (Mailbox::new(1), std::sync::Arc::new(()));
        let (posts, sent) = (mailbox.clone(), message.clone());
        let poster = thread::spawn(move || drop(posts.post(sent)));
        mailbox.close();
        poster.join().unwrap();
        assert_eq!(std::sync::Arc::strong_count(&message), 1, "the closed mailbox leaked a message");
    });
}

#[test]
fn messages_of_two_senders_racing_close_are_dropped() {
    of_three(|| {
        let (mailbox, message) = (Mailbox::new(2), std::sync::Arc::new(()));
        let posters: Vec<_> = (0..2)
            .map(|_| {
                let (posts, sent) = (mailbox.clone(), message.clone());
                thread::spawn(move || drop(posts.post(sent)))
            })
            .collect();
        mailbox.close();
        posters.into_iter().for_each(|poster| poster.join().unwrap());
        assert_eq!(std::sync::Arc::strong_count(&message), 1, "the closed mailbox leaked a message");
    });
}

/// loom fails if the receiver would wait forever.
#[test]
fn receiver_is_woken_for_every_message() {
    of_three(|| {
        let mailbox = Mailbox::new(2);
        let posters: Vec<_> = (1..3)
            .map(|message| {
                let posts = mailbox.clone();
                thread::spawn(move || posts.post(message).unwrap())
            })
            .collect();
        let sum = block_on(async { mailbox.next().await + mailbox.next().await });
        assert_eq!(sum, 3);
        posters.into_iter().for_each(|poster| poster.join().unwrap());
    });
}

#[test]
fn messages_of_one_sender_arrive_in_order() {
    loom::model(|| {
        let mailbox = Mailbox::new(2);
        let posts = mailbox.clone();
        let poster = thread::spawn(move || (1..3).for_each(|message| posts.post(message).unwrap()));
        let both = block_on(async { (mailbox.next().await, mailbox.next().await) });
        assert_eq!(both, (1, 2));
        poster.join().unwrap();
    });
}
