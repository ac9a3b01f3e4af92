//! Two builds of one game call each other from two machines, as in a rolling upgrade.
//! `tests/tests/it/calls/versions.rs` runs them in one process.

use crate::nets::process::Ended;
use crate::nets::world::{A, B, World};

/// Methods that both builds support work. The others fail with a code that distinguishes a version mismatch
/// from a missing method.
#[test]
fn an_older_and_a_newer_build_call_each_other_needs_netns() {
    let mut world = World::with(&["game_older", "game_newer"]);
    // Missing fields take their default, and unknown ones are ignored.
    assert_eq!(world.answered(&A, "quote 2 sword"), "new sword x0");
    assert_eq!(world.answered(&B, "quote 1 sword 3"), "old sword");
    assert_eq!(world.answered(&A, "shop game-2 sword"), "new sword x0");
    assert_eq!(world.answered(&B, "shop game-1 sword 3"), "old sword");
    // Each understands itself.
    assert_eq!(world.answered(&A, "quote 1 sword"), "old sword");
    assert_eq!(world.answered(&B, "quote 2 sword 3"), "new sword x3");
    assert_eq!(world.answered(&A, "order 1"), "done");
    assert_eq!(world.answered(&B, "order 2"), "done");

    let refused = |ended: Ended, code: &str, words: &str| {
        assert!(ended.code == code && ended.text.contains(words), "{code}, {words:?}: {ended:?}");
        println!("{code} after {:?}", ended.took);
    };
    refused(world.at(&A).ask("order 2"), "VERSION_MISMATCH", "2 to 2 on the callee and 1 to 1 on the caller");
    refused(world.at(&B).ask("order 1"), "VERSION_MISMATCH", "1 to 1 on the callee and 2 to 2 on the caller");
    refused(world.at(&A).ask("haggle 2"), "METHOD_NOT_FOUND", "does not exist on this provider");
    refused(world.at(&B).ask("refund 1"), "METHOD_NOT_FOUND", "does not exist on this provider");
    // The rejected calls broke no connection.
    assert_eq!(world.at(&A).ask("quote 2 shield").text, "new shield x0");
    assert_eq!(world.view(&A, &B)["reconnects"], "0");
    assert_eq!(world.view(&B, &A)["reconnects"], "0");
}
