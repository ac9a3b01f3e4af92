//! Push notifications, through a sender that records them.

mod fcm;
mod presence;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::{self, Context, Match, MatchRequest, Rejection, Seat, View};
use linkstead::prelude::*;
use linkstead::testing::{Cluster, Player, Result, eventually, simulated};
use linkstead_kit::accounts::AccountRequests;
use linkstead_kit::mail::{Draft, Mail};
use linkstead_kit::messages::{DeviceId, PushDeviceName, PushRegistration};
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::push::{Delivery, Notification, Push, PushError, PushRequests, SendError, Sender};
use linkstead_kit::{Action, Hooks, Kit, KitError};
use parking_lot::Mutex;

use crate::world::{DAY, ban, empty, refused};

const MINUTE: Duration = Duration::from_secs(60);

#[derive(Clone, Default)]
struct Recorder {
    /// The token and the title of each attempt.
    attempts: Arc<Mutex<Vec<String>>>,
    failures: Arc<Mutex<BTreeMap<&'static str, SendError>>>,
}

impl Sender for Recorder {
    async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
        self.attempts.lock().push(format!("{}: {}", delivery.token, delivery.notification.title));
        self.failures.lock().get(delivery.token.as_str()).cloned().map_or(Ok(()), Err)
    }
}

impl Recorder {
    /// Returns the attempts since the last call, or an empty text.
    async fn take(&self) -> String {
        // Sleep: on the simulated clock, so that a wrong attempt would have been made too.
        tokio::time::sleep(Duration::from_secs(5)).await;
        let mut attempts = std::mem::take(&mut *self.attempts.lock());
        attempts.sort();
        attempts.join(", ")
    }
}

#[derive(Clone)]
struct Game {
    db: Db,
    push: Push,
    mail: Mail,
    presence: Presence,
}

impl Hooks for Game {
    fn action(&self, _: &mut DbTx, _: &Account, action: Action<'_>) -> linkstead::Result<()> {
        match action {
            Action::RegisterPush { device: "toaster" } => Err(KitError::NotPermitted.into()),
            _ => Ok(()),
        }
    }

    fn notification(
        &self,
        _: &mut DbTx,
        _: &Account,
        key: &str,
        it: Notification,
    ) -> linkstead::Result<Option<Notification>> {
        match key {
            "muted" => Ok(None),
            "refused" => Err(KitError::NotPermitted.into()),
            "greeting" => Ok(Some(Notification::new("Hallo"))),
            _ => Ok(Some(it)),
        }
    }
}

/// A match that only gives its first player the turn.
struct Duel;

impl Match for Duel {
    const MODULE: i32 = 30;
    const NAME: &'static str = "Duel";
    const BUILD: &'static str = "1";
    const EVENT_DRIVEN: bool = true;

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(cx: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        cx.start_turn([0]);
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

fn turn_hooks(push: Push) -> arena::Hooks<Duel> {
    arena::Hooks::new().on_turn(move |tx, turn| {
        let notification = Notification::new("Your turn").data(turn.match_id.to_string());
        push.send(tx, &id(&turn.account), &format!("turn/{}", turn.match_id), &notification)
    })
}

struct World {
    cluster: Cluster,
    game: Arc<Mutex<Option<Game>>>,
}

impl World {
    async fn start<S: Sender>(
        sender: impl Fn() -> linkstead::Result<S> + Clone + Send + Sync + 'static,
        providers: usize,
        settings: &[(&str, &str)],
    ) -> Result<Self> {
        let game = Arc::new(Mutex::new(None));
        let latest = game.clone();
        let provider = move || {
            let sender = sender.clone();
            let latest = latest.clone();
            let kit = Kit::new().passwords().mail().push(move |_| sender()).hooks(move |setup| {
                let game = Game {
                    db: setup.db()?,
                    push: Push::open(setup)?,
                    mail: Mail::open(setup)?,
                    presence: setup.presence(),
                };
                *latest.lock() = Some(game.clone());
                Ok(game)
            });
            linkstead::provider("game").matches(|setup| Push::open(setup).map(turn_hooks)).with(kit)
        };

        let builder = Cluster::builder(provider).set("linkd.auth", "open");
        let builder = settings.iter().fold(builder, |builder, (key, value)| builder.set(key, value));
        Ok(Self { cluster: builder.providers(providers).start().await?, game })
    }

    async fn recorded(settings: &[(&str, &str)]) -> Result<(Self, Recorder)> {
        let recorder = Recorder::default();
        let sender = recorder.clone();
        Ok((Self::start(move || Ok(sender.clone()), 1, settings).await?, recorder))
    }

    async fn transact<T: Send>(
        &self,
        code: impl Fn(&Game, &mut DbTx) -> linkstead::Result<T> + Send + Sync,
    ) -> linkstead::Result<T> {
        let game = self.game.lock().clone().unwrap();
        game.db.transact(|tx| code(&game, tx)).await
    }

    /// Creates an offline player whose devices are named after their tokens.
    async fn offline(&self, account: &str, tokens: &[&str]) -> Result {
        let player = self.cluster.player(account).await?;
        for token in tokens {
            register(&player, token, token).await?;
        }
        self.cluster.drop_player(player).await?;

        let account = id(account);
        let is_online = || self.transact(|game, tx| game.presence.is_online(tx, &account));
        eventually("the player is offline", async || Ok(!is_online().await?)).await
    }

    async fn send(&self, account: &str, key: &str) -> linkstead::Result<()> {
        self.transact(|game, tx| game.push.send(tx, &id(account), key, &Notification::new(key))).await
    }

    async fn schedule(&self, account: &str, key: &str, minutes: u32) -> linkstead::Result<()> {
        let at = self.cluster.now() + minutes * MINUTE;
        self.transact(|game, tx| game.push.schedule(tx, &id(account), key, at, &Notification::new(key))).await
    }

    async fn devices(&self, account: &str) -> Result<Vec<String>> {
        let listed = self.transact(|game, tx| game.push.devices(tx, &id(account))).await?;
        Ok(listed.devices.into_iter().map(|it| it.device).collect())
    }
}

fn id(account: &str) -> Account {
    Account::new(account).unwrap()
}

async fn register(player: &Player, device: &str, token: &str) -> Result<(), linkstead::client::Error> {
    player
        .request(PushRequests::REGISTER, PushRegistration::default().with_device(device).with_token(token))
        .await
}

#[simulated]
async fn mail_reaches_only_the_devices_of_offline_players() -> Result {
    let (world, recorder) = World::recorded(&[]).await?;
    world.offline("ann", &["phone", "tablet"]).await?;
    world.offline("eve", &[]).await?;
    let bob = world.cluster.player("bob").await?;
    register(&bob, "laptop", "laptop").await?;

    let recipients = ["ann", "bob", "eve"].map(id);
    world.transact(|game, tx| game.mail.send(tx, &recipients, &Draft::new("A gift"))).await?;
    assert_eq!(recorder.take().await, "phone: A gift, tablet: A gift");

    world.cluster.advance(10 * MINUTE).await?;
    assert_eq!(recorder.take().await, "");
    Ok(())
}

#[simulated]
async fn notifications_of_mail_can_be_switched_off() -> Result {
    let (world, recorder) = World::recorded(&[("game.kit.push.mail", "false")]).await?;
    world.offline("ann", &["phone"]).await?;
    world.transact(|game, tx| game.mail.send(tx, &[id("ann")], &Draft::new("A gift"))).await?;
    assert_eq!(recorder.take().await, "");
    Ok(())
}

#[simulated]
async fn turn_notifies_its_player() -> Result {
    let (world, recorder) = World::recorded(&[]).await?;
    world.offline("ann", &["phone"]).await?;
    world.offline("bob", &["tablet"]).await?;

    let duels = world.cluster.arena::<Duel>()?;
    let request = MatchRequest::new("first", &()).player("ann").player("bob");
    world.transact(|_, tx| Ok(duels.allocate(tx, &request)?)).await?;
    assert_eq!(recorder.take().await, "phone: Your turn");
    Ok(())
}

#[simulated]
async fn schedule_is_replaced_cancelled_bounded_and_durable() -> Result {
    let (mut world, recorder) = World::recorded(&[("game.kit.push.pending_max", "3")]).await?;
    world.offline("ann", &[]).await?;
    for (key, minutes) in [("last", 40), ("energy", 10), ("energy", 30), ("crops", 10), ("raid", 10)] {
        world.schedule("ann", key, minutes).await?;
    }
    world.transact(|game, tx| game.push.cancel(tx, &id("ann"), "raid")).await?;
    world.offline("ann", &["phone"]).await?;

    world.cluster.kill_provider(0).await?;
    world.cluster.restart_provider(0).await?;
    for expected in ["phone: crops", "phone: energy", ""] {
        world.cluster.advance(20 * MINUTE).await?;
        assert_eq!(recorder.take().await, expected);
    }
    Ok(())
}

#[simulated]
async fn login_or_ban_before_the_time_drops_a_notification() -> Result {
    let (world, recorder) = World::recorded(&[]).await?;
    for account in ["ann", "bob", "eve"] {
        world.offline(account, &[account]).await?;
        world.schedule(account, "energy", 10).await?;
    }
    let _bob = world.cluster.player("bob").await?;
    ban(&world.cluster, "eve", None).await?;

    world.cluster.advance(10 * MINUTE).await?;
    assert_eq!(recorder.take().await, "ann: energy");

    let phone = PushRegistration::default().with_device("phone").with_token("new");
    let registered = world.transact(|game, tx| game.push.register(tx, &id("eve"), &phone)).await;
    assert!(registered.unwrap_err().is(KitError::PlayerBanned));
    Ok(())
}

#[simulated]
async fn only_unavailable_devices_are_retried_until_the_expiry() -> Result {
    let (world, recorder) = World::recorded(&[]).await?;
    world.offline("ann", &["busy", "dead", "good", "picky"]).await?;
    recorder.failures.lock().extend([
        ("busy", SendError::Unavailable { why: "quota".to_owned(), retry_after: 10 * MINUTE }),
        ("dead", SendError::InvalidToken),
        ("picky", SendError::Refused("too long".to_owned())),
    ]);

    world.send("ann", "raid").await?;
    assert_eq!(recorder.take().await, "busy: raid, dead: raid, good: raid, picky: raid");
    assert_eq!(world.devices("ann").await?, ["busy", "good", "picky"]);

    for (delay, expected) in [(5 * MINUTE, ""), (6 * MINUTE, "busy: raid"), (DAY, "")] {
        world.cluster.advance(delay).await?;
        assert_eq!(recorder.take().await, expected);
    }
    assert!(!world.cluster.storage_contains("raid")?);
    Ok(())
}

#[simulated]
async fn token_has_one_device_and_one_player() -> Result {
    let (world, recorder) = World::recorded(&[("game.kit.push.devices_max", "3")]).await?;
    world.offline("ann", &["oldest", "shared", "phone", "sold"]).await?;
    world.offline("bob", &["shared"]).await?;

    let ann = world.cluster.player("ann").await?;
    register(&ann, "phone", "renewed").await?;
    ann.request(PushRequests::UNREGISTER, PushDeviceName::default().with_device("sold")).await?;
    assert_eq!(ann.request(PushRequests::DEVICES, empty()).await?.devices.len(), 1);
    world.cluster.drop_player(ann).await?;
    world.offline("ann", &[]).await?;

    world.send("ann", "for Ann").await?;
    world.send("bob", "for Bob").await?;
    assert_eq!(recorder.take().await, "renewed: for Ann, shared: for Bob");
    Ok(())
}

#[simulated]
async fn revoked_login_removes_the_tokens() -> Result {
    let (world, _) = World::recorded(&[("linkd.auth", "module")]).await?;
    let login =
        linkstead::authentication::Credential::new("register").with_name("ann").with_secret("a password");
    let ann = world
        .cluster
        .player_with(
            linkstead::client::Options::credential(&world.cluster.addrs(), login).without_reconnect(),
        )
        .await?;
    register(&ann, "stolen", "stolen").await?;

    ann.request(AccountRequests::REVOKE_DEVICE, DeviceId::default().with_id(1)).await?;
    assert!(world.devices(ann.account()).await?.is_empty());
    Ok(())
}

#[simulated]
async fn hook_replaces_or_drops_and_long_text_is_cut() -> Result {
    let (world, recorder) = World::recorded(&[]).await?;
    world.offline("ann", &["phone"]).await?;
    for key in ["muted", "refused", "greeting"] {
        world.send("ann", key).await?;
    }
    assert_eq!(recorder.take().await, "phone: Hallo");

    let long = Notification::new("龍".repeat(100));
    world.transact(|game, tx| game.push.send(tx, &id("ann"), "long", &long)).await?;
    assert_eq!(recorder.take().await, format!("phone: {}", "龍".repeat(85)));
    Ok(())
}

#[simulated]
async fn bad_input_is_refused() -> Result {
    let (world, _) = World::recorded(&[("game.kit.rates.attempts_per_minute", "5")]).await?;
    let ann = world.cluster.player("ann").await?;
    for token in ["", "two words", &"x".repeat(4_097)] {
        refused(register(&ann, "phone", token).await, PushError::InvalidPushToken);
    }
    refused(register(&ann, "", "token").await, KitError::TextTooShort);
    refused(register(&ann, "toaster", "token").await, KitError::NotPermitted);
    refused(register(&ann, "phone", "token").await, KitError::RateLimited);
    assert!(world.devices("ann").await?.is_empty());

    for key in [&"k".repeat(81), "kit.energy.mana"] {
        assert!(world.send("ann", key).await.unwrap_err().is(PushError::InvalidNotificationKey));
    }
    let hi = || Notification::new("Hi");
    for (notification, code) in [
        (Notification::new(""), KitError::TextTooShort),
        (hi().data("x".repeat(513)), KitError::DataTooLarge),
        (hi().link("x".repeat(513)), KitError::DataTooLarge),
        (hi().sound("x".repeat(65)), KitError::DataTooLarge),
        (hi().channel("x".repeat(65)), KitError::DataTooLarge),
    ] {
        let sent = world.transact(|game, tx| game.push.send(tx, &id("ann"), "key", &notification)).await;
        assert!(sent.unwrap_err().is(code));
    }
    Ok(())
}

#[simulated]
async fn erasure_removes_the_tokens_and_texts() -> Result {
    let (world, _) = World::recorded(&[]).await?;
    let ann = world.cluster.player("ann").await?;
    register(&ann, "secret phone", "secret-token").await?;
    world.schedule("ann", "secret plan", 100_000).await?;

    let exported = &crate::privacy::export(&ann).await?["push"];
    assert_eq!(exported["devices"][0]["device"], "secret phone");
    assert!(!exported.to_string().contains("secret-token"));
    assert_eq!(exported["pending"][0]["notification"]["title"], "secret plan");

    ann.request(PrivacyRequests::REQUEST_ERASURE, empty()).await?;
    world.cluster.advance(15 * DAY).await?;
    eventually("the token is erased", async || Ok(!world.cluster.storage_contains("secret-token")?)).await?;
    world.schedule("ann", "secret plan", 10).await?;
    assert!(!world.cluster.storage_contains("secret p")?);
    Ok(())
}
