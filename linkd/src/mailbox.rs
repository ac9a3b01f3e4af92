//! A bounded queue from other threads into one worker, with a wakeup.

mod parts;
mod queue;

pub use queue::Mailbox;

#[cfg(test)]
mod tests {
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn close_drops_queued_messages() {
        let mailbox = Mailbox::new(2);
        let (opened, waits) = oneshot::channel::<()>();
        assert!(mailbox.post(opened).is_ok());
        mailbox.close();
        assert!(waits.await.is_err());
        assert!(mailbox.post(oneshot::channel().0).is_err());
    }

    #[tokio::test]
    async fn mailbox_is_ordered_and_bounded() {
        let mailbox = Mailbox::new(2);
        mailbox.post(1).unwrap();
        mailbox.post(2).unwrap();
        assert_eq!(mailbox.post(3), Err(3));
        assert_eq!((mailbox.next().await, mailbox.next().await), (1, 2));
        let receiver = mailbox.clone();
        let waiting = tokio::spawn(async move { receiver.next().await });
        tokio::task::yield_now().await;
        mailbox.post(4).unwrap();
        assert_eq!(waiting.await.unwrap(), 4);
    }
}
