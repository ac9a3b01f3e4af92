//! Calls [remote rules](crate::game::remote), and enforces the limits on their output.

use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::Thread;

use bytes::Bytes;
use prost::Message;
use wire::arena::message::INPUT_BYTES_MAX;

use super::engine::{SNAPSHOT_BYTES_MAX, Saved, check_effects, within};
use super::timing::Timing;
use super::{Call, Output, Simulate};
use crate::abort::{Abort, AbortCause};
use crate::data::LoadedData;
use crate::game::Counters;
use crate::game::remote::{
    RemoteCall, RemoteEntry, RemoteError, RemoteKind, RemoteOrigin, RemoteOutput, RemoteRules, RemoteStart,
};
use crate::storage::records::{Entry, EntryKind, SeatSpec, Spec};
use crate::view::Frame;

pub(crate) struct RemoteEngine {
    kind: RemoteKind,
    timing: Timing,
    data: Option<LoadedData>,
    rules: Option<Box<dyn RemoteRules>>,
    seat_count: u32,
    tick: u64,
    /// An earlier build has written the snapshot and the log.
    is_earlier: bool,
    /// The view after the last tick, once it is known.
    view: Option<Bytes>,
    refuses_externals: bool,
}

impl Simulate for RemoteEngine {
    fn set_data(&mut self, data: LoadedData) {
        self.data = Some(data);
    }

    /// Blocks, so that a simulation's time stands still meanwhile.
    fn call(&mut self, call: Call) -> Result<Output, Abort> {
        let waker = Waker::from(Arc::new(Unpark(std::thread::current())));
        let mut running = pin!(tokio::task::coop::unconstrained(self.run(call)));
        loop {
            match running.as_mut().poll(&mut Context::from_waker(&waker)) {
                // The real time would make a simulation's seed differ between runs.
                Poll::Ready(output) => return output.map(|output| Output { rules_nanos: None, ..output }),
                Poll::Pending => std::thread::park(),
            }
        }
    }
}

struct Unpark(Thread);

impl Wake for Unpark {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

impl RemoteEngine {
    pub fn new(kind: RemoteKind, timing: Timing) -> Self {
        Self {
            kind,
            timing,
            data: None,
            rules: None,
            seat_count: 0,
            tick: 0,
            is_earlier: false,
            view: None,
            refuses_externals: false,
        }
    }

    pub async fn run(&mut self, mut call: Call) -> Result<Output, Abort> {
        let mut output = Output { entries: std::mem::take(&mut call.entries), ..Output::default() };
        if let Some(spec) = &call.start {
            self.start(spec, &call).await?;
            self.timing.report(&mut output);
        }
        if call.tick {
            self.tick += 1;
            self.view = None;
        }

        let request = RemoteCall {
            tick: call.tick.then(|| output.entries.iter_mut().filter_map(|it| self.describe(it)).collect()),
            is_replay: call.is_replay,
            is_earlier: call.is_replay && self.is_earlier,
            view: (call.view || call.hash) && self.view.is_none(),
            snapshot: call.snapshot,
            export: call.export,
        };
        if call.tick || request.view || request.snapshot || request.export {
            let has_view = request.view;
            let remote = self.exchange(request).await?;
            if has_view {
                self.view = Some(remote.view.clone());
            }
            self.collect(&call, remote, &mut output)?;
        }

        let began = tokio::time::Instant::now();
        let view = self.view.as_deref().unwrap_or_default();
        if call.view {
            let frame = Frame::unpack(view, self.seat_count);
            output.frame = Some(frame.map_err(|why| AbortCause::Limit.because(why))?);
        }
        // The view stands for the state, whose hash would cost as much as a snapshot.
        output.hash = call.hash.then(|| base::hash::wide(view) as u64 ^ self.tick);
        output.tick = self.tick;
        output.refuses_externals = self.refuses_externals;
        output.elapsed_ms = self.tick * 1_000 / u64::from(self.timing.tick_rate);
        output.serialise_nanos = u64::try_from(began.elapsed().as_nanos()).unwrap_or(u64::MAX);
        Ok(output)
    }

    pub fn rules(&self) -> Option<&dyn RemoteRules> {
        self.rules.as_deref()
    }

    async fn start(&mut self, spec: &Spec, call: &Call) -> Result<(), Abort> {
        self.timing = self.timing.of_version(self.data.as_ref());
        self.seat_count = spec.seats.len() as u32;
        self.is_earlier = call.migrate.is_some();
        // A match without a log starts again after its process has died.
        self.tick = 0;
        self.view = None;

        let start = RemoteStart {
            origin: self.origin(spec, call.restore.as_deref())?,
            data: self.data.clone(),
            key: spec.seed,
            setup: spec.setup.clone(),
            seats: spec.seats.iter().map(SeatSpec::describe).collect(),
            date_ms: spec.date_ms,
            tick_rate: self.timing.tick_rate,
            rewind_ticks: self.timing.rewind_ticks as u32,
        };
        let starting = async {
            self.rules = Some((self.kind.create)(start).map_err(abort_of)?);
            self.exchange(RemoteCall { is_replay: call.is_replay, ..RemoteCall::default() }).await
        };

        // Another host may be able to.
        let what = if call.restore.is_some() { "restore the snapshot" } else { "create the match" };
        starting.await.map(drop).map_err(|abort| match abort.cause {
            AbortCause::Panic => {
                AbortCause::HashMismatch.because(format!("failed to {what}: {}", abort.details))
            }
            _ => abort,
        })
    }

    fn origin(&mut self, spec: &Spec, snapshot: Option<&[u8]>) -> Result<RemoteOrigin, Abort> {
        let Some(snapshot) = snapshot else {
            let mut counters = Counters { random: spec.seed, ..Counters::default() };
            return Ok(RemoteOrigin::Seed(counters.next_random(spec.hashes_random)));
        };

        let unreadable =
            |why| AbortCause::HashMismatch.because(format!("failed to read the snapshot: {why}"));
        let Saved { counters, game, timeline, history } = Saved::decode(snapshot).map_err(unreadable)?;
        self.tick = counters.tick;
        if !self.is_earlier {
            return Ok(RemoteOrigin::Snapshot(game.into()));
        }

        let deadlines = timeline.unwrap_or_default().deadlines;
        let views = history.iter().map(Frame::pack).collect();
        Ok(RemoteOrigin::Earlier { game, tick: self.tick, deadlines, views })
    }

    async fn exchange(&mut self, request: RemoteCall) -> Result<RemoteOutput, Abort> {
        let rules =
            self.rules.as_mut().ok_or_else(|| AbortCause::Panic.because("the match has not started"))?;
        let output = rules.call(request).await.map_err(abort_of)?;
        self.refuses_externals = output.refuses_externals;
        Ok(output)
    }

    /// Returns `None` for an entry that the rules do not get. It clamps the tick that an input's player saw.
    fn describe(&self, entry: &mut Entry) -> Option<RemoteEntry> {
        let seat = entry.seat;
        match entry.kind() {
            EntryKind::Input if !entry.is_dropped => {
                let past = self.tick.min(self.timing.rewind_ticks as u64);
                entry.seen_tick = match entry.seen_tick > 0 && past > 0 {
                    true => entry.seen_tick.clamp(self.tick - past, self.tick - 1),
                    false => 0,
                };
                let Entry { seen_tick, code, .. } = *entry;
                Some(RemoteEntry::Input { seat, body: entry.body.clone(), seen_tick, logged_code: code })
            }
            EntryKind::Connect => {
                let filled = SeatSpec::decode(&entry.body[..]).ok().filter(|seat| !seat.is_open());
                Some(RemoteEntry::Connected { seat, filled: filled.map(|seat| seat.describe()) })
            }
            EntryKind::Disconnect => Some(RemoteEntry::Disconnected { seat }),
            EntryKind::Leave => Some(RemoteEntry::Left { seat }),
            EntryKind::External => Some(RemoteEntry::External { body: entry.body.clone() }),
            _ => None,
        }
    }

    fn collect(&self, call: &Call, remote: RemoteOutput, output: &mut Output) -> Result<(), Abort> {
        let mut results = remote.results.into_iter();
        for entry in output.entries.iter_mut().filter(|it| it.kind() == EntryKind::Input && !it.is_dropped) {
            let result = results.next().ok_or_else(|| AbortCause::Crash.because("an input has no result"))?;
            entry.code = result.as_ref().err().copied().unwrap_or(0);
            entry.reply = result.unwrap_or_default();
            within("the size of a reply", entry.reply.len(), INPUT_BYTES_MAX)?;
        }

        output.events = remote.events;
        output.summary = remote.summary;
        output.removed = remote.removed;
        output.explanations = remote.explanations;
        output.pushes = remote.pushes;
        output.late_externals = remote.late_externals;
        output.state = remote.state;
        output.rules_nanos = Some(u64::try_from(remote.took.as_nanos()).unwrap_or(u64::MAX));
        check_effects(output, remote.turn)?;

        if call.snapshot {
            match remote.snapshot.and_then(|game| self.wrap(game)) {
                Ok(snapshot) => output.snapshot = snapshot,
                Err(why) => output.snapshot_error = Some(why),
            }
        }
        Ok(())
    }

    fn wrap(&self, game: Bytes) -> Result<Vec<u8>, String> {
        within("its size", game.len(), SNAPSHOT_BYTES_MAX).map_err(|abort| abort.details)?;
        let counters = Counters { tick: self.tick, ..Counters::default() };
        Ok(Saved { counters, game: game.into(), ..Saved::default() }.encode_to_vec())
    }
}

fn abort_of(error: RemoteError) -> Abort {
    match error {
        RemoteError::Rules(details) => AbortCause::Panic.because(details),
        RemoteError::Limit(details) => AbortCause::Limit.because(details),
        RemoteError::Process(details) => AbortCause::Crash.because(details),
    }
}
