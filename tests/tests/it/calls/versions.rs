//! Two versions of one module on two providers, as in a rolling upgrade. `tests/tests/it/nets/versions.rs` runs
//! them as two programs.

use std::sync::Arc;

use linkstead::identifiers::ServerId;
use linkstead::testing::simulated;
use linkstead::{Result, code, provider};
use parking_lot::Mutex;
use tests::desk::{newer, older};

use crate::calls::world::{WAIT_MAX, World, mesh_config};

/// Retries until the callee has been discovered.
async fn asked<A>(mut ask: impl AsyncFnMut() -> Result<A>) -> Result<A> {
    let begun = tokio::time::Instant::now();
    loop {
        match ask().await {
            Err(error) if is_away(&error.to_string()) => {
                assert!(begun.elapsed() < WAIT_MAX, "{error}");
                // Sleep: polls for the service manager's update.
                tokio::time::sleep(std::time::Duration::from_millis(10)).await;
            }
            other => return other,
        }
    }
}

fn is_away(error: &str) -> bool {
    [&code::SERVER_NOT_FOUND, &code::NODE_NOT_FOUND, &code::NODE_OFFLINE]
        .iter()
        .any(|code| error.starts_with(code.name))
}

#[simulated]
async fn overlapping_versions_work_and_others_are_rejected() {
    let world = World::empty().await;
    let (old, new) = (Arc::new(Mutex::new(None)), Arc::new(Mutex::new(None)));
    let (give_old, give_new) = (old.clone(), new.clone());
    let first = provider("game").module(move |setup| {
        *give_old.lock() = Some((setup.redirect::<older::Desk>(), setup.cx()));
        Ok(older::Desk)
    });
    let second = provider("game").module(move |setup| {
        *give_new.lock() = Some((setup.redirect::<newer::Desk>(), setup.cx()));
        Ok(newer::Desk)
    });
    let (first, ..) = world.start_game(1, mesh_config(), first).await;
    let (second, ..) = world.start_game(2, mesh_config(), second).await;
    let (old, old_cx) = old.lock().take().unwrap();
    let (new, new_cx) = new.lock().take().unwrap();
    let item = || "sword".to_owned();

    // Missing arguments take their default, and unknown ones are ignored.
    let said = asked(async || old.quote(&old_cx, ServerId(2), item()).await).await.unwrap();
    assert_eq!(said, "new sword x0");
    let said = asked(async || new.quote(&new_cx, ServerId(1), item(), 3).await).await.unwrap();
    assert_eq!(said, "old sword");

    let error = old.order(&old_cx, ServerId(2)).await.unwrap_err().to_string();
    assert!(error.starts_with(code::VERSION_MISMATCH.name), "{error}");
    assert!(error.contains("2 to 2 on the callee and 1 to 1 on the caller"), "{error}");
    let error = new.order(&new_cx, ServerId(1)).await.unwrap_err().to_string();
    assert!(error.starts_with(code::VERSION_MISMATCH.name), "{error}");
    new.order(&new_cx, ServerId(2)).await.unwrap();

    let error = new.refund(&new_cx, ServerId(1)).await.unwrap_err().to_string();
    assert!(error.starts_with(code::METHOD_NOT_FOUND.name), "{error}");
    for running in [first, second] {
        running.stop().await.unwrap();
    }
    world.stop().await;
}
