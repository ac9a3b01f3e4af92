//! Request ids from issued ranges, as the provider sees them.

use base::{ModuleId, TypeId};
use linkstead::client::once::{IssuedRange, NUMBER_TAG, RANGE_PROTOCOL};
use linkstead::testing::simulated;
use linkstead::transactions::Table;
use linkstead::{Builder, Result, Tx, code, module};
use wire::payload::Head;

use crate::game::{Word, game};
use crate::linkd::{Provider, pair};
use crate::transactions::{Balance, Purse};

struct Till(Table<String, Purse>);

#[module(id = 7)]
impl Till {
    /// Returns how often it has run.
    #[handler(once = number)]
    async fn count(&self, tx: &mut Tx, _request: Word) -> Result<Balance> {
        let purse = self.0.get_or_default(tx, &String::new())?;
        purse.coins += 1;
        Ok(Balance { coins: purse.coins })
    }
}

fn till() -> Builder {
    linkstead::provider("till").module(|setup| setup.table().map(Till))
}

const RANGE: TypeId = TypeId::new(ModuleId(7), RANGE_PROTOCOL);

async fn range(linkd: &mut Provider) -> IssuedRange {
    linkd.dispatch(1, RANGE, Head::request(1), &[]);
    linkd.sent().await.message()
}

/// Sends a request with an id in the field `tag`. Returns the count, or the result code.
async fn count(linkd: &mut Provider, tag: u32, id: u64) -> i64 {
    let mut body = Vec::new();
    prost::encoding::uint64::encode(tag, &id, &mut body);
    linkd.dispatch(1, Till::COUNT.type_id, Head::request(1), &body);
    let reply = linkd.sent().await;
    if reply.result(1) == 0 { reply.message::<Balance>().coins } else { reply.result(1) }
}

#[simulated]
async fn sixteen_ranges_keep_64_replies_each() {
    let (_running, _gateway, mut linkd) = pair(till(), crate::config()).await;
    linkd.open(1, "alice", None);
    let oldest = range(&mut linkd).await;
    assert_eq!(oldest.protocols, [Till::COUNT.type_id.protocol().0]);
    for at in 0..65 {
        assert_eq!(count(&mut linkd, NUMBER_TAG, oldest.first + at).await, at as i64 + 1);
    }
    assert_eq!(count(&mut linkd, NUMBER_TAG, oldest.first).await, code::RESYNC_REQUIRED.result());
    let mut end = oldest.first + oldest.count;
    for later in 1..=16 {
        assert_eq!(count(&mut linkd, NUMBER_TAG, oldest.first + 1).await, 2);
        let range = range(&mut linkd).await;
        assert!(range.first >= end);
        end = range.first + range.count;
        assert_eq!(count(&mut linkd, NUMBER_TAG, range.first + 1).await, 65 + later);
    }
    assert_eq!(count(&mut linkd, NUMBER_TAG, oldest.first + 1).await, code::RESYNC_REQUIRED.result());
}

/// Each of the game's own ids below would share a slot with the issued one, if the slots were not separate.
#[simulated]
async fn issued_and_own_ids_do_not_interfere() {
    let (_running, _gateway, mut linkd) = pair(till(), crate::config()).await;
    linkd.open(1, "alice", None);
    let issued = range(&mut linkd).await.first;
    assert_eq!(count(&mut linkd, NUMBER_TAG, issued).await, 1);
    assert_eq!(count(&mut linkd, 2, 64).await, 2);
    assert_eq!(count(&mut linkd, 2, (1 << 63) + 64).await, 3);
    assert_eq!(count(&mut linkd, NUMBER_TAG, issued).await, 1);
    assert_eq!(count(&mut linkd, NUMBER_TAG, 5).await, code::DECODE_ERROR.result());
}

#[simulated]
async fn module_without_once_issues_no_range() {
    let (running, _gateway, mut linkd) = pair(game().0, crate::config()).await;
    linkd.open(1, "alice", None);
    linkd.dispatch(1, RANGE, Head::request(1), &[]);
    assert_eq!(linkd.sent().await.result(1), code::UNKNOWN_PROTOCOL.result());
    assert!(running.status()["records"].is_null());
}
