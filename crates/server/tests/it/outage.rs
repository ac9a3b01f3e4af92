//! The background work of the framework and of every part locks no record at a provider without its storage.

use std::time::Duration;

use linkstead::testing::{Result, StorageFault, simulated};

use crate::{Folder, submit};

async fn pass(seconds: u64) {
    // Sleep: virtual time.
    tokio::time::sleep(Duration::from_secs(seconds)).await;
}

/// In the general outage, each periodic writer commits to its cached records. No player sends a request.
#[simulated]
async fn background_work_locks_no_record() -> Result {
    let folder = Folder::new();
    let cluster = folder.cluster().providers(2).start().await?;
    let mut players = Vec::new();
    for _ in 0..6 {
        let player = cluster.guest().await?;
        submit(&player, "best", 1).await?;
        players.push(player);
    }
    pass(130).await;

    cluster.pause_database();
    pass(130).await;
    cluster.simulation()?.set_storage_fault("game-1", Some(StorageFault::Stalled))?;
    cluster.resume_database();
    pass(15).await;

    let db = cluster.db()?;
    let locked = db.locks().into_iter().filter(|(_, is_locked)| *is_locked);
    let names: Vec<_> = locked.map(|((table, key), _)| db.describe_record(table, &key)).collect();
    assert_eq!(names, [""; 0]);
    Ok(())
}
