//! The versions of the data tables that matches use.

use servers::paused;

use super::duel::*;
use super::world::World;
use crate::host::data_in_use;

/// A removal of the version either finds the head, or precedes the request to keep it.
#[test]
fn version_is_kept_after_the_head_and_used_while_unloaded() {
    paused(async {
        let world = World::new(|_| {});
        *world.network.data.lock() = Some("first".to_owned());
        let host = start::<1>(&world, "a");
        let (id, mut ann) = open(&world, &host, "r").await;
        assert_eq!(*world.network.used_when_kept.lock(), ["first"]);

        *world.network.data.lock() = Some("second".to_owned());
        assert_eq!(super::crashes::play(&world, &mut ann, 1, 5).await, Some(Ok(5)));
        host.disconnected(&ann.connection);
        unloaded(&world, &host, id, 1).await;
        assert_eq!(data_in_use(&*world.storage).await.unwrap(), [("first".to_owned(), id)].into());
    });
}
