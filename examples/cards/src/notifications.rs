//! A sender of push notifications that only prints them. A real game adds `Fcm` instead.

use linkstead_kit::push::{Delivery, SendError, Sender};

pub struct Printer;

impl Sender for Printer {
    async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
        println!("notification for {}: {:?}", delivery.account, delivery.notification.title);
        Ok(())
    }
}
