//! The changes of a database's owner, in virtual time. The tests of the processes cover the servers.

use servers::paused;

use super::*;
use crate::{Local, StoreId};

fn database() -> Local {
    Local::memory(StoreId(1)).unwrap()
}

/// All have the same name and address, as two copies of one deployment do.
fn cluster(identity: u64, is_lasting: bool) -> Cluster {
    Cluster {
        name: "linkstead".to_owned(),
        identity,
        is_lasting,
        addresses: vec!["manager:7720".to_owned()],
        games: ["cards".to_owned()].into(),
    }
}

fn standalone(game: &str) -> Standalone {
    Standalone { game: game.to_owned(), cluster: "linkstead".to_owned() }
}

/// Does the work of a running provider, until it loses the database.
async fn run(database: &Local, ownership: &mut Ownership, cluster: Option<&Cluster>) -> OwnerError {
    loop {
        // Sleep: virtual time, between two renewals.
        sleep(KEEP_INTERVAL).await;
        if let Err(error) = ownership.keep(database, cluster).await {
            return error;
        }
    }
}

/// Returns the result of `work` beside a provider that must keep running.
async fn beside<T>(provider: impl Future<Output = OwnerError>, work: impl Future<Output = T>) -> T {
    tokio::select! {
        biased;
        error = provider => panic!("{error}"),
        result = work => result,
    }
}

#[test]
fn running_owner_keeps_its_database() {
    paused(async {
        let database = database();
        let own = cluster(1, false);
        let mut ownership = Ownership::take(&database, &own).await.unwrap();

        for known in [Some(&own), None] {
            let intruders = async {
                let taken = Ownership::take(&database, &cluster(2, false)).await;
                assert!(matches!(taken, Err(OwnerError::Running(_))), "{taken:?}");
                assert!(matches!(adopt(&database, Adopter::Dev).await, Err(OwnerError::Running(_))));
                assert!(matches!(
                    take_for_serve(&database, &standalone("cards")).await,
                    Err(OwnerError::Owned(_))
                ));
                assert_eq!(take_for_dev(&database).await, Err(OwnerError::Production));
            };
            beside(run(&database, &mut ownership, known), intruders).await;
        }
    });
}

#[test]
fn ownership_follows_a_restarted_service_manager() {
    paused(async {
        let database = database();
        let mut ownership = Ownership::take(&database, &cluster(1, true)).await.unwrap();

        let restarted = cluster(2, true);
        beside(run(&database, &mut ownership, Some(&restarted)), Ownership::take(&database, &restarted))
            .await
            .unwrap();
    });
}

#[test]
fn stopped_owner_with_a_lasting_identity_yields_only_to_adoption() {
    paused(async {
        let database = database();
        let own = cluster(1, true);
        let other = cluster(2, true);
        let mut ownership = Ownership::take(&database, &own).await.unwrap();
        assert!(matches!(Ownership::take(&database, &other).await, Err(OwnerError::Owned(_))));

        let began = Instant::now();
        Ownership::take(&database, &own).await.unwrap();
        assert!(began.elapsed() < ANSWER_TIMEOUT);

        adopt(&database, Adopter::Production).await.unwrap();
        assert_eq!(check_for_dev(&database).await, Err(OwnerError::Production));
        Ownership::take(&database, &other).await.unwrap();
        assert!(matches!(ownership.keep(&database, Some(&own)).await, Err(OwnerError::Owned(_))));
    });
}

#[test]
fn cluster_without_a_store_returns_by_its_settings() {
    paused(async {
        let database = database();
        Ownership::take(&database, &cluster(1, false)).await.unwrap();

        let renamed = Cluster { name: "staging".to_owned(), ..cluster(2, false) };
        let moved = Cluster { addresses: vec!["other:7720".to_owned()], ..cluster(2, false) };
        for other in [renamed, moved] {
            assert!(matches!(Ownership::take(&database, &other).await, Err(OwnerError::Owned(_))));
        }

        let restarted = cluster(2, false);
        let (first, second) =
            tokio::join!(Ownership::take(&database, &restarted), Ownership::take(&database, &restarted));
        assert_eq!(first.unwrap().token, second.unwrap().token);
    });
}

/// The leader of its service managers is first of release 1859de7, then of this one, and then of that one again.
#[test]
fn cluster_keeps_its_database_during_an_upgrade() {
    paused(async {
        let database = database();
        let mut ownership = Ownership::take(&database, &cluster(0, false)).await.unwrap();
        for known in [cluster(5, true), cluster(0, false)] {
            Ownership::take(&database, &known).await.unwrap();
            ownership.keep(&database, Some(&known)).await.unwrap();
        }
        assert!(matches!(Ownership::take(&database, &cluster(6, true)).await, Err(OwnerError::Owned(_))));
    });
}

#[test]
fn database_grows_from_dev_to_serve_to_a_cluster() {
    paused(async {
        let database = database();
        take_for_dev(&database).await.unwrap();
        take_for_serve(&database, &standalone("cards")).await.unwrap();
        assert_eq!(take_for_dev(&database).await, Err(OwnerError::Production));
        assert!(matches!(Ownership::take(&database, &cluster(1, true)).await, Err(OwnerError::Owned(_))));

        adopt(&database, Adopter::Production).await.unwrap();
        Ownership::take(&database, &cluster(1, true)).await.unwrap();
    });
}

#[test]
fn production_begins_after_dev_can_have_noticed() {
    paused(async {
        for successor in ["cluster", "serve", "adoption"] {
            let database = database();
            take_for_dev(&database).await.unwrap();

            let take = async || match successor {
                "cluster" => Ownership::take(&database, &cluster(1, true)).await.map(drop),
                "serve" => take_for_serve(&database, &standalone("cards")).await,
                _ => adopt(&database, Adopter::Production).await,
            };
            let began = Instant::now();
            let timed = async || take().await.map(|()| began.elapsed());
            let notice = async {
                lost_to_production(&database).await;
                began.elapsed()
            };

            // The second process must not overtake the first one.
            let (first, second, noticed) = tokio::join!(timed(), timed(), notice);
            assert!(first.unwrap().min(second.unwrap()) > noticed, "{successor}");
        }
    });
}

#[test]
fn serve_refuses_the_database_of_another_game() {
    paused(async {
        let database = database();
        take_for_serve(&database, &standalone("cards")).await.unwrap();

        assert!(matches!(take_for_serve(&database, &standalone("chess")).await, Err(OwnerError::Owned(_))));
        take_for_serve(&database, &standalone("cards")).await.unwrap();
    });
}

/// A running cluster may gain a program of another name, and any of its programs may be the first after a restart.
#[test]
fn cluster_without_a_store_returns_only_with_its_games() {
    paused(async {
        let database = database();
        let provider =
            |game: &str, identity| Cluster { games: [game.to_owned()].into(), ..cluster(identity, false) };
        Ownership::take(&database, &provider("cards", 1)).await.unwrap();
        let chat = provider("chat", 1);
        Ownership::take(&database, &chat).await.unwrap().keep(&database, Some(&chat)).await.unwrap();

        assert!(matches!(Ownership::take(&database, &provider("chess", 2)).await, Err(OwnerError::Owned(_))));
        Ownership::take(&database, &provider("chat", 3)).await.unwrap();
        Ownership::take(&database, &provider("cards", 4)).await.unwrap();
    });
}
