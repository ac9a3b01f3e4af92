//! A game with all parts of the kit, and helpers for its tests.

use std::fmt::Debug;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::authentication::Credential;
use linkstead::client::{self, Options};
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, Player};
use linkstead_kit::accounts::{AccountError, Accounts, EmailCode, Verifier};
use linkstead_kit::chat::{Chat, ChatRequests};
use linkstead_kit::economy::{AssetKind, Auditor, Catalog, FixedCatalog, Ledger};
use linkstead_kit::guilds::{GuildRequests, Guilds};
use linkstead_kit::hooks::TextKind;
use linkstead_kit::mail::{Mail, MailError};
use linkstead_kit::messages::*;
use linkstead_kit::privacy::Privacy;
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::{Action, Hooks, Kit};
use serde_json::{Value, json};
use tokio::sync::watch;

pub const DAY: Duration = Duration::from_secs(86_400);
/// An offer, and the purse that defines it.
pub const BUNDLE: &str = "bundle";

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "sync", history = true)]
pub struct Purse {
    #[prost(uint64, tag = "1")]
    pub coins: u64,
    /// The last email code, or any personal text.
    #[prost(string, tag = "2")]
    pub note: String,
    /// The game refuses this account's logins and delays its erasure.
    #[prost(bool, tag = "3")]
    pub is_frozen: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
pub enum GameError {
    /// The purse has too few coins.
    TooPoor = 1,
    /// The game does not allow this.
    Forbidden = 2,
}

#[derive(Clone)]
pub struct Game {
    pub db: Db,
    pub purses: Table<String, Purse>,
    pub accounts: Accounts,
    pub guilds: Guilds,
    pub chat: Chat,
    pub mail: Mail,
    pub privacy: Privacy,
    pub ledger: Ledger,
    pub auditor: Auditor,
}

impl Game {
    fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            db: setup.db()?,
            purses: setup.table()?,
            accounts: Accounts::open(setup)?,
            guilds: Guilds::open(setup)?,
            chat: Chat::open(setup)?,
            mail: Mail::open(setup)?,
            privacy: Privacy::open(setup)?,
            ledger: Ledger::open(setup)?,
            auditor: Auditor::open(setup)?,
        })
    }

    fn check_not_frozen(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        let is_frozen = self.purses.get(tx, &account.to_string())?.is_some_and(|purse| purse.is_frozen);
        if is_frozen { Err(GameError::Forbidden.into()) } else { Ok(()) }
    }
}

#[module(id = 1, choice = "hash_account", movable, errors(GameError))]
impl Game {
    #[handler]
    async fn buy_guild(&self, tx: &mut Tx, request: FoundGuild) -> Result<Guild> {
        let player = tx.account().clone();
        let purse = self.purses.get_or_default(tx, &player.to_string())?;
        purse.coins = purse.coins.checked_sub(100).ok_or(GameError::TooPoor)?;
        self.guilds.found(tx, &player, &request)
    }

    #[handler(once = "request_id")]
    async fn note(&self, tx: &mut Tx, request: SendLine) -> Result<SendLine> {
        let player = tx.account().to_string();
        self.purses.get_or_default(tx, &player)?.note.clone_from(&request.text);
        Ok(request)
    }
}

impl Hooks for Game {
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        match action {
            Action::LogIn { .. } | Action::LeaveGuild { .. } => self.check_not_frozen(tx, account),
            Action::JoinRoom { room: "staff" } => Err(GameError::Forbidden.into()),
            _ => Ok(()),
        }
    }

    fn filter(&self, _: &mut DbTx, _: &Account, _: TextKind, text: String) -> Result<String> {
        Ok(text.replace("darn", "****"))
    }

    fn grant(&self, tx: &mut DbTx, account: &Account, attachment: &Attachment) -> Result<()> {
        if attachment.kind != "coins" {
            return Err(MailError::UnknownAttachment.into());
        }
        self.purses.get_or_default(tx, &account.to_string())?.coins += attachment.amount;
        Ok(())
    }

    /// It also accepts a kind that `grant` refuses, as if a later version had dropped that.
    fn can_grant(&self, _: &mut DbTx, attachment: &Attachment) -> Result<bool> {
        Ok(["coins", "tokens"].contains(&attachment.kind.as_str()))
    }

    fn deliver_code(&self, tx: &mut DbTx, code: &EmailCode) -> Result<()> {
        self.purses.get_or_default(tx, &code.account.to_string())?.note.clone_from(&code.code);
        Ok(())
    }

    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!({ "note": self.purses.get(tx, &account.to_string())?.unwrap_or_default().note }))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.check_not_frozen(tx, account)?;
        self.purses.remove(tx, &account.to_string())?;
        Ok(true)
    }
}

/// Accepts the token `valid:USER`.
struct Badge;

impl Verifier for Badge {
    async fn verify(&self, credential: &Credential) -> Result<String> {
        Ok(credential.secret.strip_prefix("valid:").ok_or(AccountError::WrongCredential)?.to_owned())
    }
}

/// The fixed catalog, and the offer [`BUNDLE`] while its purse exists.
struct Changing(FixedCatalog, Table<String, Purse>);

impl Catalog for Changing {
    fn asset(&self, tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        self.0.asset(tx, name)
    }

    fn is_tradable(&self, _: &mut DbTx, _: &str) -> Result<bool> {
        Ok(true)
    }

    fn offers(&self, tx: &mut DbTx, player: &Account) -> Result<Vec<Offer>> {
        let mut offers = self.0.offers(tx, player)?;
        if let Some(purse) = self.1.get(tx, &BUNDLE.to_owned())? {
            let bundle = Offer::default().with_id(BUNDLE).with_goods(Goods::new("gems", purse.coins));
            offers.push(bundle.with_goods(Goods::new("wood", 1_000 - purse.coins)));
        }
        Ok(offers)
    }
}

pub fn kit() -> Kit {
    Kit::new()
        .economy(|setup| Ok(Changing(crate::economy::catalog(), setup.table()?)))
        .passwords()
        .verifier("badge", |_| Ok(Badge))
        .verifier("anchor", |_| Ok(Badge))
        .friends()
        .guilds()
        .parties()
        .chat()
        .mail()
        .hooks(Game::open)
}

pub fn provider() -> Builder {
    linkstead::provider("game").module(Game::open).with(kit())
}

/// A cluster of two providers.
pub struct World {
    pub cluster: Cluster,
    latest: watch::Receiver<Option<Game>>,
}

impl World {
    /// Starts a cluster whose gateway accepts any account name. Each setting is `KEY=VALUE` below `game.kit`.
    pub async fn open(settings: &[&str]) -> testing::Result<Self> {
        Self::start("open", settings).await
    }

    /// Starts a cluster whose players log in through the kit.
    pub async fn with_logins(settings: &[&str]) -> testing::Result<Self> {
        Self::start("module", settings).await
    }

    async fn start(auth: &str, settings: &[&str]) -> testing::Result<Self> {
        let (sender, latest) = watch::channel(None);
        let game = move || {
            let sender = sender.clone();
            provider().session_hooks(move |setup| {
                Game::open(setup).map(|game| drop(sender.send_replace(Some(game))))
            })
        };
        let mut builder = Cluster::builder(game).providers(2).set("linkd.auth", auth);
        if auth != "open" {
            // The tests with logins keep ordinary records covered.
            builder = builder.storage(crate::older_storage::create().await?);
        }
        for (key, value) in settings.iter().filter_map(|setting| setting.split_once('=')) {
            builder = builder.set(&format!("game.kit.{key}"), value);
        }
        Ok(Self { cluster: builder.set("linkd.auth_failures_burst", 1_000).start().await?, latest })
    }

    /// Returns the handles of the provider that has started last.
    pub fn game(&self) -> Game {
        self.latest.borrow().clone().expect("a provider has started")
    }

    pub async fn transact<T: Send>(
        &self,
        code: impl Fn(&Game, &mut DbTx) -> Result<T> + Send + Sync,
    ) -> Result<T> {
        let game = self.game();
        game.db.transact(|tx| code(&game, tx)).await
    }

    pub async fn players<const N: usize>(&self) -> testing::Result<[Player; N]> {
        let mut players = Vec::new();
        for number in 0..N {
            players.push(self.cluster.player(&format!("player-{number}")).await?);
        }
        players.try_into().map_err(|_| testing::Failure::new("the count differs"))
    }

    pub async fn log_in(&self, credential: Credential) -> Result<Player, client::Error> {
        self.cluster
            .player_with(Options::credential(&self.cluster.addrs(), credential).without_reconnect())
            .await
    }

    pub async fn purse(&self, player: &Player) -> testing::Result<Purse> {
        Ok(self.cluster.record::<Purse>(player.account()).await?.unwrap_or_default())
    }

    pub async fn erased(&self, count: usize) -> testing::Result {
        let list = || self.transact(|game, tx| game.privacy.erasures(tx, 0, 1_000));
        testing::eventually("the erasures have ended", async || Ok(list().await?.entries.len() == count))
            .await
    }
}

#[track_caller]
pub fn refused<T>(result: Result<T, client::Error>, code: impl ErrorCode + Debug + Copy) {
    let Err(error) = result else { panic!("expected {code:?}, but the request succeeded") };
    assert!(
        error.is(code) && error.to_string().contains(code.describe().name),
        "expected {code:?}, got {error}"
    );
}

pub fn empty<T: Default>() -> T {
    T::default()
}

pub fn id(player: &Player) -> PlayerId {
    PlayerId::default().with_account(player.account())
}

pub fn account(player: &Player) -> Account {
    Account::new(player.account()).expect("the gateway has accepted it")
}

pub fn named(name: &str) -> DisplayName {
    DisplayName::default().with_name(name)
}

pub fn refresh(player: &Player) -> Credential {
    Credential::new("refresh").with_secret(player.issued().unwrap_or_default().refresh_token)
}

pub async fn rename(player: &Player, name: &str) -> Result<Profile, client::Error> {
    player.request(ProfileRequests::RENAME, named(name)).await
}

pub async fn found(player: &Player, name: &str, access: GuildAccess) -> Result<GuildId, client::Error> {
    let request = FoundGuild::default().with_name(name).with_access(access);
    Ok(GuildId::default().with_id(player.request(GuildRequests::FOUND, request).await?.id))
}

pub async fn send(player: &Player, conversation: &Conversation, text: &str) -> Result<LineId, client::Error> {
    let request = SendLine::default().with_conversation(conversation.clone()).with_text(text);
    player.request_once(ChatRequests::SEND, request).await
}

pub async fn texts(player: &Player, conversation: &Conversation) -> Result<Vec<String>, client::Error> {
    let request = ReadHistory::default().with_conversation(conversation.clone()).with_count(500);
    Ok(player
        .request(ChatRequests::HISTORY, request)
        .await?
        .lines
        .into_iter()
        .map(|line| line.text)
        .collect())
}

/// Returns a directory with these data files, each a name and its text.
pub fn design(files: &[(&str, &str)]) -> testing::Result<tempfile::TempDir> {
    let directory = tempfile::tempdir()?;
    files.iter().try_for_each(|(name, text)| std::fs::write(directory.path().join(name), text))?;
    Ok(directory)
}

/// Returns the report of `data check` for these files, and the current version of the other tables.
pub async fn check_files(cluster: &Cluster, files: &[(&str, &str)]) -> testing::Result<Value> {
    for (file, text) in files {
        let piece =
            json!({ "upload": "a", "file": file, "offset": 0, "base64": BASE64_STANDARD.encode(text) });
        cluster.call_function("data.upload", piece)?.await?;
    }
    Ok(cluster.call_function("data.check", json!({ "upload": "a", "files": files.len() }))?.await?)
}

/// Bans an account for a time, or permanently.
pub async fn ban(cluster: &Cluster, account: &str, length: Option<Duration>) -> testing::Result {
    let arguments =
        json!({ "account": account, "reason": "cheats", "seconds": length.map(|it| it.as_secs()) });
    Ok(cluster.call_function("player.ban", arguments)?.await.map(drop)?)
}

pub async fn unban(cluster: &Cluster, account: &str) -> testing::Result {
    Ok(cluster.call_function("player.unban", json!({ "account": account }))?.await.map(drop)?)
}
