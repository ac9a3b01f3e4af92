//! An unfinished import leaves a database that providers reject.

use ::servers::{Kind, Server};
use tables::backend::{BackendError, Database, DatabaseSettings};
use tables::{Backend, Error};

use crate::backends::game::Game;

#[tokio::test]
async fn unfinished_import_is_rejected() {
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let url = server.create("game").unwrap();
        let database = Database::open(&DatabaseSettings::new(&url)).await.unwrap();
        let mut import = database.import().await.unwrap();
        let foreign = import.put(b"x", b"").await.unwrap_err();
        assert!(matches!(foreign, BackendError::Damaged { .. }), "{foreign}");
        drop(import);
        let again = database.import().await.unwrap_err();
        assert!(again.to_string().contains("an unfinished import"), "{again}");
        let game = Game::open(&url, 1).await;
        let refused = game.earn(1, 1).await.unwrap_err();
        assert!(
            matches!(&refused, Error::Schema(why) if why.contains("an import is unfinished")),
            "{refused}"
        );
        assert_eq!(database.tables().await.unwrap(), []);
        // A completed empty import is usable.
        let url = server.create("other").unwrap();
        let database = Database::open(&DatabaseSettings::new(&url)).await.unwrap();
        database.import().await.unwrap().end().await.unwrap();
        assert_eq!(database.schema().await.unwrap().0, 2);
        Game::open(&url, 1).await.earn(1, 1).await.unwrap();
    }
}
