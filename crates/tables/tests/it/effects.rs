//! Effects run once, after the commit, and after it is durable if that is required.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use servers::paused;
use tables::{Backend, Error, Tx};
use tokio::sync::oneshot;

use crate::faulty::Faulty;
use crate::world::{Account, Purse, alone, backend};

type Log = Arc<Mutex<Vec<&'static str>>>;

fn note(tx: &mut Tx, log: &Log, text: &'static str) {
    let log = log.clone();
    tx.add_effect(move || log.lock().push(text));
}

/// The first attempt ends with a cache miss.
#[tokio::test]
async fn only_committed_effects_run() {
    let (db, log, mut attempts) = (alone(&backend(), 1), Log::default(), 0);
    let purses = db.table::<u64, Purse>().unwrap();
    let committed = db.run(|tx| {
        attempts += 1;
        note(tx, &log, "first");
        purses.get_or_default(tx, &1)?.coins += 1;
        let undone = tx.nested(|tx| {
            note(tx, &log, "undone");
            Err::<(), _>(())
        });
        assert!(undone.is_err());
        note(tx, &log, "second");
        Ok::<_, Error>(())
    });
    committed.await.unwrap();
    let failed = db.run(|tx| {
        note(tx, &log, "failed");
        Err::<(), _>(Error::Stopping)
    });
    assert!(failed.await.is_err() && attempts > 1);
    assert_eq!(*log.lock(), ["first", "second"]);
}

/// The caller gives up while the storage is failing, and the commit remains.
#[test]
fn effect_waits_for_durability_without_its_caller() {
    paused(async {
        let faulty = Faulty::new(backend());
        let (db, log) = (alone(&(faulty.clone() as Arc<dyn Backend>), 1), Log::default());
        let (accounts, ann) = (db.table::<String, Account>().unwrap(), "ann".to_owned());
        let pay = |tx: &mut Tx| {
            accounts.get_or_default(tx, &ann)?.coins += 1;
            note(tx, &log, "paid");
            Ok::<_, Error>(())
        };
        db.run(pay).await.unwrap();
        assert_eq!(*log.lock(), ["paid"], "the effect precedes the result");
        faulty.set_broken(true);
        assert!(tokio::time::timeout(Duration::from_millis(100), db.run(pay)).await.is_err());
        assert_eq!(log.lock().len(), 1);
        faulty.set_broken(false);
        db.run(pay).await.unwrap();
        assert_eq!(log.lock().len(), 3);
    });
}

/// Otherwise a crash would deliver the entry, and run the effect, a second time.
#[test]
fn outbox_effect_waits_for_durability() {
    paused(async {
        let faulty = Faulty::new(backend());
        let db = alone(&(faulty.clone() as Arc<dyn Backend>), 1);
        let (ran, mut effect) = oneshot::channel();
        let (ran, storage) = (Arc::new(Mutex::new(Some(ran))), faulty.clone());
        let handled = Arc::new(tokio::sync::Notify::new());
        let notify = handled.clone();
        let outbox = db.outbox("notes", move |tx, _, _: &Account| {
            storage.set_broken(true);
            let (ran, notify) = (ran.clone(), notify.clone());
            tx.on_commit(move || notify.notify_one());
            tx.add_effect(move || ran.lock().take().unwrap().send(()).unwrap());
            Ok::<_, Error>(())
        });
        let outbox = outbox.unwrap();
        let send = db.run(|tx| outbox.send(tx, Account::default()));
        let check = async {
            handled.notified().await;
            assert!(tokio::time::timeout(Duration::from_millis(100), &mut effect).await.is_err());
            faulty.set_broken(false);
            tokio::time::timeout(Duration::from_secs(20), effect).await.unwrap().unwrap();
        };
        tokio::join!(send, check).0.unwrap();
    });
}
