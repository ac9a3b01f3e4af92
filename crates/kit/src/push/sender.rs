//! The interface to a push service. Retries and the removal of tokens are the kit's job.

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;

use super::Notification;

/// Passes notifications to a push service. Add it with [`Kit::push`](crate::Kit::push).
///
/// ```
/// use linkstead_kit::push::{Delivery, SendError, Sender};
///
/// struct Print;
///
/// impl Sender for Print {
///     async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
///         println!("{}: {}", delivery.account, delivery.notification.title);
///         Ok(())
///     }
/// }
/// ```
pub trait Sender: Send + Sync + 'static {
    /// Sends a notification to one device. It is cancelled after 30 s, and may be repeated after that or a crash.
    fn send(&self, delivery: &Delivery) -> impl Future<Output = Result<(), SendError>> + Send;
}

/// A notification for one device.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Delivery {
    /// The player.
    pub account: Account,
    /// The name that the client has registered.
    pub device: String,
    /// The token that the client has registered. It is unchecked input, so never use it as an address.
    pub token: String,
    /// The notification's key. It should replace an earlier one with this key on the device.
    pub key: String,
    /// The content.
    pub notification: Notification,
    /// How much longer the service may hold it for a device that is switched off.
    pub life: Duration,
}

/// Why a service has not taken a notification. The texts are logged, so they must not quote the token.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum SendError {
    /// The token will never work again. The kit removes it.
    InvalidToken,
    /// This notification will never be accepted. The kit drops it, and keeps the token.
    Refused(String),
    /// A later attempt may succeed.
    Unavailable {
        /// The cause.
        why: String,
        /// The least delay that the service has asked for, or zero.
        retry_after: Duration,
    },
}

impl SendError {
    /// Returns [`Unavailable`](Self::Unavailable) without a delay of the service.
    pub fn unavailable(why: impl Into<String>) -> Self {
        Self::Unavailable { why: why.into(), retry_after: Duration::ZERO }
    }
}

pub(super) type MakeSender = Box<dyn Fn(&Setup) -> Result<Arc<dyn DynSender>> + Send + Sync>;

type Sending<'a> = Pin<Box<dyn Future<Output = Result<(), SendError>> + Send + 'a>>;

pub(super) trait DynSender: Send + Sync {
    fn send<'a>(&'a self, delivery: &'a Delivery) -> Sending<'a>;
}

impl<S: Sender> DynSender for S {
    fn send<'a>(&'a self, delivery: &'a Delivery) -> Sending<'a> {
        Box::pin(Sender::send(self, delivery))
    }
}
