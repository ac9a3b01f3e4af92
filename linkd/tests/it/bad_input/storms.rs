//! Connection churn.

use tokio::io::AsyncWriteExt;

use super::still_served;
use crate::world::{World, settings};

fn open_files() -> usize {
    std::fs::read_dir("/dev/fd").map_or(0, Iterator::count)
}

/// Thousands of connections abort at every stage and leak neither file descriptors nor admission slots.
///
/// Holds: BI-008, BI-011.
#[tokio::test]
async fn aborted_connections_leak_nothing() {
    let world = World::threaded(settings());
    let _provider = world.provider("game-1", true).await;
    let mut neighbour = world.login("neighbour").await;
    still_served(&mut neighbour, 1).await;
    let (files, inside) = (open_files(), world.limits.connections());
    for n in 0..2_000 {
        let mut stream = world.dial_raw(crate::world::STREAMS[n % 2]).await;
        match n % 5 {
            0 => {}
            1 => stream.write_all(b"GET / HT").await.unwrap(),
            2 => stream.write_all(&[7, 0, 0]).await.unwrap(),
            3 => drop(world.connect_by(crate::world::STREAMS[n % 2]).await),
            _ => drop(world.login_by(crate::world::STREAMS[n % 2], "guest").await),
        }
    }
    still_served(&mut neighbour, 2).await;
    world.until(|world| world.limits.connections() == inside).await;
    world.until(|_| open_files() <= files).await;
    let totals = world.stop().await;
    assert_eq!((totals.sessions, totals.accepted), (0, totals.closed));
}
