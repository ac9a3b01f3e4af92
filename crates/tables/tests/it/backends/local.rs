//! The contract tests on local backends.

use tables::BackendError;
use tables::backend::{Applied, Batch};

use crate::backends::contract::{self, ROLES, batch, fence, node, put, value};
use crate::backends::world::World;

macro_rules! each {
    ($($case:ident)*) => {
        $(#[tokio::test]
        async fn $case() {
            for world in World::local() {
                contract::$case(&world).await;
            }
        })*
    };
}

contract::cases!(each);

/// Batches that wait together are made in order, and each sees those before it.
#[tokio::test]
async fn queued_batches_are_checked_in_order() {
    for world in World::local() {
        let backend = world.open().await;
        let all: Vec<_> = (1..=50)
            .map(|n| backend.apply(batch(1, n, n, vec![put(ROLES, "a", n, &n.to_string())])))
            .collect();
        let raise = backend.raise_fence(Some(node("game-1")), fence(2));
        let late = backend.apply(batch(1, 51, 51, vec![put(ROLES, "a", 51, "late")]));
        let stale = Batch { node: node("game-2"), ..batch(9, 1, 1, vec![put(ROLES, "a", 49, "stale")]) };
        let stale = backend.apply(stale);
        for applied in all {
            assert_eq!(applied.await, Ok(Applied::Now));
        }
        raise.await.unwrap();
        assert!(matches!(late.await, Err(BackendError::Fenced { .. })));
        assert!(matches!(stale.await, Err(BackendError::Superseded { .. })));
        assert_eq!(value(&*backend, ROLES, "a").await.as_deref(), Some("50"));
    }
}
