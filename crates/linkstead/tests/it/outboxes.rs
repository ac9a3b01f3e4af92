//! Transactional outboxes in handlers.

use linkstead::players::{Links, OnlineHandle};
use linkstead::testing::simulated;
use linkstead::transactions::{Db, DbTx, EntryId, Outbox, Table};
use linkstead::{Cx, Error, Result, Tx, module};
use tokio::sync::mpsc;

use crate::linkd::pair;
use crate::transactions::{Paid, Purse};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Letter {
    #[prost(string, tag = "1")]
    pub text: String,
}

pub struct Post {
    letters: Outbox<Letter>,
}

#[module(id = 9)]
impl Post {
    #[handler]
    async fn write(&self, tx: &mut Tx, request: Letter) -> Result<()> {
        self.letters.send(tx, request.clone())?;
        if request.text == "no" { Err(Error::code(3, "not today")) } else { Ok(()) }
    }
}

/// Entries are delivered in order, each with its own id.
/// Holds: M-23.
#[simulated]
async fn outbox_delivers_only_committed_entries() {
    let (delivered, mut letters) = mpsc::unbounded_channel::<(EntryId, String)>();
    let builder = linkstead::provider("post").module(move |setup| {
        let letters = setup.outbox_to("letters", move |id, letter: Letter| {
            let sent = delivered.send((id, letter.text));
            async move { sent.map_err(|_| "the receiver is gone") }
        })?;
        let twice = setup.outbox("letters", |_, _, _: &Letter| Ok::<_, tables::Error>(()));
        assert!(twice.is_err());
        Ok(Post { letters })
    });
    let (_running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    let mut results = Vec::new();
    for (number, text) in [(1, "one"), (2, "no"), (3, "three")] {
        linkd.request(1, Post::WRITE, number, &Letter { text: text.to_owned() });
        results.push(linkd.sent().await.result(number));
    }
    assert_eq!(results, [0, (9 << 32) | 3, 0]);
    let (one, three) = (letters.recv().await.unwrap(), letters.recv().await.unwrap());
    assert_eq!((one.1.as_str(), three.1.as_str()), ("one", "three"));
    assert_ne!(one.0, three.0);
}

#[derive(Clone)]
pub struct Wallets {
    purses: Table<String, Purse>,
    online: OnlineHandle,
    links: Links,
}

impl Wallets {
    fn pay(&self, tx: &mut DbTx, to: &str) -> Result<()> {
        let purse = self.purses.get_or_default(tx, &to.to_owned())?;
        purse.coins += 1;
        let paid = Paid { coins: purse.coins };
        if let Some(link) =
            linkstead::identifiers::Account::new(to).ok().and_then(|to| self.online.account(&to))
        {
            self.links.push_at_commit(tx, &link, &paid);
        }
        Ok(())
    }
}

pub struct Payroll {
    wallets: Wallets,
    later: Outbox<Letter>,
    db: Db,
}

#[module(id = 10)]
impl Payroll {
    #[handler]
    async fn in_handler(&self, tx: &mut Tx, to: Letter) -> Result<()> {
        self.wallets.pay(tx, &to.text)
    }

    #[handler]
    async fn in_run(&self, _: &Cx, to: Letter) -> Result<()> {
        self.db.run(|tx| self.wallets.pay(tx, &to.text)).await
    }

    #[handler]
    async fn in_outbox(&self, tx: &mut Tx, to: Letter) -> Result<()> {
        self.later.send(tx, to)?;
        Ok(())
    }
}

#[simulated]
async fn one_function_pushes_from_every_transaction() {
    let builder = linkstead::provider("payroll").module(|setup| {
        let wallets = Wallets { purses: setup.table()?, online: setup.online(), links: setup.links() };
        let paying = wallets.clone();
        let later = setup.outbox("wages", move |tx, _, to: &Letter| paying.pay(tx, &to.text))?;
        Ok(Payroll { wallets, later, db: setup.db()? })
    });
    let (_running, _gateway, mut linkd) = pair(builder, crate::config()).await;
    linkd.open(1, "alice", None);
    let alice = Letter { text: "alice".to_owned() };
    for (number, rpc) in [(1, Payroll::IN_RUN), (2, Payroll::IN_HANDLER)] {
        linkd.request(1, rpc, number, &alice);
        assert_eq!(linkd.sent().await.message::<Paid>().coins, number);
        assert_eq!(linkd.sent().await.result(number), 0);
    }
    // The delivery races with the reply.
    linkd.request(1, Payroll::IN_OUTBOX, 3, &alice);
    let both = [linkd.sent().await, linkd.sent().await];
    let push = both.iter().find(|sent| sent.type_id != Payroll::IN_OUTBOX.type_id).unwrap();
    assert_eq!(push.message::<Paid>().coins, 3);
}
