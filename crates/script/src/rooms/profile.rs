//! Records a CPU profile of a worker, with the places in the TypeScript files.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use serde_json::Value;

use super::protocol::{Profile, Request};
use super::version::Version;
use super::worker::Worker;
use crate::source_map::SourceMap;
use crate::vm::FILE;

/// Returns the JSON of a `.cpuprofile`. It has all rooms of the worker. The future must run to its end.
pub(super) async fn record(
    worker: Arc<Worker>,
    version: Arc<Version>,
    duration: Duration,
) -> Result<String, String> {
    if worker.is_profiled.swap(true, Ordering::Relaxed) {
        return Err("its Node process is being profiled; retry after that".to_owned());
    }

    let recording = async {
        switch(&worker, Profile::Start).await?;
        // Sleep: the profiler takes its samples.
        tokio::time::sleep(duration).await;
        switch(&worker, Profile::Stop).await
    };
    let recorded = recording.await;
    worker.is_profiled.store(false, Ordering::Relaxed);

    let mut profile: Value = serde_json::from_str(&recorded?).map_err(|error| error.to_string())?;
    for node in profile["nodes"].as_array_mut().into_iter().flatten() {
        translate(node, &version.program.source.map);
    }
    Ok(profile.to_string())
}

async fn switch(worker: &Worker, profile: Profile) -> Result<String, String> {
    let reply = worker.call(&Request { profile: profile.into(), ..Request::default() }).await;
    let reply = reply.map_err(|_| "its Node process has ended")?;
    reply.failure.map_or(Ok(reply.profile), |failure| Err(failure.text))
}

/// Lines and columns count from 0.
fn translate(node: &mut Value, map: &SourceMap) {
    let frame = &node["callFrame"];
    let number = |name: &str| u32::try_from(frame[name].as_u64()?).ok();
    let position = number("lineNumber").zip(number("columnNumber")).filter(|_| frame["url"] == FILE);
    let Some((file, line, column)) = position.and_then(|(line, column)| map.original(line, column)) else {
        return;
    };

    let frame = &mut node["callFrame"];
    frame["url"] = file.into();
    frame["lineNumber"] = line.into();
    frame["columnNumber"] = column.into();
    // They have the lines of the bundle.
    node["positionTicks"] = Value::Array(Vec::new());
}
