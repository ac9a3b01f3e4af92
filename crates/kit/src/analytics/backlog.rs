//! The events that wait for their destination. An event is appended to one of its provider's buffers, which are records
//! that a group commit writes once for many transactions; an outbox would insert and delete a row for each. A full
//! buffer becomes a page, and a job delivers the pages. The job and its timer outlive their provider.

use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use linkstead::code;
use linkstead::jobs::{Job, Progress, Step, Stepped};
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};
use linkstead::transactions::AutoKey;
use prost::Message;

use super::destination::Destination;
use crate::settings::AnalyticsSettings;

/// Per provider. More would mean fewer conflicts between its threads, and more rows in each group commit.
const BUFFERS: u64 = 8;
/// Below the size at which PostgreSQL compresses a row. A larger event has a buffer to itself.
const BUFFER_BYTES: usize = 1_800;
/// Each time that the pages have grown by this much, the delivery starts without waiting for the timer.
const EAGER_BYTES: u64 = 1024 * 1024;
const BATCH_PAGES_MAX: usize = 128;
/// A batch ends with the page that reaches this size, which keeps it below 1 MiB.
const BATCH_TEXT_BYTES: usize = 768 * 1024;

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Event {
    #[prost(fixed64, tag = "1")]
    pub player: u64,
    #[prost(uint64, tag = "2")]
    pub at_ms: u64,
    /// It needs no escaping in JSON.
    #[prost(string, tag = "3")]
    pub name: String,
    /// A JSON object on one line.
    #[prost(string, tag = "4")]
    pub properties: String,
}

/// The key is a server ID and a number below [`BUFFERS`].
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_analytics_buffer", id = 0xF100_0123, key = (u32, u64), durability = "grouped")]
struct Buffer {
    /// Length-delimited [`Event`]s, so that a transaction's copy of the record is one allocation.
    #[prost(bytes = "vec", tag = "1")]
    events: Vec<u8>,
}

/// The key is a server ID and a number that is unique in the cluster.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_analytics_page", id = 0xF100_0124, key = (u32, u64), durability = "grouped")]
struct Page {
    #[prost(bytes = "vec", tag = "1")]
    events: Vec<u8>,
    /// The first events that need no further attempt. They stay, because an event's ID has its position.
    #[prost(uint64, tag = "2")]
    done: u64,
}

/// Exists, together with one timer, while a server ID has events.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_analytics_backlog", id = 0xF100_0125, key = u32, durability = "grouped")]
struct Pending {
    #[prost(uint64, tag = "1")]
    page_bytes: u64,
}

#[derive(Clone)]
pub(super) struct Backlog {
    server: u32,
    store: Arc<Store>,
    /// The state and the message are a server ID.
    deliveries: Job<u32>,
    flushes: Timer<u32>,
}

struct Store {
    buffers: Table<(u32, u64), Buffer>,
    pages: Table<(u32, u64), Page>,
    pending: Table<u32, Pending>,
    page_numbers: AutoKey,
    page_bytes_max: u64,
    interval: Duration,
    destination: Destination,
}

impl Backlog {
    pub fn open(setup: &Setup, settings: &AnalyticsSettings, destination: Destination) -> Result<Self> {
        let store = Arc::new(Store {
            buffers: setup.table()?,
            pages: setup.table()?,
            pending: setup.table()?,
            page_numbers: setup.auto_key("kit_analytics_page")?,
            page_bytes_max: settings.backlog_max.0,
            interval: settings.interval.0,
            destination,
        });
        let deliveries = setup.job("kit_analytics", {
            let store = store.clone();
            move |step| store.clone().deliver(step)
        })?;

        let flushes = setup.timer("kit_analytics", {
            let store = store.clone();
            let deliveries = deliveries.clone();
            move |tx, fired: Fired<u32>| {
                let server = fired.message;
                if store.flush(tx, server)? == 0 {
                    return Ok(store.pending.remove(tx, &server).map(drop)?);
                }
                deliveries.start(tx, &server.to_string(), &server)?;
                fired.timer.schedule(tx, store.interval, server).map(drop)
            }
        })?;
        Ok(Self { server: setup.server_id().0, store, deliveries, flushes })
    }

    /// Adds an event, or returns false if the backlog is full.
    pub fn try_push(&self, tx: &mut DbTx, event: &Event) -> Result<bool> {
        self.append(tx, event, self.store.page_bytes_max)
    }

    /// Adds an event regardless of the limit.
    pub fn push(&self, tx: &mut DbTx, event: &Event) -> Result<()> {
        self.append(tx, event, u64::MAX).map(drop)
    }

    fn append(&self, tx: &mut DbTx, event: &Event, page_bytes_max: u64) -> Result<bool> {
        let Self { server, store, .. } = self;
        let key = (*server, event.player % BUFFERS);
        let encoded = event.encode_length_delimited_to_vec();
        let buffered = store.buffers.get(tx, &key)?.map_or(0, |buffer| buffer.events.len());

        // Most events take neither branch, and so touch no record that all of the provider's threads share.
        if buffered == 0 {
            if !store.pending.contains(tx, server)? {
                store.pending.put(tx, server, Pending::default())?;
                tx.grouped(|tx| self.flushes.schedule(tx, store.interval, *server))?;
            }
        } else if buffered + encoded.len() > BUFFER_BYTES {
            let before = store.page_bytes(tx, *server)?;
            if before >= page_bytes_max {
                return Ok(false);
            }
            let events = std::mem::take(&mut store.buffers.get_or_default(tx, &key)?.events);
            let eager_bytes = EAGER_BYTES.min(store.page_bytes_max / 2);
            if store.add_page(tx, *server, events)? / eager_bytes > before / eager_bytes {
                tx.grouped(|tx| self.deliveries.start(tx, &server.to_string(), server))?;
            }
        }
        store.buffers.get_or_default(tx, &key)?.events.extend(encoded);
        Ok(true)
    }
}

impl Store {
    fn page_bytes(&self, tx: &mut DbTx, server: u32) -> Result<u64> {
        Ok(self.pending.get(tx, &server)?.map_or(0, |pending| pending.page_bytes))
    }

    /// Returns the bytes of all pages.
    fn add_page(&self, tx: &mut DbTx, server: u32, events: Vec<u8>) -> Result<u64> {
        let bytes = events.len() as u64;
        let key = (server, self.page_numbers.next(tx)?);
        self.pages.put_new(tx, &key, Page { events, done: 0 })?;

        let pending = self.pending.get_or_default(tx, &server)?;
        pending.page_bytes += bytes;
        Ok(pending.page_bytes)
    }

    /// Moves the buffered events into a page unless the backlog is full, and returns the bytes of all pages.
    fn flush(&self, tx: &mut DbTx, server: u32) -> Result<u64> {
        let page_bytes = self.page_bytes(tx, server)?;
        if page_bytes >= self.page_bytes_max {
            return Ok(page_bytes);
        }

        let keys: Vec<_> = (0..BUFFERS).map(|number| (server, number)).collect();
        self.buffers.prefetch_mut(tx, &keys)?;
        let mut events = Vec::new();
        for key in &keys {
            events.extend(&self.buffers.get(tx, key)?.unwrap_or_default().events);
            self.buffers.remove(tx, key)?;
        }
        if events.is_empty() { Ok(page_bytes) } else { self.add_page(tx, server, events) }
    }

    /// Delivers one batch. A scan reads the storage, so no event leaves whose transaction a crash could still undo.
    async fn deliver(self: Arc<Self>, step: Step<u32>) -> Result<Stepped> {
        let server = *step.state();
        let pages = self.pages.scan((server, 0)..=(server, u64::MAX), BATCH_PAGES_MAX).await?;
        let mut text = String::new();
        let mut batch = Vec::new();
        for (key, page) in &pages {
            batch.push((*key, page.write_lines(key.1, &mut text)?));
            if text.len() >= BATCH_TEXT_BYTES {
                break;
            }
        }
        let is_last = batch.len() < BATCH_PAGES_MAX && text.len() < BATCH_TEXT_BYTES;

        let mut newest = String::new();
        if !is_last
            && let Some((key, page)) = self.pages.scan_prefix_reverse(&(server,), None, 1).await?.pop()
        {
            page.write_lines(key.1, &mut newest)?;
        }

        let mut done = 0;
        let sent = match pages.first() {
            Some(((_, first_page), _)) => self.destination.send(*first_page, text, &newest, &mut done).await,
            None => Ok(()),
        };
        let progress = if is_last && sent.is_ok() { Progress::done() } else { Progress::more(done) };
        let commit = step.commit(|tx, _| self.remove_events(tx, server, &batch, done).map(|()| progress));
        let Err(why) = sent else { return commit.await };

        // A commit resets the job's backoff, so an attempt without progress has none.
        if done > 0 {
            drop(commit.await?);
        }
        metrics::counter!("linkstead_kit_analytics_failures_total").increment(1);
        Err(Error::framework(&code::UNAVAILABLE, format!("failed to deliver analytics events to {why}")))
    }

    /// Removes the first `done` events of a batch, which has the key of each page and the positions of its events.
    fn remove_events(
        &self,
        tx: &mut DbTx,
        server: u32,
        batch: &[((u32, u64), Range<u64>)],
        done: usize,
    ) -> Result<()> {
        let mut rest = done as u64;
        let mut keys = Vec::new();
        for (key, events) in batch {
            if events.start + rest < events.end {
                if let Some(page) = self.pages.get_mut(tx, key)? {
                    page.done = events.start + rest;
                }
                break;
            }
            rest -= events.end - events.start;
            keys.push(*key);
        }
        self.remove_pages(tx, server, &keys)
    }

    fn remove_pages(&self, tx: &mut DbTx, server: u32, keys: &[(u32, u64)]) -> Result<()> {
        self.pages.prefetch_mut(tx, keys)?;
        let mut bytes = 0;
        for key in keys {
            bytes += self.pages.get(tx, key)?.map_or(0, |page| page.events.len() as u64);
            self.pages.remove(tx, key)?;
        }

        // Last, because each new page from here to the commit is a conflict.
        if let Some(pending) = self.pending.get_mut(tx, &server)? {
            pending.page_bytes = pending.page_bytes.saturating_sub(bytes);
        }
        Ok(())
    }
}

impl Page {
    /// Returns the positions of the added events. An ID includes the time, because a restored backup uses page numbers again.
    fn write_lines(&self, number: u64, text: &mut String) -> std::io::Result<Range<u64>> {
        let mut rest = self.events.as_slice();
        let mut index = 0;
        while !rest.is_empty() {
            let Event { player, at_ms, name, properties } = Event::decode_length_delimited(&mut rest)?;
            if index >= self.done {
                write!(
                    text,
                    r#"{{"id":"{at_ms}-{number}-{index}","at_ms":{at_ms},"player":"{player:016x}","#
                )
                .and_then(|()| writeln!(text, r#""name":"{name}","properties":{properties}}}"#))
                .map_err(std::io::Error::other)?;
            }
            index += 1;
        }
        Ok(self.done..index)
    }
}
