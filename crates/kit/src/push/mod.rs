//! Push notifications to the devices of offline players, through [`Fcm`] or another [`Sender`]. Connected players get
//! none.

mod delivery;
mod fcm;
mod part;
mod requests;
mod sender;
mod store;

use std::time::{Duration, SystemTime};

use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use self::delivery::{count, open_timer};
pub use self::fcm::Fcm;
pub use self::requests::PushRequests;
pub use self::sender::{Delivery, SendError, Sender};
use self::store::Pending;
use self::store::Store;
use crate::common::error::{KitError, ensure};
use crate::common::{account, text};
use crate::hooks::Action;
pub use crate::hooks::types::Notification;
use crate::messages::{PushDevice, PushDevices, PushRegistration};

const DEVICE_NAME_MAX: usize = 64;
const TOKEN_BYTES_MAX: usize = 4_096;
const KEY_BYTES_MAX: usize = 80;
/// With the next three, it keeps a message below the 4,096 bytes of FCM and APNs.
const TITLE_BYTES_MAX: usize = 256;
const BODY_BYTES_MAX: usize = 1_024;
/// Of the data, and of the link.
const DATA_BYTES_MAX: usize = 512;
/// Of the sound, and of the channel.
const NAME_BYTES_MAX: usize = 64;
/// The recipients of a letter that share a transaction.
const RECIPIENTS_PER_BATCH: usize = 32;

/// The errors of the module `Notifications`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum PushError {
    /// A push token has 1 to 4,096 visible ASCII characters.
    InvalidPushToken = 1_127_401,
    /// The key of a notification has 1 to 80 bytes, and lacks the prefix `kit.`.
    InvalidNotificationKey = 1_127_402,
}

impl Notification {
    /// Creates a notification that has only a title.
    pub fn new(title: impl Into<String>) -> Self {
        Self { title: title.into(), ..Self::default() }
    }

    /// Sets the text.
    #[must_use]
    pub fn body(self, body: impl Into<String>) -> Self {
        Self { body: body.into(), ..self }
    }

    /// Sets the data for the game's client.
    #[must_use]
    pub fn data(self, data: impl Into<String>) -> Self {
        Self { data: data.into(), ..self }
    }

    /// Sets the sound: `default`, or the name of a file in the app.
    #[must_use]
    pub fn sound(self, sound: impl Into<String>) -> Self {
        Self { sound: sound.into(), ..self }
    }

    /// Sets the URL that a click opens.
    #[must_use]
    pub fn link(self, link: impl Into<String>) -> Self {
        Self { link: link.into(), ..self }
    }

    /// Sets the Android notification channel.
    #[must_use]
    pub fn channel(self, channel: impl Into<String>) -> Self {
        Self { channel: channel.into(), ..self }
    }

    /// Sets the number on the app's icon.
    #[must_use]
    pub fn badge(self, count: u32) -> Self {
        Self { badge_count: Some(count), ..self }
    }

    /// Long texts are cut and not refused, because they may quote a player.
    pub(crate) fn within_limits(&self) -> Result<Self> {
        ensure(
            !self.title.is_empty(),
            Error::detailed(&KitError::TextTooShort, "a notification needs a title"),
        )?;
        ensure(self.data.len().max(self.link.len()) <= DATA_BYTES_MAX, KitError::DataTooLarge)?;
        ensure(self.sound.len().max(self.channel.len()) <= NAME_BYTES_MAX, KitError::DataTooLarge)?;

        let cut = |text: &str, bytes_max| text[..text.floor_char_boundary(bytes_max)].to_owned();
        Ok(Self {
            title: cut(&self.title, TITLE_BYTES_MAX),
            body: cut(&self.body, BODY_BYTES_MAX),
            ..self.clone()
        })
    }
}

/// A part that schedules notifications, which new data can make untrue.
pub(crate) trait Scheduler: Send + Sync {
    /// Returns a due notification as the current data has it, or `None` if it has become untrue.
    fn revise(
        &self,
        tx: &mut DbTx,
        player: &Account,
        key: &str,
        stored: Notification,
    ) -> Result<Option<Notification>>;
}

/// Registers devices, and sends notifications to them. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::push::{Notification, Push};
///
/// fn warn(push: &Push, tx: &mut DbTx, defender: &Account) -> Result<()> {
///     push.send(tx, defender, "raid", &Notification::new("Your village is under attack"))
/// }
/// ```
#[derive(Clone)]
pub struct Push {
    store: Store,
    timer: Timer<String>,
}

impl Push {
    /// Returns the handle. Fails without [`Kit::push`](crate::Kit::push).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let store = Store::open(setup)?;
            Ok(Self { timer: open_timer(setup, store.clone())?, store })
        })
    }

    /// Stores a device's token, and takes it away from any other player or device.
    pub fn register(&self, tx: &mut DbTx, player: &Account, registration: &PushRegistration) -> Result<()> {
        let device = text::prose(&registration.device, &(1..=DEVICE_NAME_MAX))?;
        let token = &registration.token;
        ensure((1..=TOKEN_BYTES_MAX).contains(&token.len()), PushError::InvalidPushToken)?;
        ensure(token.bytes().all(|byte| byte.is_ascii_graphic()), PushError::InvalidPushToken)?;
        self.store.profiles.require(tx, player)?;

        self.store.add_device(tx, player, &device, token)?;
        self.store.common.action(tx, player, Action::RegisterPush { device: &device })
    }

    /// Removes a device's token, if it has one.
    pub fn unregister(&self, tx: &mut DbTx, player: &Account, device: &str) -> Result<()> {
        let device = text::prose(device, &(1..=DEVICE_NAME_MAX))?;
        if !self.store.remove_devices(tx, player, &|it| it.name == device)? {
            return Ok(());
        }
        self.store.common.action(tx, player, Action::UnregisterPush { device: &device })
    }

    /// Lists a player's devices, without their tokens.
    pub fn devices(&self, tx: &mut DbTx, player: &Account) -> Result<PushDevices> {
        let record = self.store.get(tx, player)?;
        let devices = record.devices.iter();
        let devices =
            devices.map(|it| PushDevice { device: it.name.clone(), registered_ms: it.registered_ms });
        Ok(PushDevices { devices: devices.collect() })
    }

    /// Like [`schedule`](Self::schedule) for the present time. It stores nothing for a player without a device.
    pub fn send(
        &self,
        tx: &mut DbTx,
        player: &Account,
        key: &str,
        notification: &Notification,
    ) -> Result<()> {
        let notification = validate(key, notification)?;
        if let Some(cause) = self.store.skip_cause(tx, player)? {
            count(tx, cause);
            return self.cancel(tx, player, key);
        }

        let now = tx.now();
        self.enqueue(tx, player, key, now, notification)
    }

    /// Sends a notification at a time of the game clock, if the player is then offline and not banned. It replaces the
    /// player's unsent one with this key.
    ///
    /// # Errors
    ///
    /// Fails for an invalid key, an empty title or a field that is too long. An unknown player, a missing device and a full
    /// backlog are no errors.
    pub fn schedule(
        &self,
        tx: &mut DbTx,
        player: &Account,
        key: &str,
        at: SystemTime,
        notification: &Notification,
    ) -> Result<()> {
        self.enqueue(tx, player, key, at, validate(key, notification)?)
    }

    /// Schedules a notification that is within the limits.
    pub(crate) fn enqueue(
        &self,
        tx: &mut DbTx,
        player: &Account,
        key: &str,
        at: SystemTime,
        notification: Notification,
    ) -> Result<()> {
        // An erased player must not get a record again.
        if self.store.profiles.get(tx, player)?.is_none() {
            count(tx, "no_device");
            return Ok(());
        }

        self.cancel(tx, player, key)?;
        let id = self.timer.schedule_at(tx, at, player.to_string())?;
        let pending = &mut self.store.players.get_or_default(tx, player)?.pending;
        pending.push(Pending { key: key.to_owned(), notification, id, timer: id, ..Pending::default() });
        pending.sort_by_key(|it| it.id);

        let kept = pending.len().min(self.store.common.settings.push.pending_max);
        for dropped in pending.split_off(kept) {
            self.timer.cancel(tx, dropped.timer)?;
            count(tx, "overflow");
        }
        Ok(())
    }

    /// Removes the player's unsent notification with this key, if there is one.
    pub fn cancel(&self, tx: &mut DbTx, player: &Account, key: &str) -> Result<()> {
        let record = self.store.get(tx, player)?;
        let Some(pending) = record.pending.iter().find(|it| it.key == key) else { return Ok(()) };

        self.timer.cancel(tx, pending.timer)?;
        self.store.remove_pending(tx, player, pending.id)
    }
}

fn validate(key: &str, notification: &Notification) -> Result<Notification> {
    ensure((1..=KEY_BYTES_MAX).contains(&key.len()), PushError::InvalidNotificationKey)?;
    if key.starts_with("kit.") {
        return Err(Error::detailed(&PushError::InvalidNotificationKey, "the prefix `kit.` is reserved"));
    }
    notification.within_limits()
}

/// Notifies the recipients of letters in later transactions, so that a long list still fits into the sender's.
#[derive(Clone)]
pub(crate) struct MailNotifier(Timer<Batch>);

#[derive(Clone, PartialEq, prost::Message)]
struct Batch {
    #[prost(string, repeated, tag = "1")]
    recipients: Vec<String>,
    #[prost(message, required, tag = "2")]
    notification: Notification,
}

impl MailNotifier {
    pub fn open(setup: &Setup) -> Result<Self> {
        let push = Push::open(setup)?;
        let notify = move |tx: &mut Tx, fired: Fired<Batch>| {
            let Batch { recipients, notification } = fired.message;
            DbTx::each(tx, &recipients, |tx, id| push.send(tx, &account(id)?, "mail", &notification))
                .map(drop)
        };
        setup.timer("kit_push_mail", notify).map(Self)
    }

    pub fn notify(&self, tx: &mut DbTx, recipients: &[Account], letter: u64, subject: &str) -> Result<()> {
        let notification = Notification::new(subject.trim()).data(letter.to_string()).within_limits()?;
        for batch in recipients.chunks(RECIPIENTS_PER_BATCH) {
            let recipients = batch.iter().map(Account::to_string).collect();
            self.0.schedule(tx, Duration::ZERO, Batch { recipients, notification: notification.clone() })?;
        }
        Ok(())
    }
}
