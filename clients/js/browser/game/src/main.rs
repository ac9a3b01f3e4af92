//! The game that the playground is tested with. With the variable `LAB_EXTRA`, it has one more module.

use std::fmt::Write;

use linkstead::players::Audience;
use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Error, ErrorCode, Result, Tx, module};
use prost::Message;

use crate::messages::{Encoded, Everything, Note, Noted, Repeat};

mod messages {
    include!(concat!(env!("OUT_DIR"), "/test.rs"));
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "page", id = 1, key = String)]
struct Page {
    #[prost(string, tag = "1")]
    text: String,
}

#[derive(Clone, PartialEq, Message, Record)]
#[record(table = "number", id = 2, key = u32)]
struct Number {
    #[prost(uint64, tag = "1")]
    value: u64,
}

/// A message that the descriptors lack.
#[derive(Clone, PartialEq, Message)]
pub struct Undescribed {}

#[derive(Debug, Clone, Copy, ErrorCode)]
enum LabError {
    /// A note needs a title. `<img src=x onerror="window.hacked=1">`
    NoTitle = 1,
}

pub struct Lab {
    pages: Table<String, Page>,
    numbers: Table<u32, Number>,
}

#[module(id = 1, pushes(Noted), errors(LabError))]
impl Lab {
    #[handler]
    async fn echo(&self, _cx: &Cx, request: Everything) -> Result<Everything> {
        Ok(request)
    }

    /// Returns the request as `prost` encodes it.
    #[handler]
    async fn encode(&self, _cx: &Cx, request: Everything) -> Result<Encoded> {
        let mut hex = String::new();
        for byte in request.encode_to_vec() {
            let _ = write!(hex, "{byte:02x}");
        }
        Ok(Encoded { hex })
    }

    #[handler]
    async fn write(&self, tx: &mut Tx, note: Note) -> Result<Note> {
        if note.title.is_empty() {
            return Err(LabError::NoTitle.into());
        }
        self.pages.put(tx, &note.title, Page { text: note.text.clone() })?;
        tx.broadcast(Audience::Everybody, &Noted { text: note.text.clone() });
        Ok(note)
    }

    #[handler]
    async fn fill(&self, tx: &mut Tx, Repeat { count }: Repeat) -> Result<()> {
        for key in 0..count {
            self.numbers.put(tx, &key, Number { value: u64::MAX - u64::from(key) })?;
        }
        Ok(())
    }

    #[handler(notify)]
    async fn flood(&self, cx: &Cx, Repeat { count }: Repeat) -> Result<()> {
        for number in 1..=count {
            cx.push(&Noted { text: format!("number {number}") })?;
        }
        Ok(())
    }

    #[handler]
    async fn kick(&self, tx: &mut Tx, Noted { text }: Noted) -> Result<()> {
        let link = tx.link();
        tx.kick(&link, 5, &text);
        Ok(())
    }

    /// Fails with a code that has no name; for 0, with a reply that exceeds the framework's limit.
    #[handler]
    async fn fail(&self, _cx: &Cx, Repeat { count }: Repeat) -> Result<Noted> {
        match count {
            0 => Ok(Noted { text: "x".repeat(32 << 20) }),
            _ => Err(Error::code(77, "no name")),
        }
    }

    #[handler]
    async fn undescribed(&self, _cx: &Cx, _request: Undescribed) -> Result<()> {
        Ok(())
    }
}

pub struct Extra;

#[module(id = 2)]
impl Extra {
    #[handler]
    async fn repeat(&self, _cx: &Cx, request: Repeat) -> Result<Repeat> {
        Ok(request)
    }
}

fn provider() -> Builder {
    let game = linkstead::provider("lab")
        .descriptors(include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin")))
        .module(|setup| Ok(Lab { pages: setup.table()?, numbers: setup.table()? }));
    match std::env::var_os("LAB_EXTRA") {
        Some(_) => game.module(|_| Ok(Extra)),
        None => game,
}
}

#[tokio::main]
async fn main() -> Result<()> {
linkstead::run(provider).await
}
