//! The records of an ID that a transaction declares as fresh.

use std::time::Duration;

use servers::paused;
use tables::{Error, Mode, Tx};

use crate::faulty::{grant, provider, say};
use crate::world::{Account, alone, backend, pair};

const ID: &str = "k3v9x0q7m2c8t5w1h6zb";

/// A short ID has no effect.
#[test]
fn fresh_records_need_one_rerun_and_no_load() {
    paused(async {
        let db = alone(&backend(), 1);
        let accounts = db.table::<String, Account>().unwrap();
        db.run(|tx| accounts.get(tx, &"other".to_owned())).await.unwrap();

        for (id, expected) in [(ID, (2, 0)), ("ann", (4, 2))] {
            let before = db.status().loads;
            let mut runs = 0;
            let create = |tx: &mut Tx| {
                runs += 1;
                tx.declare_fresh(id);
                assert_eq!(accounts.get(tx, &id.to_owned())?, None);
                accounts.prefetch(tx, &[format!("bank of {id}")])?;
                accounts.put(tx, &format!("bank of {id}"), Account { coins: 1 })
            };
            db.attempt(Default::default()).run(create).await.unwrap();
            assert_eq!((runs, db.status().loads - before), expected, "{id}");
        }
    });
}

/// The transaction gives up its wait. Another provider writes the record before the grant arrives.
#[test]
fn late_grant_of_a_fresh_record_loads_it() {
    paused(async {
        let backend = backend();
        let (db, global_cache, listener) = provider(&backend);
        let accounts = db.table::<String, Account>().unwrap();
        let key = ID.to_owned();
        let abandoned = db.run(|tx| -> Result<_, Error> {
            tx.declare_fresh(ID);
            accounts.get(tx, &key)
        });
        tokio::time::timeout(Duration::from_secs(1), abandoned).await.unwrap_err();
        let (request, _) = global_cache.asked(Mode::Modify).await;

        let (_, other) = pair(&backend);
        let theirs = other.table::<String, Account>().unwrap();
        other.run(|tx| theirs.put(tx, &key, Account { coins: 7 })).await.unwrap();

        say(&listener, grant(request, Mode::Modify, 1, true));
        assert_eq!(db.run(|tx| accounts.get(tx, &key)).await.unwrap().map(|it| it.coins), Some(7));
    });
}
