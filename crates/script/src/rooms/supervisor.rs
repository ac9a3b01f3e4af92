//! The threads of one worker: they start its process, move its frames, and end it at a limit. They use no runtime, so a
//! simulation can block on a reply.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::process::{Child, ChildStderr, ChildStdin, ChildStdout};
use std::sync::Arc;
use std::thread;
use std::time::Duration;

use bytes::Bytes;
use linkstead::crates::platform::process;
use metrics::{counter, gauge};
use prost::Message;

use super::launch;
use super::pool::Options;
use super::protocol::Reply;
use super::worker::{Cause, State, Worker};

/// The limits count checks in place of time, so that a pause of the whole machine is no hang.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
pub(super) const TICK_TIME_MAX: Duration = Duration::from_secs(3);
/// A start may compile the bundle and its WebAssembly. It is below the default `provider.matches.start_timeout`, after
/// which no room would be left to blame.
pub(super) const START_TIME_MAX: Duration = Duration::from_secs(8);
const IDLE_TIME_MAX: Duration = Duration::from_secs(30);
const FRAME_BYTES_MAX: usize = 64 * 1024 * 1024;
const LINE_BYTES_MAX: u64 = 4_096;

/// Starts the process in the background. A failure reaches its rooms as its death.
pub(super) fn start(worker: &Arc<Worker>, options: Options) {
    let supervised = worker.clone();
    let spawned = named("room-supervisor").spawn(move || {
        let cause = run(&supervised, &options).unwrap_or_else(Cause::Exit);
        report(&supervised, cause);
    });
    if let Err(error) = spawned {
        report(worker, Cause::Exit(format!("failed to start a thread: {error}")));
    }
}

fn named(name: &str) -> thread::Builder {
    thread::Builder::new().name(name.to_owned())
}

fn report(worker: &Worker, cause: Cause) {
    let death = worker.record_death(cause);
    let label = match death.cause {
        Cause::Hang => "hang",
        Cause::Memory => "memory",
        Cause::Exit(_) => "exit",
        Cause::Unneeded => return,
    };
    counter!("linkstead_script_room_worker_deaths_total", "cause" => label).increment(1);
}

/// Returns once the process has been reaped.
fn run(worker: &Arc<Worker>, options: &Options) -> Result<Cause, String> {
    let mut child =
        launch::command(options)?.spawn().map_err(|error| format!("failed to start Node: {error}"))?;
    let errors = connect(worker, &mut child);
    if errors.is_ok() {
        gauge!("linkstead_script_room_workers").increment(1);
        watch(worker, child.id(), options);
        gauge!("linkstead_script_room_workers").decrement(1);
    }

    // It fails only if the process has ended.
    let _ = child.kill();
    let status = child.wait().map_err(|error| format!("failed to wait for Node: {error}"))?;
    let errors = errors.map_err(|error| format!("failed to start a thread: {error}"))?;
    let is_heap_full = errors.join().unwrap_or(false);

    Ok(match worker.state.lock().ending.clone().unwrap_or(Cause::Unneeded) {
        Cause::Exit(_) if is_heap_full => Cause::Memory,
        Cause::Exit(why) => Cause::Exit(format!("{why}; process {} has ended with {status}", child.id())),
        cause => cause,
    })
}

/// Returns the thread that reads standard error.
fn connect(worker: &Arc<Worker>, child: &mut Child) -> io::Result<thread::JoinHandle<bool>> {
    let input = child.stdin.take().expect("it is piped");
    let output = child.stdout.take().expect("it is piped");
    let errors = child.stderr.take().expect("it is piped");
    let exit = |error: io::Error| match error.kind() {
        io::ErrorKind::OutOfMemory => Cause::Memory,
        io::ErrorKind::UnexpectedEof | io::ErrorKind::BrokenPipe => {
            Cause::Exit("its pipe has closed".to_owned())
        }
        _ => Cause::Exit(error.to_string()),
    };

    let writer = worker.clone();
    named("room-requests")
        .spawn(move || write_requests(&writer, input).map_err(|it| writer.end(exit(it))))?;
    let reader = worker.clone();
    named("room-replies").spawn(move || read_replies(&reader, output).map_err(|it| reader.end(exit(it))))?;

    let pid = child.id();
    named("room-errors").spawn(move || log_errors(pid, errors))
}

fn write_requests(worker: &Worker, mut input: ChildStdin) -> io::Result<()> {
    let program = launch::program().to_string().into_bytes();
    let mut frames = [&(program.len() as u32).to_le_bytes()[..], &program].concat();
    loop {
        input.write_all(&frames)?;

        let mut state = worker.state.lock();
        worker.has_requests.wait_while(&mut state, |it| it.unwritten.is_empty() && it.death.is_none());
        if state.death.is_some() {
            return Ok(());
        }
        frames = std::mem::take(&mut state.unwritten);
    }
}

fn read_replies(worker: &Worker, output: ChildStdout) -> io::Result<()> {
    let mut output = BufReader::with_capacity(64 * 1024, output);
    loop {
        let mut length = [0; 4];
        output.read_exact(&mut length)?;
        let length = u32::from_le_bytes(length) as usize;
        if length > FRAME_BYTES_MAX {
            // Its room must be found and isolated, as one that fills the heap.
            return Err(io::ErrorKind::OutOfMemory.into());
        }

        let mut frame = vec![0; length];
        output.read_exact(&mut frame)?;
        let reply = Reply::decode(Bytes::from(frame)).map_err(io::Error::other)?;

        let mut state = worker.state.lock();
        let request =
            state.unanswered.pop_front().ok_or_else(|| io::Error::other("a reply has no request"))?;
        state.silent_checks = 0;
        if reply.rss > 0 {
            state.resident_bytes = reply.rss;
        }
        drop(state);
        // The room may have been closed.
        drop(request.reply.send(reply));
    }
}

/// Returns whether V8 has reported a full heap, or an array above its limit. Its exit status does not show that.
fn log_errors(pid: u32, errors: ChildStderr) -> bool {
    let mut errors = BufReader::new(errors);
    let mut is_heap_full = false;
    let mut line = Vec::new();
    while errors.by_ref().take(LINE_BYTES_MAX).read_until(b'\n', &mut line).is_ok_and(|count| count > 0) {
        let text = String::from_utf8_lossy(line.trim_ascii());
        // A native stack trace follows.
        if !text.is_empty() && !is_heap_full {
            tracing::warn!(pid, %text, "a worker for rooms has written to its standard error");
        }
        is_heap_full |= text.starts_with("FATAL ERROR") && text.contains("out of memory");
        is_heap_full |= text.contains("Fatal JavaScript invalid size");
        line.clear();
    }
    is_heap_full
}

/// Returns when the process must end.
fn watch(worker: &Worker, pid: u32, options: &Options) {
    let memory = gauge!("linkstead_script_room_worker_memory_bytes");
    let mut counted_bytes = 0;
    loop {
        // A worker reports nothing while one call fills its memory.
        let resident_bytes = process::resident_bytes(pid);

        let mut state = worker.state.lock();
        state.resident_bytes = resident_bytes.unwrap_or(state.resident_bytes);
        state.silent_checks = state.silent_checks.saturating_add(1);
        if state.ending.is_none() {
            state.ending = exceeded_limit(&state, options);
        }
        if state.ending.is_some() {
            return memory.decrement(counted_bytes as f64);
        }

        memory.increment(state.resident_bytes as f64 - counted_bytes as f64);
        counted_bytes = state.resident_bytes;
        worker.is_ending.wait_while_for(&mut state, |it| it.ending.is_none(), CHECK_INTERVAL);
    }
}

fn exceeded_limit(state: &State, options: &Options) -> Option<Cause> {
    if state.resident_bytes > options.memory_bytes_max {
        return Some(if state.rooms.is_empty() { Cause::Unneeded } else { Cause::Memory });
    }
    if options.inspect_port.is_some() {
        return None;
    }

    let silence = CHECK_INTERVAL * state.silent_checks;
    let Some(running) = state.unanswered.front() else {
        return (state.rooms.is_empty() && silence > IDLE_TIME_MAX).then_some(Cause::Unneeded);
    };
    let time_max = if running.is_start { START_TIME_MAX } else { TICK_TIME_MAX };
    (silence > time_max).then_some(Cause::Hang)
}
