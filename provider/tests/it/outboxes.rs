//! Transactional outboxes in handlers.

use linkstead::{Config, EntryId, Error, Outbox, Result, Tx, module};
use tokio::sync::mpsc;

use crate::linkd::pair;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Letter {
    #[prost(string, tag = "1")]
    pub text: String,
}

pub struct Post {
    letters: Outbox<Letter>,
}

#[module(id = 9)]
impl Post {
    #[handler]
    async fn write(&self, tx: &mut Tx, request: Letter) -> Result<()> {
        self.letters.send(tx, request.clone())?;
        if request.text == "no" { Err(Error::code(3, "not today")) } else { Ok(()) }
    }
}

/// Entries are delivered in order, each with its own id.
/// Holds: M-23.
#[tokio::test]
async fn outbox_delivers_only_committed_entries() {
    let (delivered, mut letters) = mpsc::unbounded_channel::<(EntryId, String)>();
    let builder = linkstead::provider("post").module(move |setup| {
        let letters = setup.outbox_to("letters", move |id, letter: Letter| {
            let sent = delivered.send((id, letter.text));
            async move { sent.map_err(|_| "the receiver is gone") }
        })?;
        let twice = setup.outbox("letters", |_, _, _: &Letter| Ok::<_, tables::Error>(()));
        assert!(twice.is_err());
        Ok(Post { letters })
    });
    let (_running, _gateway, mut linkd) = pair(builder, Config::default()).await;
    linkd.open(1, "alice", None);
    let mut results = Vec::new();
    for (number, text) in [(1, "one"), (2, "no"), (3, "three")] {
        linkd.request(1, Post::WRITE, number, &Letter { text: text.to_owned() });
        results.push(linkd.sent().await.result(number));
    }
    assert_eq!(results, [0, (9 << 32) | 3, 0]);
    let (one, three) = (letters.recv().await.unwrap(), letters.recv().await.unwrap());
    assert_eq!((one.1.as_str(), three.1.as_str()), ("one", "three"));
    assert_ne!(one.0, three.0);
}
