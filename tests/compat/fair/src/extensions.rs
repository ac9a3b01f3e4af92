//! The game's data tables, and every method of each trait that the kit lets a game implement.

use linkstead::arena::Party;
use linkstead::authentication::Credential;
use linkstead::data::{Check, Choice, Data, Live, Row};
use linkstead::prelude::*;
use linkstead::routes::http::HeaderMap;
use linkstead::serde_json::{Value, json};
use linkstead_kit::accounts::{EmailCode, Verifier};
use linkstead_kit::economy::{AssetKind, Catalog, Product};
use linkstead_kit::hooks::TextKind;
use linkstead_kit::mail::{Draft, Mail, MailError};
use linkstead_kit::messages::{Attachment, Goods, Offer, Receipt};
use linkstead_kit::purchases::{Payment, Status, Store};
use linkstead_kit::{Action, Hooks};

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
pub struct Event {
    pub bonus: u64,
}

#[derive(Clone, Copy, Choice)]
pub enum Kind {
    Countable,
    Unique,
}

#[derive(Row)]
#[row(table = "wares", check = check_ware)]
pub struct Ware {
    #[row(key, client)]
    pub id: String,
    #[row(alias = "种类")]
    pub kind: Kind,
    pub price: u64,
}

fn check_ware(ware: &Ware, check: &mut Check<'_>) {
    check.require(ware.price > 0, "price", "a ware costs at least one coin");
}

pub struct Wares(pub Live<Data>);

impl Catalog for Wares {
    fn asset(&self, tx: &mut DbTx, name: &str) -> Result<Option<AssetKind>> {
        Ok(match self.0.current(tx)?.get::<Ware, _>(name).map(|ware| ware.kind) {
            Some(Kind::Unique) => Some(AssetKind::Unique),
            Some(Kind::Countable) => Some(AssetKind::Countable),
            None => (name == "coins").then_some(AssetKind::Countable),
        })
    }

    fn is_tradable(&self, _tx: &mut DbTx, _name: &str) -> Result<bool> {
        Ok(true)
    }

    fn offers(&self, tx: &mut DbTx, _player: &Account) -> Result<Vec<Offer>> {
        let offer = |ware: &Ware| {
            let offer = Offer::default().with_id(&ware.id).with_goods(Goods::new(&ware.id, 1));
            offer.with_price(Goods::new("coins", ware.price)).with_limit(1)
        };
        Ok(self.0.current(tx)?.rows::<Ware>().iter().map(offer).collect())
    }

    fn product(&self, _tx: &mut DbTx, _store: &str, _id: &str) -> Result<Option<Product>> {
        Ok(Some(Product::consumable([Goods::new("salt", 50)])))
    }
}

/// Accepts any secret as a user's ID.
pub struct Badge;

impl Verifier for Badge {
    async fn verify(&self, credential: &Credential) -> Result<String> {
        Ok(credential.secret.clone())
    }
}

/// Accepts any proof as a transaction's ID.
pub struct Till;

impl Store for Till {
    async fn verify(&self, receipt: &Receipt) -> Result<Payment> {
        Ok(Payment::new(Status::new(&receipt.proof), &receipt.product))
    }

    async fn acknowledge(&self, _receipt: &Receipt, _is_consumable: bool) -> Result<()> {
        Ok(())
    }

    async fn notification(&self, _headers: &HeaderMap, _body: &[u8]) -> Result<Option<Status>> {
        Ok(None)
    }
}

pub struct Rules(Mail);

impl Rules {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| Mail::open(setup)).map(Self)
    }
}

impl Hooks for Rules {
    fn action(&self, _tx: &mut DbTx, _account: &Account, _action: Action<'_>) -> Result<()> {
        Ok(())
    }

    fn filter(&self, _tx: &mut DbTx, _author: &Account, _kind: TextKind, text: String) -> Result<String> {
        Ok(text)
    }

    fn grant(&self, _tx: &mut DbTx, _account: &Account, _attachment: &Attachment) -> Result<()> {
        Err(MailError::UnknownAttachment.into())
    }

    /// Sends the code as a letter, where a test can read it.
    fn deliver_code(&self, tx: &mut DbTx, code: &EmailCode) -> Result<()> {
        let letter = Draft::new("Your code").body(&code.code);
        self.0.send(tx, std::slice::from_ref(&code.account), &letter).map(drop)
    }

    fn enqueue(&self, _tx: &mut DbTx, _queue: &str, members: &[Account]) -> Result<Party> {
        Ok(Party::new(members))
    }

    fn export(&self, _tx: &mut DbTx, _account: &Account) -> Result<Value> {
        Ok(json!({}))
    }

    fn erase(&self, _tx: &mut DbTx, _account: &Account) -> Result<bool> {
        Ok(true)
    }
}
